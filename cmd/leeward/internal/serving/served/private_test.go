package served

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/zones"
)

// The notes of a node name all its zones, in as many parts as they need, and are renewed long before they expire.
func TestPrivateNotes(t *testing.T) {
	var origins, named []zones.Name
	for i := range 100 {
		origins = append(origins, zones.HostName(fmt.Sprintf("zone%d.corp.example", i)))
	}

	now, words := time.Now(), util.Map(origins, zones.Name.String)
	notes := (&privacy{at: now}).notesFor(cluster.TopicPrivate, "ns1", words)
	for i, note := range notes {
		notes[i].Issuer, notes[i].Issued = "ns1", now
		if named = slices.AppendSeq(named, maps.Keys(marksIn(note))); len(note.Value) > privateNoteSize {
			t.Errorf("note %s has %d octets", note.Key, len(note.Value))
		}
	}
	if slices.Sort(named); !slices.Equal(named, slices.Sorted(slices.Values(origins))) || len(notes) != 3 {
		t.Fatalf("%d notes name %v", len(notes), named)
	}

	for _, row := range []struct {
		zones           int
		age             time.Duration
		issued, deleted int
	}{{100, time.Hour, 0, 0}, {100, privateNoteAge, 3, 0}, {1, time.Hour, 1, 2}, {0, time.Hour, 0, 3}} {
		list := (&privacy{notes: notes, at: now.Add(row.age)}).notesFor(cluster.TopicPrivate, "ns1", words[:row.zones])
		all := len(list)
		issued := len(slices.DeleteFunc(list, func(n cluster.Note) bool { return n.Deleted }))
		if issued != row.issued || all-issued != row.deleted {
			t.Errorf("%+v: %d issued, %d deleted", row, issued, all-issued)
		}
	}
}

func TestManyMarksFitInNotes(t *testing.T) {
	var words []string
	want, got := marks{}, marks{}
	for i := range 2000 {
		origin, mark := zones.HostName(fmt.Sprintf("zone%d.corp.example", i)), uint64(1<<50+i/300)
		want.raise(origin, mark, 2<<50, 3<<50)
		words = append(words, fmt.Sprintf("%d,%d,%d:%s", mark, uint64(2<<50), uint64(3<<50), origin))
	}

	node, err := cluster.New(cluster.Options{Name: "ns1"})
	if err == nil {
		err = node.PutAll((&privacy{at: time.Now()}).notesFor(cluster.TopicPrivacy, "", words))
	}
	if err != nil {
		t.Fatal(err)
	}
	if got.learn(node.AllNotes()); !maps.EqualFunc(got, want, slices.Equal) || len(node.AllNotes()) > 80 {
		t.Errorf("%d notes have other marks, or are too many", len(node.AllNotes()))
	}
}
