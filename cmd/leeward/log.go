package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
)

func logCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "log",
		Short:   "Change the log of a running node",
		Example: "  leeward log level\n  leeward log level debug --for 1h",
	}
	return withSubcommands(cmd, logLevelCommand())
}

func logLevelCommand() *cobra.Command {
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "level [LEVEL]",
		Short: "Show the log level, or change it for a while",
		Long: `Show the log level, or change it for a while.

LEVEL is debug, info, warn or error. The configured level returns after --for, or when the configuration is reloaded.`,
		Example: `  leeward log level
  leeward log level debug
  leeward log level debug --for 1h`,
		Args: argCount(0, 1),
	}
	cmd.Flags().Var(durationFlag(&duration, 10*time.Minute), "for",
		"end after this time, at most 24h")

	send := func(c *admin.Client, args []string) (api.Level, error) {
		if len(args) == 0 {
			return c.Level()
		}
		return c.SetLevel(api.LevelRequest{Level: args[0], For: duration.String()})
	}
	return asking(cmd, send, printLevel)
}

func printLevel(out io.Writer, level api.Level) {
	until := "as configured"
	if level.Until != nil {
		until = fmt.Sprintf("until %s, then %s", level.Until.UTC().Format(time.RFC3339), level.Configured)
	}
	fmt.Fprintf(out, "%s, %s\n", level.Level, until)
}
