package main

import (
	"errors"
	"fmt"
	"io"
	"os/user"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/steering"
)

func drainCommand() *cobra.Command {
	var at server
	var request api.DrainRequest
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "drain TARGET",
		Short: "Keep clients away from an address, host, colo, uplink or upstream",
		Long: `Keep clients away from an address, host, colo, uplink or upstream, on all nodes, whatever the probes say.

TARGET is address:IP, host:NAME, colo:NAME, uplink:COLO/UPSTREAM (several upstreams joined by +) or upstream:NAME.
An address stands for its whole server, IPv4 and IPv6, where a policy joins them.
A drain survives restarts. It ends after --for, or with undrain. Names that have nothing else healthy are still answered with
drained targets that are up; a warning lists them, and so does leeward whatif --drained TARGET beforehand.`,
		Example: `  leeward drain address:192.0.2.10 --reason "new disk" --for 30m
  leeward drain host:lb-eu.cloud.example --reason "their outage"
  leeward drain colo:ams --reason "power works" --for 2h
  leeward drain uplink:ams/northway --reason "flapping since noon"
  leeward drain upstream:northway --reason "their ticket 4711" --for 30m`,
		Args: argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(request.Reason) == "" {
				return usageError{errors.New("--reason is required (example: --reason \"power works\")")}
			}
			if cmd.Flags().Changed("for") {
				if duration <= 0 {
					return usageError{fmt.Errorf("invalid --for %s (example: 30m)", duration)}
				}
				request.For = duration.String()
			}
			request.Target, request.By = args[0], userName()
			send := func(c *admin.Client) (api.Drained, error) { return c.Drain(request) }
			return ask(cmd, &at, send, func(out io.Writer, o api.Drained) {
				until := "until undrained"
				if o.Until != nil {
					until = "until " + o.Until.UTC().Format(time.RFC3339)
				}
				fmt.Fprintf(out, "%s drained by %s, %s\n", o.Target, o.By, until)
				warnStranded(newScreen(cmd.ErrOrStderr()), o)
			})
		},
	}
	at.flags(cmd)
	cmd.Flags().StringVar(&request.Reason, "reason", "", "`TEXT` shown with the drain (required)")
	cmd.Flags().Var(durationFlag(&duration, 0), "for",
		"end after this time, such as 30m or 2d (default: until undrained)")
	cmd.Flags().BoolVar(&request.Force, "force", false,
		"drain even the last healthy colo, or the last healthy address or host of a name")
	return cmd
}

// warnStranded lists the names for which a drain leaves no healthy colo. The drain is still possible, because clients of these names
// get the drained addresses.
func warnStranded(out *screen, o api.Drained) {
	for _, warning := range o.Warnings {
		out.item("! ", warning, yellow)
	}
	if len(o.Stranded) == 0 {
		return
	}
	for _, n := range o.Stranded[:min(len(o.Stranded), mostNames)] {
		out.item("! ",
			fmt.Sprintf("%s: no healthy %s left, %s", strings.TrimSuffix(n.Name, "."), n.Unit(), n.Answer()), yellow)
	}
	if more := o.StrandedTotal - mostNames; more > 0 {
		out.item("! ", fmt.Sprintf("%d more names: no healthy %s left", more, o.Stranded[0].Unit()), yellow)
	}

	add := "an address in a healthy colo"
	if o.Stranded[0].ByAddress {
		add = "a healthy " + o.Stranded[0].Unit()
	}
	out.item("",
		fmt.Sprintf("Before you switch anything off, give them %s, or run: leeward undrain %s", add, o.Target), normal)
}

func undrainCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:     "undrain TARGET",
		Short:   "End a drain",
		Example: "  leeward undrain address:192.0.2.10\n  leeward undrain colo:ams",
		Args:    argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			place, err := steering.ParsePlace(args[0])
			if err != nil {
				return usageError{err}
			}
			client, err := at.find(cmd)
			if err != nil {
				return err
			}
			if err := client.Undrain(place, userName()); err != nil {
				return err
			}
			if at.json {
				return printJSON(cmd.OutOrStdout(), map[string]string{"target": string(place), "action": "undrain"})
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s is no longer drained\n", place)
			return nil
		},
	}
	at.flags(cmd)
	return cmd
}

func returnCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:        "return NAME",
		Short:      "Send the clients of a name with return=manual back after a failover",
		SuggestFor: []string{"failback", "resume"},
		Long: `Send the clients of a name with return=manual back to the addresses or hosts that they left in a failover, on all nodes.

They return within the TTL. The command is refused while none of these is healthy.`,
		Example: "  leeward return db.example.com",
		Args:    argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			place := steering.PlaceOfName(args[0])
			send := func(c *admin.Client) (map[string]string, error) {
				return map[string]string{"target": string(place), "action": "return"}, c.Undrain(place, userName())
			}
			return ask(cmd, &at, send, func(out io.Writer, _ map[string]string) {
				fmt.Fprintf(out, "the clients of %s are sent back\n", args[0])
			})
		},
	}
	at.flags(cmd)
	return cmd
}

// userName returns the system user of this process.
func userName() string {
	u, err := user.Current()
	if err != nil {
		return ""
	}
	return u.Username
}
