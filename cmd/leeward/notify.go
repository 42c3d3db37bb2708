package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/incidents/notification"
	"leeward/internal/util"
)

func notifyCommand() *cobra.Command {
	var file string
	test := &cobra.Command{
		Use:   "test",
		Short: "Send a test message to each target",
		Long: `Send a test message to each target in incidents.webhooks, run incidents.exec, and request incidents.heartbeat.
Print each result. The exit code is 1 if one fails. A pager gets an alert, which is resolved at once.

This command sends the messages itself, as your user. No server is needed.`,
		Example: "  leeward notify test",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return testNotifications(cmd, file) },
	}
	configFlag(test, &file)

	cmd := &cobra.Command{
		Use:     "notify",
		Short:   "Test the notifications",
		Example: test.Example,
		Args:    noArgs,
		RunE:    help,
	}
	cmd.AddCommand(test)
	return cmd
}

func testNotifications(cmd *cobra.Command, file string) error {
	cfg, err := loadForServer(file)
	if err != nil {
		return err
	}
	ctx, c := cmd.Context(), cfg.Incidents
	targets := incidents.Targets(ctx, c, version, slog.New(slog.DiscardHandler))
	if len(targets) == 0 && c.Heartbeat == "" {
		return usageError{errors.New("nobody is notified: set incidents.webhooks (see docs/reference/notifications.md)")}
	}

	var result error
	report := func(name string, err error) {
		text := "sent"
		if err != nil {
			text, result = "FAILED: "+util.Printable(err.Error(), ""), errBad
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", name, text)
	}

	message := notification.TestMessage(cmp.Or(cfg.Node.Name, "leeward"), time.Now())
	for _, target := range targets {
		report(target.Name, target.Send(ctx, message))
	}
	if c.Heartbeat != "" {
		report("heartbeat", incidents.Heartbeat(ctx, c).Beat(ctx))
	}
	return result
}
