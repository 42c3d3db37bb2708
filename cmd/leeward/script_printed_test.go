package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// expectPrinted runs "printed FILE". The last output must have the lines of the file, in the same order.
// Blank lines, and "..." for omitted ones, are skipped.
func expectPrinted(ts *testscript.TestScript, args []string) {
	want(ts, args, "FILE")
	output := stableLines(ts.ReadFile("stdout") + ts.ReadFile("stderr"))

	for _, line := range stableLines(ts.ReadFile(args[0])) {
		if line == "" || line == "..." {
			continue
		}

		at := slices.Index(output, line)
		if at < 0 {
			ts.Fatalf("the output lacks this line of %s, or has it earlier: %s", args[0], line)
		}
		output = output[at+1:]
	}
}

// stableLines returns the lines of a text without what differs between runs: dates, times, keys and column widths.
func stableLines(text string) (lines []string) {
	varying := regexp.MustCompile(`\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d|(key|DS) \d+|[[:xdigit:]]{64}|leeward_[\w-]{43}`)
	for line := range strings.Lines(text) {
		lines = append(lines, oneSpace(varying.ReplaceAllString(line, "$1 _")))
	}
	return lines
}
