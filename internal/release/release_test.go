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

func TestOf(t *testing.T) {
	for _, row := range []struct {
		version         string
		announced, want int
	}{
		{"0.1.0", 0, 1}, {"0.6.2", 0, 6}, {"0.6.0", 9, 6},
		{"1.1.0", 9, 9}, {"0.10.0", 8, 8},
		{"1.1.0", 0, 7}, {"0.8.0", 0, 7}, {"", 0, 7},
	} {
		if got := Of(row.version, row.announced); got != row.want {
			t.Errorf("%+v: got %d", row, got)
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
		heading := "## From " + Name(first-1)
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
