package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/api"
)

// tableRows returns the cells of each row of the tables in a page whose first column has this heading.
func tableRows(text, heading string) (tables [][][]string) {
	for _, paragraph := range strings.Split(text, "\n\n") {
		if !strings.HasPrefix(paragraph, "| "+heading+" |") {
			continue
		}

		var rows [][]string
		for _, line := range strings.Split(strings.TrimSpace(paragraph), "\n")[2:] {
			rows = append(rows, strings.Split(strings.Trim(line, "| "), " | "))
		}
		tables = append(tables, rows)
	}
	return tables
}

// inBackticks returns the parts of a text that are in backticks.
func inBackticks(text string) (parts []string) {
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(text, -1) {
		parts = append(parts, m[1])
	}
	return parts
}

// populate gives each list in a value one element, and each pointer a target.
func populate(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		populate(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			populate(v.Field(i))
		}
	}
}

// TestDocumentedColumns checks that concepts.md explains the tables that status prints, each with its columns in their
// order, and no others.
func TestDocumentedColumns(t *testing.T) {
	var status api.Status
	populate(reflect.ValueOf(&status).Elem())
	status.Names.Total, status.Zones[0].Origin = 1, "example.com."

	var out strings.Builder
	statusParts{}.print(&screen{Writer: &out, width: 1000}, status)
	var printed []string
	for _, line := range regexp.MustCompile(`(?m)^[A-Z][A-Z ]+  [A-Z ]+$`).FindAllString(out.String(), -1) {
		printed = append(printed, regexp.MustCompile(`  +`).ReplaceAllString(line, ", "))
	}

	var explained []string
	for _, rows := range tableRows(page(t, "start/concepts.md"), "column") {
		var columns []string
		for _, row := range rows {
			columns = append(columns, inBackticks(row[0])...)
		}
		explained = append(explained, strings.Join(columns, ", "))
	}

	slices.Sort(printed)
	slices.Sort(explained)
	if len(printed) == 0 || !slices.Equal(printed, explained) {
		t.Errorf("status prints\n%s\n\nbut concepts.md explains\n%s", strings.Join(printed, "\n"), strings.Join(explained, "\n"))
	}
}

// TestDocumentedReasons checks that the program still has the messages by which edits.md explains an old version.
func TestDocumentedReasons(t *testing.T) {
	source := sourceOf(t, "zones")
	err := filepath.WalkDir("internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		source += string(text)
		return err
	})
	tables := tableRows(page(t, "running/edits.md"), "status says")
	if err != nil || len(tables) != 1 {
		t.Fatalf("%d tables, %v", len(tables), err)
	}

	for _, row := range tables[0] {
		for _, message := range inBackticks(row[0]) {
			inString := `"[^"\n]*` + strings.ReplaceAll(regexp.QuoteMeta(message), "…", `[^"\n]+`)
			if !regexp.MustCompile(inString).MatchString(source) {
				t.Errorf("edits.md quotes %q, but no message has these words", message)
			}
		}
	}
}
