// Package tool has what the commands leeward-lab and leeward-bench share.
package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	ExitDone  = 0 // all has run; a benchmark may have missed its limits
	ExitBad   = 1 // see ErrBad
	ExitUsage = 2 // wrong usage, or this host cannot run it
)

// ErrBad means that a scenario has failed, or that a server lost queries or answered wrongly. The details are printed.
var ErrBad = errors.New("a run has failed")

// Run executes a command line and returns its exit code.
func Run(root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	switch err := root.Execute(); {
	case err == nil:
		return ExitDone
	case errors.Is(err, ErrBad):
		return ExitBad
	default:
		fmt.Fprintf(stderr, "%s: %v\n", root.Name(), err)
		return ExitUsage
	}
}

// Build builds Leeward into a file.
func Build(ctx context.Context, path string) error {
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", path, "leeward/cmd/leeward").CombinedOutput(); err != nil {
		return fmt.Errorf("building leeward (--leeward uses an existing one): %w: %s", err, out)
	}
	return nil
}
