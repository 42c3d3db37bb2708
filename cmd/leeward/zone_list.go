package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/output"
)

func zoneListCommand() *cobra.Command {
	var at server
	cmd := &cobra.Command{
		Use:   "list [TEXT]",
		Short: "List the zones, or those whose name or error contains a text",
		Example: `  leeward zone list
  leeward zone list example`,
		Args: argCount(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			send := func(c *admin.Client) ([]api.Zone, error) { return c.Zones(strings.Join(args, "")) }
			return ask(cmd, &at, send, printZoneList)
		},
	}
	at.flags(cmd)
	return cmd
}

func printZoneList(out io.Writer, list []api.Zone) {
	if len(list) == 0 {
		fmt.Fprintln(out, "no zones")
		return
	}

	t := output.NewTable(out, "zone", "source", "serial", "records", "error")
	for _, z := range list {
		name := z.File
		if z.Origin != "" {
			name = strings.TrimSuffix(z.Origin, ".")
		}
		if z.Source != "api" {
			z.Records += z.Dynamic
		}
		problem, _, _ := strings.Cut(z.Error, "\n")
		t.Row(name, z.Source, z.Serial, z.Records, problem)
	}
	t.End()
}

func zoneCreateCommand() *cobra.Command {
	at := server{warn: warnOfUnanswered}
	var servers []string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a zone without a file, on all nodes",
		Long: `Create a zone that has only its SOA and NS records, on all nodes. It has no file: add its records in the
console, or through the API.`,
		Example: `  leeward zone create example.com --ns ns1.example.net,ns2.example.net`,
		Args:    argCount(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(servers) == 0 {
				return usageError{errors.New("--ns is required (example: --ns ns1.example.net,ns2.example.net)")}
			}
			send := func(c *admin.Client) (api.CreatedZone, error) { return c.CreateZone(args[0], servers) }
			return ask(cmd, &at, send, func(out io.Writer, z api.CreatedZone) {
				fmt.Fprintf(out, "%s: created, serial %d\n", z.Name, z.Serial)
			})
		},
	}
	at.flags(cmd)
	cmd.Flags().StringSliceVar(&servers, "ns", nil, "`NAMES` of its name servers (required)")
	return cmd
}

// warnOfUnanswered repeats the warnings of status about zones that nobody gets, if the token may see them.
func warnOfUnanswered(cmd *cobra.Command, c *admin.Client) {
	status, _ := c.Status()
	for _, f := range status.Findings {
		if strings.Contains(f.Text, " to nobody") {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n  do: %s\n", f.Text, f.Do)
		}
	}
}
