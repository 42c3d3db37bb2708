package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"leeward/internal/trouble"
	"leeward/internal/util"
)

// TestDocumentedTrouble compares the lists of risks and of other findings with the table of trouble.
func TestDocumentedTrouble(t *testing.T) {
	var risks, findings strings.Builder
	risks.WriteString("| ID | is sent | means |\n|---|---|---|\n")
	findings.WriteString("| code | level | subject | means |\n|---|---|---|---|\n")
	for _, r := range trouble.Table() {
		if r.IsRisk {
			fmt.Fprintf(&risks, "| `%s` | %s | %s |\n", r.Kind.ID(r.Subject), describeWait(r.Wait), r.Means)
		} else {
			subject := strings.ToLower(cmp.Or(r.Subject, "-"))
			fmt.Fprintf(&findings, "| `%s` | %s | %s | %s |\n", r.Kind, r.Level, subject, r.Means)
		}
	}

	for name, table := range map[string]string{"risks": risks.String(), "findings": findings.String()} {
		file := "reference/" + name + ".md"
		before := page(t, file)
		after := putBetween(t, before, name, table)
		switch {
		case after == before:
		case !*update:
			t.Errorf("the list of %s is out of date: go test ./cmd/leeward -run TestDocumentedTrouble -update", file)
		default:
			if err := os.WriteFile(filepath.Join(docsDir, file), []byte(after), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func describeWait(wait time.Duration) string {
	if wait == 0 {
		return "at once"
	}
	if wait < time.Minute {
		return fmt.Sprintf("after %.0f seconds", wait.Seconds())
	}
	return fmt.Sprintf("after %.0f minutes", wait.Minutes())
}

// troubleCodes returns the code of each kind of trouble, and the ID of each risk.
func troubleCodes(*testing.T) []string {
	return util.Map(trouble.Table(), func(r trouble.Row) string {
		if r.IsRisk {
			return r.Kind.ID(r.Subject)
		}
		return string(r.Kind)
	})
}
