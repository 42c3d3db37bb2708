package zones

import (
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones/internal/blocks"
)

// denial is the NSEC (RFC 4034 section 4) or NSEC3 (RFC 5155) chain of a signed zone, which proves that names and types
// do not exist.
type denial struct {
	links  chain
	hashed *nsec3Hash // nil for NSEC
}

type denialLink struct {
	key      string // the hash for NSEC3, the sortKey of the owner for NSEC
	set      *RRset
	variable *Node // the node, if Sign made the chain and its types depend on an ALIAS or on a policy
}

func (l denialLink) Compare(other denialLink) int { return strings.Compare(l.key, other.key) }

func (l denialLink) Empty() bool { return l.set == nil }

// nsec3Hash contains the parameters that NSEC3 hashes names with (RFC 5155 section 5).
type nsec3Hash struct {
	salt       []byte
	iterations int
}

// nsec3HashOf returns the hash parameters in param, an NSEC3PARAM RRset. It returns nil if param is nil, or has no
// record with SHA-1 and no flags.
func nsec3HashOf(param *RRset) *nsec3Hash {
	if param == nil {
		return nil
	}

	for i := range param.Len() {
		rdata := param.RData(i)
		if rdata[0] == dns.SHA1 && rdata[1] == 0 {
			return &nsec3Hash{salt: rdata[5:], iterations: int(binary.BigEndian.Uint16(rdata[2:]))}
		}
	}
	return nil
}

// keyOf returns the sort key of an NSEC or NSEC3 RRset. ok is false if the RRset is not part of the chain.
func (d *denial) keyOf(s *RRset) (key string, ok bool) {
	if d.hashed == nil {
		return string(sortKey(nil, []byte(s.Owner.Lower()))), s.Type == dns.TypeNSEC
	}

	if s.Type != dns.TypeNSEC3 || !d.hashed.matches(s.RData(0)) {
		return "", false
	}
	hash, err := base32.HexEncoding.DecodeString(strings.ToUpper(string(s.Owner[1 : 1+s.Owner[0]])))
	return string(hash), err == nil && len(hash) == sha1.Size
}

// matches reports whether an NSEC3 was made with these parameters.
func (h *nsec3Hash) matches(rdata []byte) bool {
	salt := rdata[5 : 5+int(rdata[4])]
	return rdata[0] == dns.SHA1 && int(binary.BigEndian.Uint16(rdata[2:])) == h.iterations &&
		string(salt) == string(h.salt)
}

// cover returns the RRset of the chain that matches a lower-case name, or else the one that covers it.
func (d *denial) cover(name []byte) (set *RRset, matches bool) {
	if d.hashed != nil {
		hash := d.hashed.sum(name)
		return d.find(hash[:])
	}
	var buf [2 * maxName]byte
	return d.find(sortKey(buf[:0], name))
}

// find returns the RRset with this key, or else the one before it.
func (d *denial) find(key []byte) (set *RRset, matches bool) {
	link := d.links.at(d.links.find(key))
	return link.set, link.key == string(key)
}

// sum returns the hash of a lower-case name.
func (h *nsec3Hash) sum(name []byte) (hash [sha1.Size]byte) {
	var buf [2 * maxName]byte
	hash = sha1.Sum(append(append(buf[:0], name...), h.salt...))
	for range h.iterations {
		hash = sha1.Sum(append(append(buf[:0], hash[:]...), h.salt...))
	}
	return hash
}

// chain is an immutable list of NSEC or NSEC3 records, called links, sorted by key. The first link follows the last
// (RFC 5155 section 3.1.7). See package blocks.
type chain [][]denialLink

// chainOf returns the chain of sorted links.
func chainOf(links []denialLink) chain { return slices.Collect(slices.Chunk(links, blocks.MaxSize/2)) }

// all returns the links in order.
func (c chain) all() iter.Seq[denialLink] { return blocks.All(c) }

// len returns the number of links.
func (c chain) len() (count int) {
	for _, block := range c {
		count += len(block)
	}
	return count
}

// chainPosition is the position of a link in a chain.
type chainPosition struct{ block, index int }

func (c chain) at(p chainPosition) *denialLink { return &c[p.block][p.index] }

// find returns the position of the link with this key, or else of the one before it. It does not allocate.
func (c chain) find(key []byte) chainPosition {
	block := sort.Search(len(c), func(i int) bool { return c[i][0].key > string(key) }) - 1
	if block < 0 {
		return c.previous(chainPosition{})
	}
	links := c[block]
	return chainPosition{block, sort.Search(len(links), func(i int) bool { return links[i].key > string(key) }) - 1}
}

func (c chain) previous(p chainPosition) chainPosition {
	if p.index > 0 {
		return chainPosition{p.block, p.index - 1}
	}
	block := (p.block + len(c) - 1) % len(c)
	return chainPosition{block, len(c[block]) - 1}
}

func (c chain) next(p chainPosition) chainPosition {
	if p.index+1 < len(c[p.block]) {
		return chainPosition{p.block, p.index + 1}
	}
	return chainPosition{(p.block + 1) % len(c), 0}
}

// with returns a copy of the chain with these edits. An edit replaces the link with the same key, or adds a link. An
// edit without an RRset removes the link. The list of edits is sorted in place.
func (c chain) with(edits []denialLink) chain {
	slices.SortFunc(edits, denialLink.Compare)
	return blocks.With(c, slices.CompactFunc(edits, func(x, y denialLink) bool { return x.key == y.key }))
}

// without returns the links that are in c, but not in other. other is another version of the same chain. Blocks that
// both versions share are skipped.
func (c chain) without(other chain) (links []denialLink) {
	for own, others := range blocks.Pairs(c, other) {
		if own.set != nil && own.set != others.set {
			links = append(links, own)
		}
	}
	return links
}
