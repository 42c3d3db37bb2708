package cluster

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

// gate filters what the transport receives, and counts what it refuses.
type gate struct {
	allow     []netip.Prefix // empty: all
	encrypted bool           // gossip is encrypted
	refused   *refusals

	seed maphash.Seed
	mu   sync.Mutex
	// recentPackets has the hashes of recent packets in two sets. When the first set is full, it replaces the second.
	recentPackets [2]map[uint64]struct{}
}

// minRemembered is the minimum number of recent packets that the gate remembers.
const minRemembered = 1024

func newGate(allow []netip.Prefix, keyed bool, refused *refusals) *gate {
	return &gate{allow: allow, encrypted: keyed, refused: refused, seed: maphash.MakeSeed(),
		recentPackets: [2]map[uint64]struct{}{{}, {}}}
}

// Limits of a packet in octets. minEncrypted is the size of an encrypted empty message: version, nonce and tag.
const (
	maxPacket    = 4096 // more than any node sends
	minEncrypted = 1 + 12 + 16
)

// encryptionVersion is the version of memberlist's encryption that nodes use. Packets of the older version 0 are
// refused, because memberlist panics if their padding is malformed.
const encryptionVersion = 1

// admits decides whether a packet is accepted.
//
//	sender        packet                                      gossip key    then
//	not allowed   -                                           -             refused
//	allowed       empty, or larger than nodes send            -             refused
//	allowed       too short, or another encryption version    yes           refused
//	allowed       same as a recent one                        yes           dropped: a duplicate from another path
//	allowed       anything else                               -             accepted: memberlist checks it
//
// Two encrypted packets are equal only if one is a copy of the other. Unencrypted packets may be equal by chance, so
// they are never dropped as duplicates.
func (g *gate) admits(packet []byte, from netip.Addr) bool {
	switch {
	case !g.allows(from):
		g.refused.add(refusedAllow)
	case len(packet) == 0 || len(packet) > maxPacket, g.encrypted && (len(packet) < minEncrypted || packet[0] == 0):
		g.refused.add(refusedMalformed)
	default:
		return !g.encrypted || g.isNew(packet)
	}
	return false
}

// allows reports whether this node may exchange packets and streams with an address.
func (g *gate) allows(addr netip.Addr) bool {
	return len(g.allow) == 0 || slices.ContainsFunc(g.allow, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// isNew remembers a packet, and reports whether it was new.
func (g *gate) isNew(packet []byte) bool {
	hash := maphash.Bytes(g.seed, packet)
	g.mu.Lock()
	defer g.mu.Unlock()

	for _, seen := range g.recentPackets {
		if _, ok := seen[hash]; ok {
			return false
		}
	}

	if len(g.recentPackets[0]) >= minRemembered {
		clear(g.recentPackets[1])
		g.recentPackets[0], g.recentPackets[1] = g.recentPackets[1], g.recentPackets[0]
	}
	g.recentPackets[0][hash] = struct{}{}
	return true
}

// Refusals counts refused packets and streams by cause.
type Refusals struct {
	// Key counts packets that are encrypted with another key. It also counts packets from a node that uses encryption
	// while this node does not, or the reverse.
	Key       uint64
	Allow     uint64 // from an address that is not allowed
	Malformed uint64 // not readable
	Crowd     uint64 // streams that exceeded a limit on their number or size
}

// Total returns the sum of all causes.
func (r Refusals) Total() uint64 { return r.Key + r.Allow + r.Malformed + r.Crowd }

// refusal is the cause of a refusal.
type refusal int

const (
	refusedKey refusal = iota
	refusedAllow
	refusedMalformed
	refusedCrowd
	refusalKinds
)

// refusals counts refusals by cause.
type refusals [refusalKinds]atomic.Uint64

func (r *refusals) add(why refusal) { r[why].Add(1) }

func (r *refusals) read() Refusals {
	return Refusals{
		Key:       r[refusedKey].Load(),
		Allow:     r[refusedAllow].Load(),
		Malformed: r[refusedMalformed].Load(),
		Crowd:     r[refusedCrowd].Load(),
	}
}
