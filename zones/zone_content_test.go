package zones

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones/signing"
)

// manyNames returns a zone that is large enough for several layers, and several blocks of its chain.
func manyNames(t *testing.T) *Zone {
	t.Helper()
	text := "$TTL 60\n@ SOA a host 1 2 3 4 5\n@ NS a\n$GENERATE 1-400 n$ A 192.0.2.1\n"
	c := newCollector(Source{Origin: name(t, "z")}, epoch)
	data, err := c.parse("z.zone", text)
	do(t, err)
	return data.build(testNetwork(t), 1)
}

// changedAtRandom returns the zone after some RRsets were added or removed.
func changedAtRandom(t *testing.T, z *Zone, draw *rand.Rand) *Zone {
	t.Helper()
	anyName := func() Name {
		top := []string{"a", "b", fmt.Sprint("n", draw.IntN(400)), fmt.Sprint("m", draw.IntN(400))}[draw.IntN(4)]
		return name(t, []string{"", "", "a.", "*.", "a.b."}[draw.IntN(5)]+top+".z")
	}
	c := &Change{Before: z.soa.record(0), After: withSerial(z.soa, z.serial+1).record(0)}
	for done := map[Name]bool{}; len(done) < 3; {
		r := Record{Owner: anyName(), Type: dns.TypeA, TTL: 60, RData: "\xc0\x00\x02\x02"}
		switch draw.IntN(8) {
		case 0:
			r.Type, r.RData = dns.TypeNS, string(anyName())
		case 1:
			r.Type, r.RData = dns.TypeMX, "\x00\x01"+string(anyName())
		case 2:
			r.Type, r.RData = dns.TypeHTTPS, "\x00\x01"+string(anyName())
		case 3, 4:
			policy := "v=steer1; " + []string{"check=web", "fallback=x.example.", "policy=none"}[draw.IntN(3)]
			r.Owner, r.Type, r.RData = steerLabel+r.Owner, dns.TypeTXT, string(rune(len(policy)))+policy
		}
		if done[r.Owner] {
			continue
		}
		done[r.Owner] = true

		if s := z.SetAt(r.Owner, r.Type); s != nil {
			c.Removed = s.AsWritten().appendMissingFrom(nil, c.Removed)
		} else if c.Added = append(c.Added, r); r.Type == dns.TypeA {
			r.RData = "\xc6\x33\x64\x02"
			c.Added = append(c.Added, r)
		}
	}
	next, err := z.Apply(c)
	do(t, err)
	return next
}

// TestLayers changes a zone many times. Searches must find what a look at all RRsets finds, and the tree must equal a
// new one.
func TestLayers(t *testing.T) {
	draw, z, mostLayers := rand.New(rand.NewPCG(5, 1)), manyNames(t), 0
	for step := range 150 {
		want := recordSet(z)
		next := changedAtRandom(t, z, draw)
		if !maps.Equal(recordSet(z), want) || len(recordSet(next)) != next.Records() {
			t.Fatalf("step %d: the old version has changed, or the new one has not %d records", step, next.Records())
		}
		z = next

		layers := 0
		for l := z.content.top; l != nil; l = l.below {
			layers++
		}
		mostLayers = max(mostLayers, layers)
		if step%5 > 0 {
			continue
		}

		wantSameTree(t, fmt.Sprint("step ", step), z)
		for _, top := range []Name{name(t, "z"), name(t, "a.z"), name(t, "b.b.z"), name(t, "n7.z")} {
			for _, r := range []relation{ownedBy, ownedBy | anyBelow, servedBy, servedBy | anyBelow} {
				if got, want := textOfSets(z.content.find(r, top)), textOfSets(findSlowly(z, r, top)); got != want {
					t.Fatalf("step %d, relation %d to %s:\n got %s\nwant %s", step, r, top, got, want)
				}
			}
		}
	}
	if mostLayers < 3 || mostLayers > 4 {
		t.Errorf("there were up to %d layers", mostLayers)
	}
}

func findSlowly(z *Zone, r relation, top Name) []*RRset {
	return slices.DeleteFunc(slices.Clone(z.content.sets()), func(s *RRset) bool {
		names := []Name{s.Owner}
		if r&^anyBelow == servedBy {
			names = nil
			eachTarget(s, func(target []byte) { names = append(names, Name(target)) })
		}
		return !slices.ContainsFunc(names, func(n Name) bool { return n.Within(top) && (n != top) == (r&anyBelow != 0) })
	})
}

func textOfSets(sets []*RRset) string {
	var list []string
	for _, s := range sets {
		list = append(list, s.record(0).String())
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

// TestSignedChanges changes a signed zone many times. The chain must equal a new one, a secondary that applies the
// differences must have the whole zone, and no signature may be missing after the changed names were signed.
func TestSignedChanges(t *testing.T) {
	key := signing.Secret{1}.Key("\x01z\x00", signing.Ed25519, 0)
	for _, nsec3 := range []bool{false, true} {
		draw, z := rand.New(rand.NewPCG(5, 2)), manyNames(t)
		how := Signing{Keys: signing.Keys{Published: []*signing.Key{key}, Zone: key}, NSEC3: nsec3, Day: 20600,
			Cache: NewSignatureCache(1 << 16)}
		how.Before = z.Sign(how)
		secondary, always := recordsOf(how.Before), func() bool { return true }

		for step := range 60 {
			z = changedAtRandom(t, z, draw)
			signed := z.Sign(how)
			signed.SignAheadSince(how.Before, always)
			made := signaturesIn(how.Cache)
			if signed.SignAhead(always); signaturesIn(how.Cache) != made || !hasNewChain(signed) {
				t.Fatalf("NSEC3 %t, step %d: %d signatures were missing, or the chain is wrong", nsec3, step, signaturesIn(how.Cache)-made)
			}

			change, ok := signed.SignedSince(how.Before.Serial())
			if !ok {
				t.Fatalf("NSEC3 %t, step %d: no difference", nsec3, step)
			}
			for _, r := range append(change.Removed, change.Before) {
				delete(secondary, r)
			}
			for _, r := range append(change.Added, change.After) {
				secondary[r] = true
			}
			how.Before = signed
		}
		if !maps.Equal(secondary, recordsOf(how.Before)) {
			t.Errorf("NSEC3 %t: the secondary has another zone", nsec3)
		}
	}
}

func signaturesIn(c *SignatureCache) (count int) {
	slots := *c.slots.Load()
	for i := range slots {
		if slots[i].Load() != nil {
			count++
		}
	}
	return count
}

// TestChainBlocks compares a chain with a sorted list while it grows and shrinks, so that blocks are split and removed.
func TestChainBlocks(t *testing.T) {
	draw := rand.New(rand.NewPCG(5, 3))
	want := map[string]*RRset{"500": {}}
	c := chainOf([]denialLink{{key: "500", set: want["500"]}})
	for step := range 60 {
		var edits []denialLink
		added := 0
		for _, i := range draw.Perm(1000)[:150] {
			edit := denialLink{key: fmt.Sprintf("%03d", i)}
			if step < 15 || i == 500 {
				edit.set = &RRset{}
				want[edit.key], added = edit.set, added+1
			} else {
				delete(want, edit.key)
			}
			edits = append(edits, edit)
		}
		before := c
		c = c.with(edits)

		keys := slices.Sorted(maps.Keys(want))
		if c.len() != len(keys) || len(c.without(before)) != added {
			t.Fatalf("step %d: %d links, %d new ones, want %d and %d", step, c.len(), len(c.without(before)), len(keys), added)
		}
		for i, key := range keys {
			at, next := c.find([]byte(key+"x")), keys[(i+1)%len(keys)]
			if c.at(at).set != want[key] || c.at(c.next(at)).key != next || c.previous(c.next(at)) != at {
				t.Fatalf("step %d: wrong link at or after %s", step, key)
			}
		}
		if c.at(c.find(nil)).key != keys[len(keys)-1] {
			t.Fatalf("step %d: the last link is not before the first", step)
		}
	}
}

// The content of an edited file has no RRset of the parser, whose chunks it would keep in memory. It has the strict
// rules of a file, even if it follows a saved version.
func TestRevised(t *testing.T) {
	before, _, err := parseText(t, "z", zoneText(1, 1))
	do(t, err)
	edited, _, err := parseText(t, "z", zoneText(2, 2))
	do(t, err)

	before.content.anyAlias = true
	parsed := edited.content.sets()
	next, _ := before.content.revised(slices.Clone(parsed))
	if slices.ContainsFunc(next.sets(), func(s *RRset) bool { return slices.Contains(parsed, s) }) {
		t.Error("it has an RRset of the parser")
	}
	if next.anyAlias {
		t.Error("it tolerates any ALIAS")
	}
}

// A copy of all records would double the memory of a zone while a client reads it.
func TestAllCopiesNoRecords(t *testing.T) {
	z, records := manyNames(t), 0
	allocations := testing.AllocsPerRun(1, func() {
		records = 0
		for r := range z.All() {
			lastRecord = r
			records++
		}
	})
	if allocations > 5 {
		t.Errorf("%v allocations for %d records", allocations, records)
	}
}

var lastRecord Record // keeps the compiler from putting copies on the stack
