package tsig

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"strings"

	"leeward/zones"
)

// Algorithm is the algorithm of a key.
type Algorithm uint8

// The supported algorithms (RFC 8945 section 6).
const (
	HMACSHA256 Algorithm = iota
	HMACSHA384
	HMACSHA512
	HMACSHA1
	HMACMD5
	algorithms
)

func (a Algorithm) String() string {
	return [...]string{"hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha1", "hmac-md5"}[a]
}

// Weak reports whether the algorithm should be used only with devices that support no other (RFC 8945 section 6).
func (a Algorithm) Weak() bool { return a == HMACSHA1 || a == HMACMD5 }

// ParseAlgorithm parses the name of an algorithm.
func ParseAlgorithm(s string) (Algorithm, error) {
	for a := range algorithms {
		name := strings.TrimSuffix(s, ".")
		if strings.EqualFold(name, a.String()) || strings.EqualFold(name, a.wire().Bare()) {
			return a, nil
		}
	}
	return 0, fmt.Errorf("unknown TSIG algorithm %q: "+
		"must be hmac-sha256, hmac-sha384, hmac-sha512, hmac-sha1 or hmac-md5", s)
}

// wire returns the algorithm's name in wire format.
func (a Algorithm) wire() zones.Name {
	if a == HMACMD5 {
		return "\x08hmac-md5\x07sig-alg\x03reg\x03int\x00"
	}
	s := a.String()
	return zones.Name(string(rune(len(s))) + s + "\x00")
}

func (a Algorithm) hash() func() hash.Hash {
	return [...]func() hash.Hash{
		HMACSHA256: sha256.New,
		HMACSHA384: sha512.New384,
		HMACSHA512: sha512.New,
		HMACSHA1:   sha1.New,
		HMACMD5:    md5.New,
	}[a]
}

// size returns the length of a MAC in octets.
func (a Algorithm) size() int { return a.hash()().Size() }

// Key is a named secret that two servers share.
type Key struct {
	Name      zones.Name // in lower case
	Algorithm Algorithm
	Secret    []byte
}

// Keys is an immutable set of keys. The zero value is empty.
type Keys struct {
	byName map[zones.Name]*Key
}

// NewKeys returns a set of keys. If two have the same name, the later one counts.
func NewKeys(keys ...*Key) Keys {
	k := Keys{byName: make(map[zones.Name]*Key, len(keys))}
	for _, key := range keys {
		k.byName[key.Name.Lower()] = key
	}
	return k
}

// Key returns the key with this name, ignoring case, or nil if there is none.
func (k Keys) Key(name zones.Name) *Key { return k.byName[name.Lower()] }
