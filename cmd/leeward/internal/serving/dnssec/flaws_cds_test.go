package dnssec

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCDSWithoutSigningKey(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	active, synced := makeKey(t, now, "257 13"), makeKey(t, now, "257 13 SyncPublish=-1")
	next := makeKey(t, now, "257 13 Publish=-1 Activate=3 SyncPublish=-1")

	for _, row := range []struct {
		name, text string
		rule       Rule
		want       bool
	}{
		{"only a key that signs later", "", ruleOf(active, next), true},
		{"only a second provider", "@ CDS 1 13 2 " + strings.Repeat("00", 32) + "\n", ruleOf(active), true},
		{"both keys", "", ruleOf(synced, next), false},
		{"a request to remove the DS", "@ CDS 0 0 0 00\n", ruleOf(active), false},
	} {
		draft := Draft{Source: sourceOf(parseText(t, "example", ownZone+row.text)), Now: now, Rules: []Rule{row.rule}}
		if got := slices.ContainsFunc(draft.Flaws(), func(f Flaw) bool { return f.Kind == "cds-incomplete" }); got != row.want {
			t.Errorf("%s: reported %v, want %v", row.name, got, row.want)
		}
	}
}
