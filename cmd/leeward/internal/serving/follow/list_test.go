package follow

import (
	"testing"
	"time"

	"leeward/zones"
	"leeward/zones/transfer"
)

// The list includes zones without content, so that followers keep their versions.
func TestEntries(t *testing.T) {
	origin := nameOf("example.com")
	if l := Entries([]*zones.Zone{zones.Unready(origin, "a fault")}, false); len(l) != 1 || l[0] != (transfer.Listed{Origin: origin}) {
		t.Errorf("%+v", l)
	}
	catalog, err := transfer.Catalog(nameOf("catalog.test"), nil, nil, 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, fromPrimary := range []bool{true, false} {
		l := Entries([]*zones.Zone{catalog}, fromPrimary)
		if got := parseVersion(l[0].Version); !got.sameContent(versionOf(catalog)) || got.fromPrimary != fromPrimary {
			t.Errorf("%q is read as %+v", l[0].Version, got)
		}
	}
	files, at := []*zones.Zone{catalog}, time.Unix(1_800_000_000, 0)
	first := ListSerial(files, nil, at)
	if other := ListSerial(nil, nil, at); first == other {
		t.Error("a restart with other files has the serial that was there before")
	}
	if again := ListSerial(files, nil, at.Add(time.Second)); first == again {
		t.Error("a quick restart has the serial that was there before, although the serial of a zone may have changed")
	}
	before, err := transfer.Catalog(origin, nil, nil, first, at)
	if err != nil {
		t.Fatal(err)
	}
	if next := ListSerial(files, before, at); !zones.Ahead(next, first) || uint16(next) != uint16(first) {
		t.Errorf("serial %x after %x", next, first)
	}
}

// A follower learns from the list that a zone is private, so it knows before it has the zone.
func TestPrivateInList(t *testing.T) {
	corp := nameOf("corp.example")
	listed := []transfer.Listed{{Origin: corp, Private: true}, {Origin: nameOf("example.com")}}
	list, err := transfer.Catalog(ListName("ns1"), listed, nil, 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}

	now := &Zones{Set: zones.NewSet(list)}
	f := New(Options{Current: func() (*Zones, []string) { return now, []string{"ns1", "ns3"} }})
	if got := f.Private(); len(got) != 1 || got[corp] != "ns1" {
		t.Errorf("private zones: %v", got)
	}
}
