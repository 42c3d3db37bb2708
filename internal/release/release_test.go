package release

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestLacks(t *testing.T) {
	for version, want := range map[string]bool{"0.3.1": true, "0.1.0-dev": true, "0.4.0": false, "0.10.0": false,
		"1.0.0": false, "": false, "test": false} {
		if got := Lacks(version, Sources); got != want {
			t.Errorf("%q: %t", version, got)
		}
	}
}

// The manual describes each feature in its notes on the last release that lacks it.
func TestManualHasEachFeature(t *testing.T) {
	page := strings.Join(strings.Fields(read(t, "../../docs/running/upgrading.md")), " ")
	rows := regexp.MustCompile(`(?m)^\t(\w+) += (\d+)(?: // "(.+?)")?`).FindAllStringSubmatch(read(t, "release.go"), -1)
	if len(rows) == 0 {
		t.Fatal("release.go has no features")
	}

	for _, row := range rows {
		first, _ := strconv.Atoi(row[2])
		heading := "## From 0." + strconv.Itoa(first-1)
		_, notes, _ := strings.Cut(page, heading+" ")
		if notes, _, _ = strings.Cut(notes, " ## "); row[3] == "" || !strings.Contains(notes, row[3]) {
			t.Errorf("%s: the section %q does not say %q", row[1], heading, row[3])
		}
	}
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
