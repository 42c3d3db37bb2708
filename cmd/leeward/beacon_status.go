package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
	"leeward/internal/util"
)

func beaconCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "beacon",
		Short: "Find paths that are broken or slow only for some clients",
		Args:  noArgs,
		RunE:  help,
	}
	cmd.AddCommand(beaconSetupCommand(), beaconStatusCommand())
	return cmd
}

func beaconStatusCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:   "status",
		Short: "List the client networks that are cut off, or that have a faster colo",
		Long: `List all cuts and overtakes. A cut is a healthy uplink that the clients of one network cannot use. In an overtake,
clients reach another colo faster than their nearest. FAILING counts subnets or outposts. Times are UTC.

STATE is moved, returning (the cut is ending), reported (beacon.mode is report, so answers do not change), or
over-limit (not moved, because too many clients are moved already).`,
		Example: `  leeward beacon status
  leeward beacon status --json | jq -r '.cuts[].clients.network'`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return ask(cmd, &at, (*admin.Client).Beacon, printBeacon) },
	}
	at.flags(cmd)
	return cmd
}

func printBeacon(w io.Writer, b api.Beacon) {
	out := output.NewScreen(w)
	out.Item("", output.BeaconSummary(&b), output.Normal)
	if len(b.Broken) > 0 {
		out.Item("! ", "the ping URL fails for most clients: "+strings.Join(b.Broken, ", "), output.Yellow)
	}

	if len(b.Cuts) > 0 {
		t := output.BeginTable(out, "clients in", "cannot use", "state", "instead", "since", "failing")
		for _, c := range b.Cuts {
			t.Row(c.Clients.String(), c.Uplink, c.State, cmp.Or(c.To, "none"), output.Time(c.Since),
				fmt.Sprintf("%d/%d %s", c.Failed, c.Tried, c.Source))
		}
		t.End()
	}

	if len(b.Overtakes) > 0 {
		trip := func(r api.RoundTrip) string { return fmt.Sprintf("%s %.0f ms", r.Colo, r.Ms) }
		t := output.BeginTable(out, "clients in", "nearest", "state", "since", "measured order")
		for _, o := range b.Overtakes {
			t.Row(o.Clients.String(), o.Nearest, o.State, output.Time(o.Since), strings.Join(util.Map(o.Order, trip), ", "))
		}
		t.End()
	}
}
