// Package tool has what the commands leeward-lab and leeward-bench share.
package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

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
	root.SilenceErrors, root.SilenceUsage = true, true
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

// Leeward returns the absolute path of the program to test. If none is given, it builds the file "leeward" in dir.
func Leeward(ctx context.Context, given, dir string) (string, error) {
	if given != "" {
		return filepath.Abs(given)
	}

	path := filepath.Join(dir, "leeward")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", path, "leeward/cmd/leeward").CombinedOutput(); err != nil {
		return "", fmt.Errorf("building leeward (--leeward uses an existing one): %w: %s", err, out)
	}
	return filepath.Abs(path)
}

// WriteFile writes a file, and creates its directory if needed.
func WriteFile(path, text string, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), mode)
}
