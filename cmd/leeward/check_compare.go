package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/tools/check"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/lint"
)

const withoutFile = "to compare a zone as the running server has it, add --origin ZONE"

// checkServed checks a zone of the running server, and returns its text.
func checkServed(cmd *cobra.Command, file, origin string) (result api.CheckResult, text string, err error) {
	apex, err := zones.ParseOrigin(origin)
	if err != nil {
		return result, "", usageError{err}
	}

	var at server
	if cmd.Flags().Changed("config") {
		at.config = file
	}
	client, err := at.choose(cmd)
	if err != nil {
		return result, "", err
	}
	if text, err = client.ExportZone(apex.Lower().String()); err != nil {
		return result, "", err
	}

	source := zones.Source{Origin: apex.Lower(), File: apex.Bare(), Text: text}
	result.Zones = []api.CheckedZone{check.Zone(source, lint.Beside{})}
	return result, text, nil
}

// compareZones adds a comparison with a server to each zone that can be loaded. If text is not empty, it is the
// content of the only zone. Otherwise the zones are read from their files.
func compareZones(cmd *cobra.Command, server string, checked []api.CheckedZone, text string) error {
	if len(checked) == 0 {
		return usageError{errors.New("--compare found no zone file: " + withoutFile)}
	}
	if _, _, err := net.SplitHostPort(server); err != nil {
		server = net.JoinHostPort(strings.Trim(server, "[]"), "53")
	}
	if strings.HasPrefix(server, ":") || strings.HasPrefix(server, "-") {
		return usageError{errors.New("--compare requires a SERVER (examples: ns1.example.net, 192.0.2.53)")}
	}
	conn, err := net.Dial("udp", server) // sends nothing, but chooses an address that this host has a route to
	if err != nil {
		return fmt.Errorf("--compare: %w", err)
	}
	defer conn.Close()

	old := &check.OldServer{Addr: conn.RemoteAddr().String(), Timeout: serverTimeout}
	var errs []error
	for i, c := range checked {
		origin, _ := zones.ParseName(c.Origin) // the check has printed it
		z, _, err := zones.Parse(zones.Source{Origin: origin, File: c.File, Text: text})
		if err != nil {
			errs = append(errs, fmt.Errorf("cannot compare %s: its file has errors", c.Origin))
			continue
		}
		checked[i].Compared, err = old.Compare(cmd.Context(), z)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func printComparison(out io.Writer, c *api.Comparison) {
	for _, d := range c.Differences {
		fmt.Fprintf(out, "  %s: %s %s", d.Kind, d.Name, d.Type)
		if d.Why != "" {
			fmt.Fprintf(out, ": %s", d.Why)
		}
		fmt.Fprintln(out)

		if d.Kind == api.Different {
			printAnswer(out, "old:", d.Old)
			printAnswer(out, "new:", d.New)
		}
	}

	fmt.Fprintf(out, "  compared with %s: %d questions, %s, %d unanswered\n", c.Server, c.Questions,
		util.Plural(c.Count(api.Different), "difference"), c.Unanswered)
}

func printAnswer(out io.Writer, label string, records []string) {
	if len(records) == 0 {
		records = []string{"no records"}
	}
	for _, r := range records {
		fmt.Fprintf(out, "    %s %s\n", label, r)
	}
}
