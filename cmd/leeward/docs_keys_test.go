package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/config"
)

var update = flag.Bool("update", false, "rewrite the generated parts of docs; read them before you commit")

// TestDocumentedKeys compares the documented tables of configuration keys with the keys of the program. A line before each table
// names the groups of keys in it:
//
//	<!-- keys: node, dns -->
func TestDocumentedKeys(t *testing.T) {
	tables := map[string][]config.Key{}
	for _, k := range config.Keys() {
		group, _, _ := strings.Cut(k.Path, ".")
		group = strings.TrimSuffix(group, "[]")
		tables[group] = append(tables[group], k)
	}
	const begin, end = "<!-- keys: ", "<!-- end of keys -->\n"
	before := page(t, "reference/configuration.md")
	var made strings.Builder
	rest := before
	for {
		text, below, found := strings.Cut(rest, begin)
		made.WriteString(text)
		if !found {
			break
		}
		groups, below, _ := strings.Cut(below, " -->\n")
		_, below, closed := strings.Cut(below, end)
		if !closed {
			t.Fatalf("configuration.md: no %q after the table of %s", strings.TrimSpace(end), groups)
		}
		made.WriteString(begin + groups + " -->\n\n| key | type | default | meaning |\n|---|---|---|---|\n")
		for group := range strings.SplitSeq(groups, ", ") {
			if len(tables[group]) == 0 {
				t.Errorf("configuration.md: there is no group %s, or it has two tables", group)
			}
			for _, k := range tables[group] {
				if !strings.HasPrefix(k.Means, "as `") { // their group refers to the other one
					made.WriteString(keyRow(k))
				}
			}
			delete(tables, group)
		}
		made.WriteString("\n" + end)
		rest = below
	}
	for group := range tables {
		t.Errorf("configuration.md has no table for %s: write \"%s%s -->\" and \"%s\" below a heading", group, begin, group, strings.TrimSpace(end))
	}
	if t.Failed() || made.String() == before {
		return
	}
	if !*update {
		t.Fatal("the tables of configuration.md are out of date: go test ./cmd/leeward -run TestDocumentedKeys -update")
	}
	if err := os.WriteFile(filepath.Join(docsDir, "reference/configuration.md"), []byte(made.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// keyRow returns the row of a key in the documented table. The column for the default contains:
//
//	*required*                 if the key is required in its group
//	nothing                    if the key has no default
//	the default as text        if it is all, any, or several words
//	the default as in a file   otherwise
//
// A remark in brackets may follow the default.
func keyRow(k config.Key) string {
	value, aside, _ := strings.Cut(k.Default, " (")
	reads := "`" + value + "`"
	switch {
	case k.Required:
		reads = "*required*"
	case k.Default == "":
		reads = ""
	case value == "all", value == "any", strings.Contains(value, " ") && !strings.HasPrefix(value, "["):
		reads = value
	}
	if aside != "" {
		reads += " (" + aside
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", k.Path, k.Type, reads, k.Means)
}
