package cluster

import (
	"slices"
	"time"
)

// Keys describes the rotation of gossip keys, as this node sees it. This node has finished a rotation when InUse equals
// Next. All nodes have finished it when Behind is also empty. Then the old key can be removed everywhere.
type Keys struct {
	InUse Fingerprint // key that this node encrypts with; zero: none
	Next  Fingerprint // next key, which this node may already use; zero: none
	// Lacking has the members that do not have the next key, as far as this node knows. Without a next key, it is
	// empty.
	Lacking []string
	// Behind has the members that do not yet encrypt with the next key. Without a next key, it has the members that
	// encrypt with another key than this node.
	Behind []string
	// Turned has the members that already encrypt with the next key.
	Turned []string
}

// rememberKeys is how long a lost member counts in a key rotation. It may still be running behind a network partition,
// and could not return if the others changed keys without it.
const rememberKeys = time.Hour

// rotationPeers returns the other members that count in a key rotation. The caller has the lock.
func (f *facts) rotationPeers(now time.Time) []*peer {
	return slices.DeleteFunc(f.sorted(), func(p *peer) bool {
		return !p.gone.IsZero() && (p.beat.Leaving || now.Sub(p.gone) > rememberKeys)
	})
}

// keyStatus returns the state of the key rotation.
func (f *facts) keyStatus(now time.Time) Keys {
	f.mu.Lock()
	defer f.mu.Unlock()

	k := Keys{InUse: f.key, Next: f.next}
	goal := f.key
	if f.next != (Fingerprint{}) {
		goal = f.next
	}

	for _, p := range f.rotationPeers(now) {
		if f.next != (Fingerprint{}) && !p.hasKey(f.next) {
			k.Lacking = append(k.Lacking, p.name)
		}
		if p.beat.Key != goal {
			k.Behind = append(k.Behind, p.name)
		}
		if f.next != (Fingerprint{}) && p.beat.Key == f.next {
			k.Turned = append(k.Turned, p.name)
		}
	}
	return k
}

// canUseNextKey decides whether this node may switch encryption to its next key.
//
//	next key           other members that count                    peers configured    then
//	none               -                                           -                   no
//	already in use     -                                           -                   no
//	not in use         one lacks it, or has sent no heartbeat      -                   no: it could not read this node
//	not in use         all have it by their last heartbeats        -                   yes
//	not in use         none                                        yes                 no: there may be a partition
//	not in use         none                                        no                  yes
//
// A member counts while it is alive, and for an hour after it was lost. A member that has left does not count.
func (f *facts) canUseNextKey(peers bool, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.next == (Fingerprint{}) || f.next == f.key {
		return false
	}

	others := f.rotationPeers(now)
	if len(others) == 0 {
		return !peers
	}
	return !slices.ContainsFunc(others, func(p *peer) bool { return !p.hasKey(f.next) })
}

// hasKey reports whether a peer has a key, according to its last heartbeat.
func (p *peer) hasKey(key Fingerprint) bool { return p.beat.Key == key || p.beat.Next == key }

func (f *facts) setKeys(key, next Fingerprint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.key, f.next = key, next
}

// Keys returns the state of the gossip keys.
func (n *Node) Keys() Keys { return n.facts.keyStatus(n.now()) }

// SetKeys replaces this node's gossip keys with current and next; next may be nil. If this node already encrypts with
// next, it continues to do so. Otherwise it encrypts with current. The error says which key is invalid. SetKeys may be
// called at any time.
func (n *Node) SetKeys(current, next []byte) error {
	if err := n.keys.set(current, next); err != nil {
		return err
	}
	n.logger.Info("gossip keys changed", "in_use", n.Keys().InUse, "next", n.Keys().Next)
	n.beatIfReady()
	return nil
}

// rotateKey switches to the next key once all other members have it.
func (n *Node) rotateKey(now time.Time) {
	if n.facts.canUseNextKey(n.hasPeers, now) && n.keys.useNext() {
		n.logger.Info("all members have the next gossip key: now encrypting with it", "in_use", n.Keys().InUse)
		n.beatIfReady()
	}
}
