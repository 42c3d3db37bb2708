package zones

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/miekg/dns"
)

// rrsetIndex finds collected RRsets by key. It maps the hash of an owner to the last RRset with this hash. Each RRset has the index of
// the previous one. The map has no pointers, so it is small, and the garbage collector skips it.
type rrsetIndex struct {
	last map[uint64]int32 // index in sets, by hash
	sets []*rrsetBuilder
	seed maphash.Seed
}

// newRRsetIndex returns an index with room for this number of owners.
func newRRsetIndex(owners int) rrsetIndex {
	return rrsetIndex{last: make(map[uint64]int32, owners), seed: maphash.MakeSeed()}
}

// noIndex stands for a missing index.
const noIndex = -1

// hash returns the hash of an owner, and the index of the last RRset with that hash.
func (x *rrsetIndex) hash(owner Name) (hash uint64, at int32) {
	var buf [maxName]byte
	hash = maphash.Bytes(x.seed, appendLower(buf[:0], owner))
	at, there := x.last[hash]
	if !there {
		at = noIndex
	}
	return hash, at
}

// find returns the RRset with this key, or nil.
func (x *rrsetIndex) find(owner Name, typ, covers uint16) *rrsetBuilder {
	_, at := x.hash(owner)
	return x.findFrom(at, owner, typ, covers)
}

func (x *rrsetIndex) findFrom(at int32, owner Name, typ, covers uint16) *rrsetBuilder {
	for ; at != noIndex; at = x.sets[at].previous {
		if s := x.sets[at].set; s.Type == typ && s.Covers() == covers && s.Owner.equalFold(owner) {
			return x.sets[at]
		}
	}
	return nil
}

// add adds an RRset whose owner has this hash.
func (x *rrsetIndex) add(b *rrsetBuilder, hash uint64, before int32) {
	b.previous = before
	x.last[hash] = int32(len(x.sets))
	x.sets = append(x.sets, b)
}

// conflict returns why an owner cannot have an RRset of a new type, or "". Only RRSIG and NSEC records may be beside a
// CNAME (RFC 2181 section 10.1, RFC 4034 sections 3 and 4).
//
//	CNAME    ALIAS    A or AAAA    any other    conflict
//	yes      yes      any          any          yes
//	yes      no       yes          any          yes
//	yes      no       no           yes          yes
//	no       yes      yes          any          yes: two sources of addresses
//	any other                                   no
func (c *collector) conflict(at int32, owner Name, typ uint16) (refused string) {
	x, has := &c.index, roleOf(typ)
	for ; at != noIndex; at = x.sets[at].previous {
		if s := x.sets[at].set; s.Owner.equalFold(owner) {
			has |= roleOf(s.Type)
		}
	}
	if c.anyAlias {
		has &^= roleALIAS
	}

	switch {
	case has&roleCNAME != 0 && has != roleCNAME:
		return "CNAME beside other data"
	case has&roleALIAS != 0 && has&roleAddress != 0:
		return "ALIAS beside A or AAAA: which addresses does the name have?"
	default:
		return ""
	}
}

// nodeRole says which kinds of RRsets an owner has. Each kind has a bit.
type nodeRole uint8

const (
	roleCNAME nodeRole = 1 << iota
	roleALIAS
	roleAddress
	roleOther
)

// roleOf returns the kind of an RRset.
func roleOf(typ uint16) nodeRole {
	switch typ {
	case dns.TypeCNAME:
		return roleCNAME
	case TypeALIAS:
		return roleALIAS
	case dns.TypeA, dns.TypeAAAA:
		return roleAddress
	case dns.TypeRRSIG, dns.TypeNSEC:
		return 0
	default:
		return roleOther
	}
}

// equalFold reports whether two names are equal, ignoring case (RFC 4343).
func (n Name) equalFold(other Name) bool {
	return len(n) == len(other) && (n == other || n.Lower() == other.Lower())
}

// coveredType returns the type that a signature covers (RFC 4034 section 3.1.1). For other records it returns 0.
func coveredType(t uint16, rdata []byte) uint16 {
	if t != dns.TypeRRSIG || len(rdata) < 2 {
		return 0
	}
	return binary.BigEndian.Uint16(rdata)
}

// checkSignatures gives each RRSIG RRset the TTL of the RRset that it covers (RFC 4034 section 3). If an RRset is too large for an
// answer with its signatures, it rejects the RRset.
func (c *collector) checkSignatures() error {
	for _, b := range c.index.sets {
		if b.set.Type != dns.TypeRRSIG {
			continue
		}
		of := c.index.find(b.set.Owner, b.set.Covers(), 0)
		if of == nil {
			continue
		}
		if b.set.TTL = of.set.TTL; b.size+of.size > maxSet {
			return c.recordFault(of.set.Owner, of.firstPosition, "the RRset of type %s does not fit into an answer of 64 KiB with its signatures", TypeName(of.set.Type))
		}
	}
	return nil
}

// sign links every RRset to the signatures that cover it. Most zones have no signatures.
func sign(mem *arena, sets []*RRset) {
	var byKey map[rrsetKey]*RRset
	for _, s := range sets {
		if s.Type != dns.TypeRRSIG {
			continue
		}
		if byKey == nil {
			byKey = map[rrsetKey]*RRset{}
		}
		byKey[rrsetKey{owner: s.Owner.Lower(), typ: s.Covers()}] = s
	}
	if byKey == nil {
		return
	}
	for _, s := range sets {
		if s.Type == dns.TypeRRSIG {
			continue
		}
		if by := byKey[rrsetKey{owner: s.Owner.Lower(), typ: s.Type}]; s.Signatures() != by {
			mem.linksOf(s).signatures = by
		}
	}
}
