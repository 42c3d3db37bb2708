package update

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// withNames returns a request that also adds an address to a number of names.
func (k *keeper) withNames(r Request, prefix string, count int) Request {
	for i := range count {
		owner := name(k, fmt.Sprint(prefix, i, ".", r.Zone))
		record := zones.Record{Owner: owner, Type: dns.TypeA, TTL: 60, RData: "\xc0\x00\x02\x01"}
		r.Changes = append(r.Changes, Record{record, dns.ClassINET})
	}
	return r
}

// allocations returns how often a function allocates memory, as a measure of its work.
func allocations(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

func TestNewHeadDoesNotRebuildZone(t *testing.T) {
	const names = 5000
	k := newKeeper(t)
	k.expect("NOERROR", k.withNames(k.order(Create, "a.test."), "h", names))

	label := k.order(Change, "a.test.")
	label.Labels = map[string]string{"account": "alice"}
	for what, r := range map[string]Request{
		"label": label,
		"NS":    k.order(Change, "a.test.", "+ORIGIN 90 NS h1.ORIGIN", "+new.ORIGIN 60 A 192.0.2.2"),
		"SOA": k.order(Change, "a.test.", "~ORIGIN 0 SOA . . 0 0 0 0 0",
			"+ORIGIN 70 SOA ns.other. me.other. 100 2 3 4 9"),
	} {
		before := k.zone("a.test.")
		if work := allocations(func() { k.expect("NOERROR", r) }); work > names/2 {
			t.Errorf("%s: %d allocations", what, work)
		}

		var fresh Overlay
		octets, _ := k.state.MarshalBinary()
		loaded := &State{}
		_ = loaded.UnmarshalBinary(octets)
		want, _ := fresh.AddTo(new(Heads).AddTo(k.Files, loaded, k.Network), loaded, k.Now)
		if !slices.Equal(records(k.zone("a.test.")), records(want.Zone(r.Zone))) {
			t.Errorf("%s: the zone differs from one that is built again", what)
		}

		change, known := k.zone("a.test.").Since(before.Serial())
		if !known {
			t.Fatalf("%s: the history does not continue", what)
		}
		if got, err := before.Apply(change); err != nil || !slices.Equal(records(got), records(want.Zone(r.Zone))) {
			t.Errorf("%s: the history leads to another zone: %v", what, err)
		}
	}
}
