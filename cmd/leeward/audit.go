package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/admin/audit"
)

func auditCommand() *cobra.Command {
	var last int
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show the audit log of a node",
		Long: `Show the audit log of a node, oldest first: all requests that change something, also refused ones. A drain is recorded on
the node that received it. The file is audit.log in state.directory.`,
		Example: `  leeward audit
  leeward audit --last 500 --json
  leeward audit --admin https://ns1-ams.example.net:9353 --token-file ~/.leeward-token`,
		Args: noArgs,
	}
	cmd.Flags().IntVar(&last, "last", 50, "`NUMBER` of records")

	send := func(c *admin.Client, _ []string) ([]audit.Record, error) { return c.Audit(last) }
	return asking(cmd, send, printAudit)
}

func printAudit(out io.Writer, list []audit.Record) {
	for _, r := range list {
		result := "done"
		if r.Summary != "" {
			r.What += " " + strconv.Quote(r.Summary)
		}
		if r.Error != "" {
			result = fmt.Sprintf("%d: %s", r.Status, r.Error)
		}
		fmt.Fprintf(out, "%s  %s (%s)  %s%s  %s\n", r.Time.UTC().Format(time.RFC3339), cmp.Or(r.Who, "somebody"),
			strings.TrimSuffix(r.Way+", "+r.From, ", "), r.What, body(r.Body), result)
	}
}

// body returns the body of a request on one line, "" for none.
func body(of json.RawMessage) string {
	var line bytes.Buffer
	if err := json.Compact(&line, of); err != nil || line.String() == "null" {
		return ""
	}
	return " " + line.String()
}
