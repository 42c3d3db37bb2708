package state

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/serving/dnssec"
)

// Appended states are read until all are written again. A line that a crash has torn is named, and costs no other.
func TestRollovers(t *testing.T) {
	d := Directory(filepath.Join(t.TempDir(), "state"))
	list := []dnssec.Rollover{{Zone: "a."}, {Zone: "b."}, {Zone: "a.", Steps: 1}}
	if err := errors.Join(d.KeepRollovers(list[:1]), d.AppendRollovers(list[1:2]), d.AppendRollovers(list[2:])); err != nil {
		t.Fatal(err)
	}
	if got, err := d.Rollovers(); err != nil || !slices.Equal(got, list) {
		t.Errorf("%+v, %v", got, err)
	}

	log := filepath.Join(string(d), rolloversLog)
	info, err := os.Stat(log)
	if err != nil || os.Truncate(log, info.Size()-10) != nil {
		t.Fatal(err)
	}
	if got, err := d.Rollovers(); err == nil || !strings.Contains(err.Error(), "rollovers.log:2") || !slices.Equal(got, list[:2]) {
		t.Errorf("%+v, %v", got, err)
	}

	if err := d.KeepRollovers(list[2:]); err != nil {
		t.Fatal(err)
	}
	if got, err := d.Rollovers(); err != nil || !slices.Equal(got, list[2:]) {
		t.Errorf("%+v, %v", got, err)
	}
}
