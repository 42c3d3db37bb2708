package zones

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/miekg/dns"

	"leeward/steering"
)

// Zone is one version of a zone, ready to answer. It is immutable.
type Zone struct {
	content        *content // as read, before steering
	origin         Name
	nodes          nodes
	apex           *Node
	soa            *RRset
	unsteerable    []*RRset // RRsets that would be steered if they were not signed
	denial         *denial  // nil: the zone has no NSEC or NSEC3 chain
	signer         *Signer  // signs answers; nil: they have only the signatures in the file
	withoutAdded   *Zone    // the zone before With added records; nil: none were added
	network        *steering.Network
	serial         uint32
	offset         uint32          // what Raised, or Sign without keys, has added to the serial
	negative       uint32          // TTL of the SOA in negative answers, in seconds
	steered        uint32          // number of steered RRsets
	byAddress      uint32          // number of RRsets that are steered by address
	newPolicies    uint32          // number of RRsets with a policy that is new in release 0.3
	needRelease4   uint32          // number of RRsets with a policy that needs release 0.4
	depth          uint8           // no name of the zone has more labels than this
	traits         steering.Traits // what steered RRsets need from the client map, or needed before an update
	hidden         bool
	hasSources     bool                     // this or an earlier version has source records, or a policy for them
	services       map[steering.Service]int // what nodes probe for check=, with the number of RRsets that need it
	sharesServices bool                     // services is shared with an earlier version: copy it before a change
	aliases        map[Name]*RRset          // ALIAS records and steered CNAMEs, by lower-case owner
	sharesAliases  bool                     // like sharesServices

	fileSerial uint32
	note       *Note // nil: the note has only fileSerial
	history    *history
	unready    string        // why the zone cannot answer; "": it can
	extraNames map[Name]bool // names with records that With added; nil: none
}

// Note is saved with a version of a zone. It has the serial of the file, and records a held edit or a rollback.
type Note struct {
	FileSerial uint32 // serial of the file that the version was read from

	// Rejected is the digest of a file that is held, and RejectedSerial its serial. The file is served only after
	// another edit, or when an operator accepts it.
	Rejected       Digest
	RejectedSerial uint32
	RolledBack     time.Time // time of the rollback; zero: the file is held because it removes records
}

// isHeld reports whether data is the edit that waits for an operator's confirmation.
func (n Note) isHeld(data *content) bool {
	return n.Rejected == data.digest && n.RejectedSerial == data.serial
}

// Note returns the data that is saved with the version, besides its records.
func (z *Zone) Note() Note {
	if z.note != nil {
		return *z.note
	}
	return Note{FileSerial: z.fileSerial}
}

// WithNote returns the same version with another note.
func (z *Zone) WithNote(n Note) *Zone {
	fresh := *z
	fresh.fileSerial, fresh.note = n.FileSerial, nil
	if n != (Note{FileSerial: n.FileSerial}) {
		fresh.note = &n
	}
	return &fresh
}

// rolledBack reports whether an operator rolled back to this version.
func (z *Zone) rolledBack() bool { return !z.Note().RolledBack.IsZero() }

// Origin returns the name of the apex, in lower case.
func (z *Zone) Origin() Name { return z.origin }

// Serial returns the serial in service.
func (z *Zone) Serial() uint32 { return z.serial }

// FileSerial returns the serial in the zone file. The serial in service may differ after a rollback, or because of the
// serial policy.
func (z *Zone) FileSerial() uint32 { return z.fileSerial }

// SOA returns the SOA RRset with the serial in service, or nil if the zone is not ready.
func (z *Zone) SOA() *RRset { return z.soa }

// NegativeTTL returns the TTL of the SOA in negative answers, in seconds. This is the lower of the TTL of the SOA and
// its minimum field (RFC 2308 sections 3 and 5).
func (z *Zone) NegativeTTL() uint32 { return z.negative }

// Signed reports whether the zone is signed, either by Sign or in its file. A file is signed if its SOA
// has a signature.
func (z *Zone) Signed() bool { return z.content.signed || z.signer != nil }

// LongestTTL returns the longest TTL of all records.
func (z *Zone) LongestTTL() time.Duration {
	longest := uint32(0)
	for _, s := range z.content.sets() {
		longest = max(longest, s.TTL)
	}
	return time.Duration(longest) * time.Second
}

// Network returns the network for which the zone is steered.
func (z *Zone) Network() *steering.Network { return z.network }

// Records returns the number of records.
func (z *Zone) Records() int { return z.content.records }

// Unready returns a zone without records, for a configured zone that has no data. Queries for it get SERVFAIL. why
// is the reason.
func Unready(origin Name, why string) *Zone {
	z := &Zone{content: &content{origin: origin.Lower()}, origin: origin.Lower(), apex: &Node{}, unready: why}
	if why == "" {
		z.unready = "unknown reason"
	}
	return z
}

// Unready returns why the zone cannot answer, or "" if it can.
func (z *Zone) Unready() string { return z.unready }

// Hidden reports whether the zone is hidden, like a catalog (RFC 9432 section 7). Then only clients that may transfer
// it get answers.
func (z *Zone) Hidden() bool { return z.hidden }

// WithHidden returns the same version of the zone, hidden or not.
func (z *Zone) WithHidden(hidden bool) *Zone {
	fresh := *z
	fresh.hidden = hidden
	return &fresh
}

// Digest returns the digest of the zone.
func (z *Zone) Digest() Digest { return z.content.digest }

// isFrom reports whether z has the same records as data, and the same serial in its file.
func (z *Zone) isFrom(data *content) bool {
	return z.content.digest == data.digest && z.fileSerial == data.serial
}

// withHeld returns the same version, with a Note that the edit in data waits for an operator's confirmation.
func (z *Zone) withHeld(data *content) *Zone {
	if z.Note().isHeld(data) {
		return z
	}
	return z.WithNote(Note{FileSerial: z.fileSerial, Rejected: data.digest, RejectedSerial: data.serial})
}

func (z *Zone) hasALIAS() bool { return z.content.aliases > 0 }

// All returns the records of the zone as written, without steering. First comes the SOA, with the serial in service,
// then all others, grouped by RRset. This includes records below delegations, but not the records that Sign adds. An
// unready zone has none.
func (z *Zone) All() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if z.soa == nil || !yield(z.soa.record(0)) {
			return
		}

		for _, s := range z.content.sets() {
			if s.Type == dns.TypeSOA {
				continue
			}
			for rdata := range s.All() {
				if !yield(s.sharedRecord(rdata)) {
					return
				}
			}
		}
	}
}

// WriteTo writes the zone as a zone file (RFC 1035 section 5), with one record per line, full names and the serial in
// service, without steering. If some servers do not know a type by name, it uses the notation for unknown types
// (RFC 3597 section 5).
func (z *Zone) WriteTo(to io.Writer) (int64, error) {
	w := bufio.NewWriter(to)
	written := int64(0)
	for r := range z.All() {
		n, err := fmt.Fprintln(w, r.Common())
		written += int64(n)
		if err != nil {
			return written, err
		}
	}
	return written, w.Flush()
}

// Contains reports whether a lower-case name is at or below the origin.
func (z *Zone) Contains(name Name) bool { return name.isWithin(z.origin) }

// SetAt returns the RRset of this type at a lower-case name, or nil. It also finds RRsets below a zone cut, and ignores
// wildcards.
func (z *Zone) SetAt(name Name, typ uint16) *RRset {
	if n := z.nodes.findName(name); n != nil {
		return n.rrset(typ)
	}
	return nil
}

// setsAt returns the RRsets of a lower-case name.
func (z *Zone) setsAt(name Name) []*RRset {
	if n := z.NodeAt(name); n != nil {
		return n.Sets()
	}
	return nil
}

// NodeAt returns the node of a lower-case name, or nil. Like SetAt, it finds every name with records, and the empty
// non-terminals.
func (z *Zone) NodeAt(name Name) *Node { return z.nodes.findName(name) }

// NamesBelow returns the names below a lower-case name, in no order. It omits the names that With added.
func (z *Zone) NamesBelow(name Name) iter.Seq[Name] {
	return func(yield func(Name) bool) {
		if n := z.nodes.findName(name); n == nil || !n.HasBelow() {
			return
		}

		seen := map[Name]bool{name: true}
		for _, s := range z.content.find(ownedBy|anyBelow, name) {
			for below := s.Owner.Lower(); !seen[below]; below = below.parent() {
				if seen[below] = true; z.nodes.findName(below) != nil && !yield(below) {
					return
				}
			}
		}
	}
}

// InUse reports whether a lower-case name has any records.
func (z *Zone) InUse(name Name) bool {
	n := z.nodes.findName(name)
	return n != nil && len(n.Sets()) > 0
}

// CNAMEsTo returns the lower-case owners of the CNAMEs that point to a lower-case name, which may be in another zone.
func (z *Zone) CNAMEsTo(name Name) (owners []Name) {
	for _, s := range z.content.find(aliasFor, name) {
		if s.Type == dns.TypeCNAME {
			owners = append(owners, s.Owner.Lower())
		}
	}
	return owners
}
