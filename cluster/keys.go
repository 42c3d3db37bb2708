package cluster

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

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

// Fingerprint identifies a gossip key without revealing it. The zero value means no key.
type Fingerprint [4]byte

// FingerprintOf returns the fingerprint of a gossip key, zero for an empty one.
func FingerprintOf(key []byte) Fingerprint {
	if len(key) == 0 {
		return Fingerprint{}
	}
	sum := sha256.Sum256(append([]byte("leeward gossip key\x00"), key...))
	return Fingerprint(sum[:4])
}

// String returns eight hexadecimal digits, or "none".
func (f Fingerprint) String() string {
	if f == (Fingerprint{}) {
		return "none"
	}
	return hex.EncodeToString(f[:])
}

func (r *reader) fingerprint() (f Fingerprint) {
	copy(f[:], r.take(len(f)))
	return f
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

// Derive returns a secret of 32 octets for each gossip key of this node, beginning with the key in use. All nodes with
// the same key get the same secret for a purpose. Without a key, Derive returns none.
//
// A secret reveals nothing about the key or about secrets for other purposes (HKDF, RFC 5869).
func (n *Node) Derive(purpose string) (secrets [][]byte) {
	for _, key := range n.keys.keys() {
		secret, err := hkdf.Key(sha256.New, key, nil, "leeward "+purpose, sha256.Size)
		if err != nil {
			panic(err) // fails only for more output than the hash allows
		}
		secrets = append(secrets, secret)
	}
	return secrets
}

// keys returns all keys, beginning with the one in use.
func (r *keyring) keys() [][]byte {
	if r.memberlist == nil {
		return nil
	}
	return r.memberlist.GetKeys()
}
