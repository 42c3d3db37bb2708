package zones

import (
	"iter"
	"reflect"
	"slices"
)

// maxChainEdits is the maximum number of changed names for which Sign updates the chain of the previous version. This takes milliseconds
// in a zone with a million names, where a new chain takes seconds.
const maxChainEdits = 10_000

// Fast reports whether Sign takes little time for a zone, because few of its names differ from the previous signed version.
func (how *Signing) Fast(z *Zone) bool {
	_, few := how.changedNames(z)
	return few
}

// changedNames returns the names that differ from the previous signed version. It returns false if there are too many, or if they are
// not known.
func (how *Signing) changedNames(z *Zone) (names []Name, few bool) {
	b := how.Before
	if b == nil || b.signer == nil || (b.denial.hashed != nil) != how.NSEC3 || b.negative != z.negative {
		return nil, false
	}
	return z.nodes.changedSince(&b.nodes, maxChainEdits)
}

// changedSince returns the names whose nodes differ from those of an earlier version. It returns false if there are more than most, or
// if the versions share no shards.
func (n *nodes) changedSince(before *nodes, most int) (names []Name, few bool) {
	is, was := n.shards, before.shards
	if is == nil || was == nil || is.seed != was.seed || len(is.maps) != len(was.maps) {
		return nil, false
	}
	for i, shard := range is.maps {
		if reflect.ValueOf(shard).Pointer() == reflect.ValueOf(was.maps[i]).Pointer() {
			continue
		}
		gone := len(was.maps[i])
		for name, node := range shard {
			old := was.maps[i][name]
			if old != nil {
				gone--
			}
			if old != node {
				names = append(names, Name(name))
			}
		}
		for name := range was.maps[i] {
			if gone == 0 {
				break
			}
			if shard[name] == nil {
				names, gone = append(names, Name(name)), gone-1
			}
		}
		if len(names) > most {
			return nil, false
		}
	}
	return names, true
}

// newDenial returns the chain of a zone that is being signed.
func (z *Zone) newDenial(how *Signing) *denial {
	if names, few := how.changedNames(z); few {
		return how.Before.denial.withNames(z, slices.Values(names))
	}
	return z.newChain(how.NSEC3)
}

// withNames returns a copy of the chain for another version of the zone, in which only these names differ.
func (d *denial) withNames(z *Zone, names iter.Seq[Name]) *denial {
	var edits []denialLink // a link without an RRset is for a name that must not be in the chain
	for name := range names {
		edit := denialLink{key: d.keyOfName(name)}
		if n := z.nodes.findName(name); n != nil && d.includes(n) {
			set := z.newProof(d, edit.key, name, n, d.nextField(edit.key, name))
			edit = newLink(edit.key, &set, n)
		}
		edits = append(edits, edit)
	}
	keys := make([]string, len(edits))
	for i, edit := range edits {
		keys[i] = edit.key
	}
	links := d.links.with(edits)

	// The next name may differ for each new link, and for the link before each edit.
	var relinked []denialLink
	for _, key := range keys {
		at := links.find([]byte(key))
		relinked = append(relinked, d.relink(links, at))
		if links.at(at).key == key {
			relinked = append(relinked, d.relink(links, links.previous(at)))
		}
	}
	return &denial{links: links.with(relinked), hashed: d.hashed}
}

// relink returns a copy of a link whose RRset refers to the next link.
func (d *denial) relink(links chain, at chainPosition) denialLink {
	l, next := *links.at(at), links.at(links.next(at))
	set := *l.set
	rdata := set.RData(0)
	bitmaps := rdata[bitmapsOffset(set.Type, rdata):]
	set.records = pack(appendRecord(nil, append([]byte(d.nextField(next.key, next.set.Owner)), bitmaps...)))
	l.set = &set
	return l
}
