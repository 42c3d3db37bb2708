package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/output"
)

func readyCommand() *cobra.Command {
	var at server
	var quiet bool
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Report whether the node should get queries",
		Long: `Report whether the node should get queries, for programs that announce its address, such as BIRD or ExaBGP.

A node is not ready until it answers, while it stops, and when it has been blind, without a usable zone or without new verdicts
for 3 seconds. It is ready again after 10 seconds without a problem. The last ready node of a cluster stays ready.
At most half of the nodes leave service; only those without a usable zone have no such limit. A node that has started
with an empty disk is not ready until it has the dynamic records, even if it is the last one.

Exit codes: 0 ready; 1 not ready; 2 wrong usage; 3 no server answered, which also means not ready.`,
		Example: `  leeward ready
  leeward ready --quiet --admin http://127.0.0.1:9353 && birdc enable anycast`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			client, err := at.find(cmd)
			if err != nil {
				return err
			}
			r, err := client.Ready()
			switch {
			case err != nil && quiet:
				return silentError{err}
			case err != nil:
				return err
			case at.json:
				err = output.JSON(cmd.OutOrStdout(), r)
			case !quiet && r.Ready && r.Leaving:
				fmt.Fprintln(cmd.OutOrStdout(), "stopping, but still ready, because no other node is ready")
			case !quiet:
				fmt.Fprintln(cmd.OutOrStdout(), r.Words())
			}
			if err == nil && !r.Ready {
				return errBad
			}
			return err
		},
	}
	at.flags(cmd)
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print nothing, only set the exit code")
	return cmd
}

// silentError is an error that only sets the exit code.
type silentError struct{ error }

func (e silentError) Unwrap() error { return e.error }

// Is makes the error match errBad, so that nothing more is printed.
func (e silentError) Is(target error) bool { return target == errBad }
