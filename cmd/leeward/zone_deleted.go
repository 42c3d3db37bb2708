package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
)

func zoneDeletedCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:     "deleted",
		Short:   "List the zones that were deleted through the API, and can be restored",
		Example: `  leeward zone deleted`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return ask(cmd, &at, (*admin.Client).DeletedZones, printDeleted)
		},
	}
	at.flags(cmd)
	return cmd
}

func printDeleted(out io.Writer, list []api.DeletedZone) {
	if len(list) == 0 {
		fmt.Fprintln(out, "no deleted zones")
		return
	}

	t := output.NewTable(out, "zone", "deleted", "kept until")
	for _, z := range list {
		t.Row(z.Zone, z.Deleted.Format(time.RFC3339), z.Until.Format(time.RFC3339))
	}
	t.End()
}

func zoneRestoreCommand() *cobra.Command {
	at := server{warn: warnOfUnanswered}
	cmd := &cobra.Command{
		Use:     "restore NAME",
		Short:   "Bring back a zone that was deleted through the API in the last week",
		Example: `  leeward zone restore example.com`,
		Args:    argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			send := func(c *admin.Client) (api.RestoredZone, error) { return c.RestoreZone(args[0]) }
			return ask(cmd, &at, send, func(out io.Writer, z api.RestoredZone) {
				fmt.Fprintf(out, "%s: restored, serial %d, %d records\n", z.Zone, z.Serial, z.Records)
			})
		},
	}
	at.flags(cmd)
	return cmd
}
