package zones

import (
	"hash/maphash"
	"iter"
	"maps"
	"math/bits"
	"reflect"
	"slices"

	"github.com/miekg/dns"
)

// Node is a name of a zone. It has RRsets, or is an empty non-terminal.
type Node struct {
	sets     []*RRset    // sorted by type; signatures by the type they cover
	single   [1]*RRset   // backs sets if there is one RRset, so that queries read no memory outside the node
	occluder *RRset      // NS of the highest zone cut at or above, or the highest DNAME above; nil: not occluded
	extras   *nodeExtras // nil: none
	children uint32      // number of nodes directly below
	isCut    bool        // occluder is the NS of this node
	hasDNAME bool        // the DNAME of this node occludes the names below
	resolved bool        // findOccluder has set occluder, isCut and hasDNAME
}

// nodeExtras contains the fields that only few nodes need.
type nodeExtras struct {
	wildcard *Node         // the child *
	proof    *RRset        // the NSEC or NSEC3 that shows which types the node has
	digest   *signedDigest // of the apex, if Sign has replaced its ZONEMD
}

// wildcard returns the node of the wildcard (*) directly below this node, or nil.
func (n *Node) wildcard() *Node {
	if n.extras == nil {
		return nil
	}
	return n.extras.wildcard
}

// proof returns the NSEC or NSEC3 that shows which types the node has, or nil.
func (n *Node) proof() *RRset {
	if n.extras == nil {
		return nil
	}
	return n.extras.proof
}

// occluderBelow returns the RRset that hides the names below this node: the NS of a zone cut, or a DNAME. Otherwise
// it returns nil.
func (n *Node) occluderBelow() *RRset {
	if n.hasDNAME {
		return n.rrset(dns.TypeDNAME)
	}
	return n.occluder
}

// Sets returns all RRsets of the node, sorted by type. The caller must not change them.
func (n *Node) Sets() []*RRset { return n.sets }

// HasBelow reports whether the zone has names below this one.
func (n *Node) HasBelow() bool { return n.children > 0 }

// ownExtras returns the extras of a node, so that the caller can change them. It copies them first, because other
// versions may share them.
func (n *Node) ownExtras() *nodeExtras {
	own := nodeExtras{}
	if n.extras != nil {
		own = *n.extras
	}
	n.extras = &own
	return n.extras
}

func (n *Node) rrset(t uint16) *RRset {
	for _, s := range n.sets {
		if s.Type == t {
			return s
		}
	}
	return nil
}

// addRecords adds records of one type to a node that only this version uses. All get the lowest TTL
// (RFC 2181 section 5.2).
func (n *Node) addRecords(records []Record) {
	set := &RRset{Owner: records[0].Owner, Type: records[0].Type, TTL: records[0].TTL}
	var octets []byte
	if old := n.rrset(set.Type); old != nil {
		set.TTL = min(set.TTL, old.TTL)
		octets = slices.Clone(old.octets())
		set.records = old.records
	}

	for _, r := range records {
		set.TTL = min(set.TTL, r.TTL)
		if !set.Contains([]byte(r.RData)) {
			octets = appendRecord(octets, []byte(r.RData))
			set.records = pack(octets)
		}
	}

	n.sets = slices.DeleteFunc(slices.Clone(n.sets), func(s *RRset) bool { return s.Type == set.Type })
	at, _ := slices.BinarySearchFunc(n.sets, set, func(a, b *RRset) int { return int(a.Type) - int(b.Type) })
	n.sets = slices.Insert(n.sets, at, set)
}

// appendAddresses appends the unsteered addresses of the node, without duplicates.
func (n *Node) appendAddresses(to []*RRset) []*RRset {
	for _, s := range n.sets {
		if (s.Type == dns.TypeA || s.Type == dns.TypeAAAA) && s.Reach() == nil && !slices.Contains(to, s) {
			to = append(to, s)
		}
	}
	return to
}

// appendServices appends the node's RRset of the same type as from, if from is an SVCB or HTTPS RRset. It skips from
// itself, duplicates, and RRsets with steered hints.
func (n *Node) appendServices(from *RRset, to []*RRset) []*RRset {
	if !from.isService() {
		return to
	}
	if s := n.rrset(from.Type); s != nil && s != from && s.Hints() == nil && !slices.Contains(to, s) {
		to = append(to, s)
	}
	return to
}

// nodes finds the nodes of a zone by their lower-case names, including empty non-terminals. Small zones use a list.
// Large zones use shards, so that a new version can share unchanged ones with the last version.
type nodes struct {
	list   []namedNode
	shards *shards // nil: all nodes are in the list
}

type shards struct {
	maps []map[string]*Node
	seed maphash.Seed
}

type namedNode struct {
	name Name
	node *Node
}

const (
	// maxList is the maximum length of the list.
	maxList = 8

	// perShard is the average number of nodes in a shard. Such a shard can be copied in microseconds, and nearly fills
	// a Go map with room for 896 nodes.
	perShard = 800
)

// newNodes returns an empty set with room for count nodes.
func newNodes(mem *arena, count int) (n nodes) {
	if count > maxList {
		n.shard(count)
	} else {
		n.list = mem.nodeList()
	}
	return n
}

// shard creates shards with room for count nodes, and moves all nodes from the list into them.
func (n *nodes) shard(count int) {
	n.shards = &shards{make([]map[string]*Node, (count+perShard-1)/perShard), maphash.MakeSeed()}
	for i := range n.shards.maps {
		n.shards.maps[i] = make(map[string]*Node, count/len(n.shards.maps))
	}

	for _, f := range n.list {
		n.set(f.name, f.node)
	}
	n.list = nil
}

// find returns the node of a name, or nil. It does not allocate.
func (n *nodes) find(name []byte) *Node {
	s := n.shards
	switch {
	case s == nil:
		for i := range n.list {
			if string(n.list[i].name) == string(name) {
				return n.list[i].node
			}
		}
		return nil
	case len(s.maps) == 1:
		return s.maps[0][string(name)]
	default:
		return s.maps[s.indexOfHash(maphash.Bytes(s.seed, name))][string(name)]
	}
}

// findName does the same as find(), but for a Name.
func (n *nodes) findName(name Name) *Node {
	if n.shards == nil {
		if at := n.indexOf(name); at >= 0 {
			return n.list[at].node
		}
		return nil
	}
	return n.shards.shardOf(name)[string(name)]
}

// indexOf returns the index of a name in the list, or -1.
func (n *nodes) indexOf(name Name) int {
	return slices.IndexFunc(n.list, func(f namedNode) bool { return f.name == name })
}

// shardOf returns the shard of a name.
func (s *shards) shardOf(name Name) map[string]*Node { return s.maps[s.indexOf(name)] }

// indexOf returns the index of the shard of a name.
func (s *shards) indexOf(name Name) int {
	if len(s.maps) == 1 {
		return 0
	}
	return s.indexOfHash(maphash.String(s.seed, string(name)))
}

func (s *shards) indexOfHash(hash uint64) int {
	index, _ := bits.Mul64(hash, uint64(len(s.maps)))
	return int(index)
}

func (n *nodes) set(name Name, node *Node) {
	if n.shards == nil {
		at := n.indexOf(name)
		switch {
		case at >= 0:
			n.list[at].node = node
			return
		case len(n.list) < maxList:
			n.list = append(n.list, namedNode{name, node})
			return
		}
		n.shard(2 * maxList)
	}

	n.shards.shardOf(name)[string(name)] = node
}

// remove removes a name, which must exist.
func (n *nodes) remove(name Name) {
	if n.shards == nil {
		n.list = slices.DeleteFunc(n.list, func(f namedNode) bool { return f.name == name })
		return
	}
	delete(n.shards.shardOf(name), string(name))
}

// needsSplit reports whether count nodes are too many for the shards.
func (n *nodes) needsSplit(count int) bool {
	if n.shards == nil {
		return count > 4*perShard
	}
	return count > 4*perShard*len(n.shards.maps)
}

// allNodes returns every node, in no particular order.
func (n *nodes) allNodes() iter.Seq2[Name, *Node] {
	return func(yield func(Name, *Node) bool) {
		for _, f := range n.list {
			if !yield(f.name, f.node) {
				return
			}
		}

		if n.shards == nil {
			return
		}
		for _, shard := range n.shards.maps {
			for name, node := range shard {
				if !yield(Name(name), node) {
					return
				}
			}
		}
	}
}

// clone returns a copy that shares all shards with n. Before a shard of the copy changes, copyShard must copy it.
func (n *nodes) clone() nodes {
	fresh := nodes{list: slices.Clone(n.list)}
	if n.shards != nil {
		fresh.shards = &shards{slices.Clone(n.shards.maps), n.shards.seed}
	}
	return fresh
}

// copyShard copies a shard, so that it can be changed.
func (s *shards) copyShard(at int) { s.maps[at] = maps.Clone(s.maps[at]) }

// changedSince returns the names whose nodes differ from those of an earlier version. few is false if more than limit
// names differ, or if the versions are not divided into shards in the same way.
func (n *nodes) changedSince(before *nodes, limit int) (names []Name, few bool) {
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

		if len(names) > limit {
			return nil, false
		}
	}
	return names, true
}
