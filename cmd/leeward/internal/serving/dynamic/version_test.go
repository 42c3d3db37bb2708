package dynamic

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// afterKill returns the records with which a node would start if its process were killed now, and its files then changed.
func afterKill(t *testing.T, n node, change func(changes []byte) []byte) *version {
	t.Helper()
	directory := t.TempDir()
	for _, name := range []string{"records", "changes"} {
		content, err := os.ReadFile(filepath.Join(n.Directory, name))
		if err != nil {
			t.Fatal(err)
		}
		if name == "changes" && change != nil {
			content = change(content)
		}
		if err := os.WriteFile(filepath.Join(directory, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return newRecords(t, directory).served.Load()
}

func TestKillLosesNothing(t *testing.T) {
	n := startNode(t, t.TempDir())
	for i := range 5 {
		n.add(t, fmt.Sprintf("w%d.example.com", i), "192.0.2.9")
		if got, want := afterKill(t, n, nil), n.served.Load(); string(got.encode()) != string(want.encode()) {
			t.Errorf("after a kill it has %d batches, want %d", got.number, want.number)
		}
	}

	for what, row := range map[string]struct {
		change func([]byte) []byte
		want   uint64
	}{
		"cut short":    {func(b []byte) []byte { return b[:len(b)-1] }, 4},
		"damaged":      {func(b []byte) []byte { b[len(b)-1]++; return b }, 4},
		"zeros follow": {func(b []byte) []byte { return append(b, make([]byte, 100)...) }, 5},
	} {
		if got := afterKill(t, n, row.change); got.number != row.want || got.state.Len() != int(row.want) {
			t.Errorf("%s: %d batches, want %d", what, got.number, row.want)
		}
	}
}

// Release 0.2 replaces "records", and leaves "changes" alone.
func TestChangesOfOtherRecordsAreIgnored(t *testing.T) {
	n := startNode(t, t.TempDir())
	n.add(t, "a.example.com", "192.0.2.9")
	n.add(t, "b.example.com", "192.0.2.9")
	old, err := os.ReadFile(n.file.changes)
	if err != nil || len(old) == 0 {
		t.Fatalf("%d octets of changes, error %v", len(old), err)
	}

	n.stop()
	if got := afterKill(t, n, func([]byte) []byte { return old }); got.number != 2 {
		t.Errorf("%d batches, want 2", got.number)
	}
}

func TestUpdateThatCannotBeSavedFails(t *testing.T) {
	n := startNode(t, t.TempDir())
	n.add(t, "a.example.com", "192.0.2.9")
	if err := os.Remove(n.file.changes); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(n.file.changes, 0o700); err != nil {
		t.Fatal(err)
	}
	if r := n.add(t, "b.example.com", "192.0.2.9"); r.RCode != rcodeServFail {
		t.Errorf("got %+v", r)
	}

	if err := os.Remove(n.file.changes); err != nil {
		t.Fatal(err)
	}
	if r := n.add(t, "c.example.com", "192.0.2.9"); r.RCode != rcodeNoError || afterKill(t, n, nil).state.Len() != 3 {
		t.Errorf("after the repair: %+v", r)
	}
}
