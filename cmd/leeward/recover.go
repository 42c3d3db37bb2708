package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
)

const recoverRisk = `Changes that only the missing nodes have are not served here. When such a node returns,
it takes the records of this node, and writes its own changes to a file that leeward status
names there. If it is only cut off, the two serve different records until they meet again.`

func recoverCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Let this node take changes while the voting nodes are down",
		Long: `Let this node take changes from the console, the API and dynamic updates while the voting nodes are down.
The command refuses while a majority of them works. The node keeps running.

` + recoverRisk + `

See docs/running/recovery.md.`,
		Example: `  leeward recover`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return ask(cmd, &at, (*admin.Client).Recover, func(out io.Writer, r api.Recovery) {
				fmt.Fprintf(out, "%s now takes changes without the missing voting nodes.\n\n%s\n", r.Node, recoverRisk)
			})
		},
	}
	at.flags(cmd)
	return cmd
}
