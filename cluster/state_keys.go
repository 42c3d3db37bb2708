package cluster

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// keySize is the length of a gossip key in octets, for AES-256.
const keySize = 32

// NewKey returns a new gossip key as in cluster.key_file: 32 random octets in base64.
func NewKey() string {
	key := make([]byte, keySize)
	rand.Read(key) // never fails (crypto/rand)
	return base64.StdEncoding.EncodeToString(key)
}

// ParseKey parses a gossip key in the format of NewKey. Errors do not reveal the text.
func ParseKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil {
		// The decoder's error would show a part of the key.
		return nil, errors.New("not base64 (make a key with: leeward keys new > FILE)")
	}

	if len(key) != keySize {
		return nil, fmt.Errorf("the key has %d octets instead of %d (make a key with: leeward keys new > FILE)",
			len(key), keySize)
	}
	return key, nil
}

// checkKey checks the length of a key.
func checkKey(key []byte) error {
	if len(key) != keySize {
		return fmt.Errorf("cluster.key_file: a gossip key must have %d octets, not %d "+
			"(make one with: leeward keys new)", keySize, len(key))
	}
	return nil
}

// FingerprintOf returns the fingerprint of a gossip key, zero for an empty one.
func FingerprintOf(key []byte) Fingerprint {
	if len(key) == 0 {
		return Fingerprint{}
	}
	sum := sha256.Sum256(append([]byte("leeward gossip key\x00"), key...))
	return Fingerprint(sum[:4])
}

// keyring contains the gossip keys of a node. The node encrypts with one key, and can decrypt with all.
//
// To change keys without a gap, every node gets the next key before any node encrypts with it, and keeps the old key
// while any node still uses it.
type keyring struct {
	facts      *facts
	mu         sync.Mutex
	memberlist *memberlist.Keyring // nil: no key
	next       []byte              // nil: there is no next key
}

// newKeyring returns a keyring. The caller has checked the keys.
func newKeyring(f *facts, keys [][]byte, next []byte) *keyring {
	r := &keyring{facts: f}
	if len(keys) == 0 {
		return r
	}

	r.memberlist, _ = memberlist.NewKeyring(keys, keys[0]) // fails only for keys of a wrong size
	if len(next) > 0 {
		r.next = slices.Clone(next)
		r.memberlist.AddKey(r.next)
	}
	r.updateBeat()
	return r
}

// updateBeat puts the fingerprints of the keys into the next heartbeats. The caller has the lock.
func (r *keyring) updateBeat() {
	r.facts.setKeys(FingerprintOf(r.memberlist.GetPrimaryKey()), FingerprintOf(r.next))
}

// set replaces all keys by current and next. If this node already encrypts with next, it continues to do so. Otherwise
// it encrypts with current.
func (r *keyring) set(current, next []byte) error {
	if err := checkKey(current); err != nil {
		return err
	}
	if next != nil {
		if err := checkKey(next); err != nil {
			return err
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.memberlist == nil {
		return errors.New("cluster.key_file: this node was started without a gossip key; restart it to use one")
	}

	current, next = slices.Clone(current), slices.Clone(next)
	wanted := func(key []byte) bool { return bytes.Equal(key, current) || next != nil && bytes.Equal(key, next) }
	if !wanted(r.memberlist.GetPrimaryKey()) {
		r.memberlist.AddKey(current)
		r.memberlist.UseKey(current)
	}

	// Remove from the end: removing from the middle would move keys that memberlist's readers are using.
	unwanted := func(key []byte) bool { return !wanted(key) }
	for keys := r.memberlist.GetKeys(); slices.ContainsFunc(keys, unwanted); keys = r.memberlist.GetKeys() {
		r.memberlist.RemoveKey(keys[len(keys)-1])
	}

	r.memberlist.AddKey(current)
	if r.next = next; next != nil {
		r.memberlist.AddKey(next)
	}
	r.updateBeat()
	return nil
}

// useNext starts to encrypt with the next key. It returns false if there is no next key, or if this node already uses
// it.
func (r *keyring) useNext() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.next == nil || bytes.Equal(r.memberlist.GetPrimaryKey(), r.next) {
		return false
	}
	r.memberlist.UseKey(r.next)
	r.updateBeat()
	return true
}

// keys returns all keys, beginning with the one in use.
func (r *keyring) keys() [][]byte {
	if r.memberlist == nil {
		return nil
	}
	return r.memberlist.GetKeys()
}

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
	goal := cmp.Or(f.next, f.key)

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

func (f *facts) setKeys(key, next Fingerprint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.key, f.next = key, next
}
