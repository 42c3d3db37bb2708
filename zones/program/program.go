// Package program runs the programs that the configuration names. They run without a shell, for a limited time, and
// without the secrets in the server's environment.
package program

import (
	"context"

	"leeward/internal/util"
)

// Program is one run of a program: its Command, further Variables, its Input and its Timeout. With ErrorsOnly, its
// standard output is dropped.
type Program util.Program

// Run runs the program until it ends, and returns the beginning of its output. It returns an error if the program
// cannot be started, exceeds the timeout, or exits with another code than 0.
func (p Program) Run(ctx context.Context) (output string, err error) { return util.Program(p).Run(ctx) }
