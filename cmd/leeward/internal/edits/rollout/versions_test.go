package rollout

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"leeward/zones"
)

// editedZone returns a zone with one version for each minute in edits. The address of www ends in the number of the version.
func editedZone(t *testing.T, origin string, edits ...int) (served *zones.Zone) {
	t.Helper()
	name, err := zones.ParseOrigin(origin)
	if err != nil {
		t.Fatal(err)
	}
	for i, minute := range edits {
		file := filepath.Join(t.TempDir(), "zone")
		text := fmt.Sprintf("@ 60 SOA ns host %d 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\nwww 60 A 192.0.2.%d\n", i+1, i+1)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		draft, err := zones.ParseDraft(zones.Source{Origin: name.Lower(), File: file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		served = draft.Zone.After(served, at(minute))
	}
	return served
}

// A zone goes back to the version before its new edits, and a second choice does not make that version again. The other zones stay as
// they are.
func TestVersions(t *testing.T) {
	old, edited := editedZone(t, "old.test", 0, 1), editedZone(t, "new.test", 0, 1, 25)
	newest, v := zones.NewSet(old, edited), NewVersions(slog.New(slog.DiscardHandler))
	first := v.Choose(newest, nil, Rules{Wait: 10 * time.Minute, Now: at(30)})
	chosen, pending := first.Chosen, first.Pending
	if len(pending) != 1 || pending[0].Newest != edited || pending[0].Served.Serial() != 2 || chosen.Zone(edited.Origin()) != pending[0].Served || chosen.Zone(old.Origin()) != old {
		t.Fatalf("%+v", pending)
	}
	if again := v.Choose(newest, nil, Rules{Wait: 10 * time.Minute, Now: at(31)}); again.Chosen.Zone(edited.Origin()) != pending[0].Served {
		t.Error("the version was made again")
	}
	if last := v.Choose(newest, nil, Rules{Wait: 10 * time.Minute, Now: at(35)}); last.Chosen.Zone(edited.Origin()) != edited || len(last.Pending) > 0 {
		t.Errorf("%+v", last.Pending)
	}
}

// A removed zone is served for some time, or until its removal is accepted. If the removal is withdrawn, it is served again.
func TestRemovedZone(t *testing.T) {
	kept, gone := editedZone(t, "kept.test", 0), editedZone(t, "gone.test", 0)
	both, one := zones.NewSet(kept, gone), zones.NewSet(kept)
	for _, row := range []struct {
		name  string
		rules Rules // after the removal
		then  *zones.Set
		want  bool
	}{
		{"it waits", Rules{Wait: 10 * time.Minute, Now: at(29)}, one, true},
		{"it has waited", Rules{Wait: 10 * time.Minute, Now: at(30)}, one, false},
		{"it is accepted", Rules{Wait: 10 * time.Minute, Now: at(21), Accepted: map[zones.Name]time.Time{gone.Origin(): at(21)}}, one, false},
		{"on the canary", Rules{Canary: true, Now: at(21)}, one, false},
		{"withdrawn on the canary", Rules{Canary: true, Now: at(25),
			Withdrawn: []Period{{at(15), at(24), "it failed", "", false}}}, one, true},
		{"withdrawn long ago", Rules{Canary: true, Now: at(3000),
			Withdrawn: []Period{{at(15), at(24), "it failed", "", false}}}, one, true},
		{"the zone is back", Rules{Wait: 10 * time.Minute, Now: at(29)}, both, true},
	} {
		v, before := NewVersions(slog.New(slog.DiscardHandler)), row.rules
		before.Now, before.Withdrawn, before.Accepted = at(19), nil, nil
		v.Choose(both, nil, before)
		before.Now = at(20)
		if got := v.Choose(one, nil, before).lastRemoval; !got.Equal(at(20)) {
			t.Errorf("%s: removed at %s", row.name, got)
		}
		s := v.Choose(row.then, nil, row.rules)
		chosen, pending := s.Chosen, s.Pending
		if got := chosen.Zone(gone.Origin()) != nil; got != row.want || len(pending) > 0 != (row.want && row.then == one) {
			t.Errorf("%s: served %v, pending %+v", row.name, got, pending)
		}
	}
}
