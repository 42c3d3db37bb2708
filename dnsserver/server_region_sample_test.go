package dnsserver

import (
	"math"
	"net/netip"
	"testing"

	"leeward/zones"
)

// failoverBatches asks for a name whose answer is prepared, and is the same in all regions.
type failoverBatches struct {
	*twoServers
	query []byte
}

func newFailoverBatches(t *testing.T) failoverBatches {
	const records = "www 20 A 127.1.1.1\nwww 20 A 127.6.1.1\n" +
		"_steer.www 60 TXT \"v=steer1; policy=failover; order=ams,nrt\"\n"

	s, w := newTwoServers(t), newWorld(t)
	w.view.Zones = zones.NewSet(zoneOf(t, w.network, "z.test.", records))
	w.publish(w.facts(t, nil, nil))
	s.publish(w.server.View())

	b := failoverBatches{s, pack(t, 1, "www.z.test.", "A")}
	for range 2 {
		s.answerPrepared(b.query, distantSenders()[0])
	}
	s.publish(w.server.View()) // with new counters
	return b
}

func (b failoverBatches) ask(batch *batchState, senders ...netip.Addr) {
	for _, sender := range senders {
		b.preparing.answerNow(batch, b.query, sender, UDP, b.got)
	}
}

func askedFrom(v *View, sender netip.Addr) uint64 {
	region, _ := v.Map.Lookup(sender)
	return v.Asked.Count(int(region.Number()))
}

// A region gets its share of the answers, whether its queries come first or last in each batch.
func TestSampleGivesEachRegionItsShare(t *testing.T) {
	const batches = 20_000
	const tolerance = 0.03 // ten times the standard deviation

	rare, frequent := distantSenders()[0], distantSenders()[1]
	for _, senders := range [][]netip.Addr{{rare, frequent, frequent, frequent}, {frequent, frequent, frequent, rare}} {
		b := newFailoverBatches(t)
		for range batches {
			batch := batchState{prepared: b.prepared}
			b.ask(&batch, senders...)
			batch.end()
		}

		view, answers := b.preparing.View(), uint64(batches*len(senders))
		if sum := askedFrom(view, rare) + askedFrom(view, frequent); sum != answers {
			t.Errorf("%v: counted %d answers, want %d", senders, sum, answers)
		}
		if share := float64(askedFrom(view, rare)) / float64(answers); math.Abs(share-0.25) > tolerance {
			t.Errorf("%v: a quarter of the queries has the share %.3f", senders, share)
		}
	}
}

// Another view may have another client map, so an answer counts only in its own.
func TestSampleEndsWithItsView(t *testing.T) {
	b, early, late := newFailoverBatches(t), distantSenders()[0], distantSenders()[1]
	batch, before := batchState{prepared: b.prepared}, b.preparing.View()

	b.ask(&batch, early, early)
	b.publish(before)
	b.ask(&batch, late, late, late)
	batch.end()

	if got := askedFrom(before, early); got != 2 {
		t.Errorf("the first view has counted %d answers, want 2", got)
	}
	if got := askedFrom(b.preparing.View(), late); got != 3 {
		t.Errorf("the second view has counted %d answers, want 3", got)
	}
}
