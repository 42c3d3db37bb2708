package update

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
)

// Notes pass through requests, entries and snapshots, count for their owner, and go with their zone.
func TestNotes(t *testing.T) {
	origin, www := name(t, "z."), name(t, "www.z.")
	s, server := &State{}, Server{Files: &zones.Set{}, Network: testNetwork(t), Now: epoch}
	send := func(r Request) {
		t.Helper()
		r.Zone, r.Strict = origin, true
		octets, _ := r.MarshalBinary()
		if err := r.UnmarshalBinary(octets); err != nil {
			t.Fatal(err)
		}

		entry, results := server.Evaluate(s, []Request{r})
		octets, _ = entry.MarshalBinary()
		if err := entry.UnmarshalBinary(octets); err != nil || results[0].RCode != dns.RcodeSuccess {
			t.Fatal(err, results)
		}
		octets, _ = s.With(entry).MarshalBinary()
		if err := s.UnmarshalBinary(octets); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want ...Note) {
		t.Helper()
		if got := slices.Collect(s.Notes(origin, "")); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}

	comments := Note{www, dns.TypeA, Comments, []string{"b", "", "a"}}
	disabled := Note{www, dns.TypeA, Disabled, []string{"c"}}
	create := request(t, "+z. 60 SOA ns.example. host.z. 1 2 3 4 5", "+z. 60 NS ns.example.")
	create.Order, create.Notes = Create, []Note{disabled}
	send(create)
	send(Request{Notes: []Note{comments}})
	expect(comments, disabled)
	if got := slices.Collect(s.Zones()); len(got) != 1 || s.Len() != 0 {
		t.Errorf("notes count as zones or records: %q, %d", got, s.Len())
	}

	send(Request{Order: Delete})
	expect() // a file with this origin has none
	for _, scope := range []Scope{{origin}, {name(t, "*.")}} {
		if got := s.Usage(scope, server.Files).Records; got != 2+4 {
			t.Errorf("%q uses %d records", scope, got)
		}
	}
	send(Request{Order: Restore})
	expect(comments, disabled)

	send(Request{Order: Delete})
	send(create)
	expect(disabled)
	if got := create.Growth(nil, nil).Records; got != 2+1 {
		t.Errorf("the request adds %d records", got)
	}

	send(Request{Order: Delete})
	server.Now = epoch.Add(KeepDeleted + time.Hour)
	entry, _ := server.Evaluate(s, nil)
	if s = s.With(entry); s.used != (size{}) || len(slices.Collect(s.zones.Keys())) > 0 {
		t.Errorf("after a week, %v remain", s.used)
	}
}
