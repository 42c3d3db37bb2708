package zones

import (
	"iter"
	"maps"
	"slices"
	"time"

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
	byAddress      uint32          // number of those that are steered by address
	newPolicies    uint32          // number of those with a policy that is new in release 0.3
	joining        uint32          // number of those that need release 0.4
	depth          uint8           // no name of the zone has more labels than this
	traits         steering.Traits // what steered RRsets need from the client map, or needed before an update
	hidden         bool
	services       map[steering.Service]int // what nodes probe for check=, with the number of RRsets that need it
	sharesServices bool                     // the map of services belongs to an earlier version, and must be copied before a change
	aliases        map[Name]*RRset          // ALIAS records and steered CNAMEs, by lower-case owner
	sharesAliases  bool                     // like sharesServices

	fileSerial uint32
	note       *Note // nil: the note has only fileSerial
	history    *history
	unready    string        // why the zone cannot answer; "": it can
	extraNames map[Name]bool // names with records that With added; nil: none
}

// Note is the data that is saved with a version in addition to its records.
type Note struct {
	FileSerial uint32 // serial of the file that the version was read from

	// Rejected is the digest of a file that is held, and RejectedSerial its serial. The file is served only after another edit, or when
	// an operator accepts it.
	Rejected       Digest
	RejectedSerial uint32
	RolledBack     time.Time // when an operator rolled back from the file; zero: the file is held because it removes half of the zone
}

// isHeld reports whether the note says that this content is held.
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

// FileSerial returns the serial in the zone file. The serial in service may differ after a rollback, or because of the serial policy.
func (z *Zone) FileSerial() uint32 { return z.fileSerial }

// SOA returns the SOA RRset with the serial in service, or nil if the zone is not ready.
func (z *Zone) SOA() *RRset { return z.soa }

// NegativeTTL returns the TTL of the SOA in negative answers, in seconds. This is the lower of the TTL of the SOA and its minimum field
// (RFC 2308 sections 3 and 5).
func (z *Zone) NegativeTTL() uint32 { return z.negative }

// Signed reports whether the zone is signed: in its file, whose SOA then has a signature, or by Sign.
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

// Steered returns the number of steered RRsets.
func (z *Zone) Steered() int { return int(z.steered) }

// ByAddress reports whether the zone steers an RRset by address.
func (z *Zone) ByAddress() bool { return z.byAddress > 0 }

// HasNewPolicy reports whether the zone steers an RRset in a way that releases before 0.3 do not know.
func (z *Zone) HasNewPolicy() bool { return z.newPolicies > 0 }

// Release returns the first release that can follow all policies of the zone, like steering.Policy.Release.
func (z *Zone) Release() int {
	switch {
	case z.joining > 0:
		return 4
	case z.newPolicies > 0:
		return 3
	}
	return 0
}

// SteeredSets returns the steered RRsets, in no order.
func (z *Zone) SteeredSets() iter.Seq[*RRset] {
	return func(yield func(*RRset) bool) {
		for _, n := range z.nodes.allNodes() {
			for _, s := range n.sets {
				if s.Reach() != nil && !yield(s) {
					return
				}
			}
		}
	}
}

// Services returns the services that nodes probe for check= in the zone's policies. They have no order, and may contain duplicates.
func (z *Zone) Services() (list []steering.Service) { return slices.Collect(maps.Keys(z.services)) }

// Resteer returns the same zone for another network, without parsing it again.
func (z *Zone) Resteer(network *steering.Network) *Zone {
	if z.soa == nil {
		return z
	}
	fresh := z.content.build(network, z.serial)
	fresh.fileSerial, fresh.note, fresh.history, fresh.hidden = z.fileSerial, z.note, z.history, z.hidden
	return fresh
}
