package zones

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// Digest identifies the content of a zone: its records in any order, without the serial. It is the sum of the SHA-256
// of each record, so that after a change only the changed records must be hashed. Zones with equal Digests differ at
// most in their serials, unless somebody has constructed a collision.
type Digest [4]uint64

// String returns the digest in hexadecimal.
func (d Digest) String() string {
	var octets []byte
	for _, word := range d {
		octets = binary.BigEndian.AppendUint64(octets, word)
	}
	return hex.EncodeToString(octets)
}

func (d *Digest) add(owner Name, typ uint16, ttl uint32, rdata []byte) {
	for i, word := range hashOf(owner, typ, ttl, rdata) {
		d[i] += word
	}
}

func (d *Digest) remove(r Record) {
	for i, word := range hashOf(r.Owner, r.Type, r.TTL, []byte(r.RData)) {
		d[i] -= word
	}
}

func hashOf(owner Name, typ uint16, ttl uint32, rdata []byte) (words Digest) {
	var buf [512]byte
	record := append(buf[:0], owner...) // the owner needs no length: a name ends with an empty label
	record = binary.BigEndian.AppendUint16(record, typ)
	record = binary.BigEndian.AppendUint32(record, ttl)
	record = append(record, rdata...)
	if typ == dns.TypeSOA {
		binary.BigEndian.PutUint32(record[len(record)-20:], 0)
	}

	sum := sha256.Sum256(record)
	for i := range words {
		words[i] = binary.BigEndian.Uint64(sum[8*i:])
	}
	return words
}

// Fields of a ZONEMD record (RFC 8976 section 2.2).
const (
	zonemdHeader = 4 + 1 + 1 // octets before the digest
	simpleScheme = 1
)

// zonemdHash returns the hash function of a ZONEMD record, or nil if it is unknown (RFC 8976 section 5.3).
func zonemdHash(scheme, algorithm byte) hash.Hash {
	switch {
	case scheme == simpleScheme && algorithm == 1:
		return sha512.New384()
	case scheme == simpleScheme && algorithm == 2:
		return sha512.New()
	default:
		return nil
	}
}

// verifyZONEMD compares the zone with the digests at its apex (RFC 8976 section 4). It returns a warning if they cannot
// be checked.
//
//	ZONEMD at the apex                                          result
//	none                                                        valid
//	one of a known kind has the serial and digest of the zone   valid
//	is not signed, though the zone has a DNSKEY                 warning
//	none of a known kind                                        warning
//	any other                                                   error
//
// A signer also signs the ZONEMD (RFC 8976 section 3.4). If that signature is missing, somebody removed signatures that
// the digest covers, so the digest cannot match. verifyZONEMD does not validate the signature. Unless a validator does,
// the digest protects only against accidents.
func (c *content) verifyZONEMD() (warning string, err error) {
	if !c.hasZONEMD {
		return "", nil
	}

	set := c.apexSet(dns.TypeZONEMD)
	if set.Signatures() == nil && c.apexSet(dns.TypeDNSKEY) != nil {
		return "ZONEMD cannot be verified: it is not signed although the zone has keys, so signatures were removed " +
			"after the digest was made", nil
	}

	var wrong []string
	for i := range set.Len() {
		reason, known := c.mismatch(set, i)
		switch {
		case known && reason == "":
			return "", nil
		case known:
			wrong = append(wrong, reason)
		}
	}

	if len(wrong) == 0 {
		return "ZONEMD cannot be verified: unknown scheme or hash (known is SIMPLE with SHA-384 or SHA-512)", nil
	}
	return "", fmt.Errorf("%s: update the digest, or remove the ZONEMD", strings.Join(wrong, "; "))
}

// mismatch returns why a ZONEMD record does not match the zone. The second result is false if the scheme or
// hash is unknown.
func (c *content) mismatch(set *RRset, i int) (reason string, known bool) {
	rdata := set.RData(i)
	if len(rdata) < zonemdHeader {
		return "ZONEMD: truncated", true
	}

	scheme, algorithm, digest := rdata[4], rdata[5], rdata[zonemdHeader:]
	sum := zonemdHash(scheme, algorithm)
	if sum == nil {
		return "", false
	}

	for other := range set.Len() {
		if r := set.RData(other); other != i && len(r) > 5 && r[4] == scheme && r[5] == algorithm {
			return "ZONEMD: two records with the same scheme and hash", true
		}
	}

	if serial := binary.BigEndian.Uint32(rdata); serial != c.serial {
		return fmt.Sprintf("ZONEMD: its serial is %d, but the zone has %d", serial, c.serial), true
	}
	if got := c.simpleDigest(sum); !bytes.Equal(got, digest) {
		return fmt.Sprintf("ZONEMD: the digest of the zone is %s, not %s",
			digestPrefix(got), digestPrefix(digest)), true
	}
	return "", true
}

// digestPrefix returns the beginning of a digest, for error messages.
func digestPrefix(digest []byte) string {
	const most = 8
	if len(digest) <= most {
		return hex.EncodeToString(digest)
	}
	return hex.EncodeToString(digest[:most]) + "..."
}

// simpleDigest returns the digest of all records except the ZONEMD at the apex and its signature
// (RFC 8976 section 3.3).
func (c *content) simpleDigest(sum hash.Hash) []byte {
	entries := make([]digestEntry, 0, c.rrsets)
	for _, s := range c.sets() {
		if s.Type != dns.TypeZONEMD && s.Covers() != dns.TypeZONEMD || s.Owner.Lower() != c.origin {
			entries = append(entries, digestEntry{set: s})
		}
	}

	sortEntries(entries)
	return digestOf(entries, sum)
}

// digestEntry is an RRset that a digest covers.
type digestEntry struct {
	key    string // sortKey of the owner
	set    *RRset
	signer *Signer // not nil: the entry is not the RRset itself, but the signatures that this signer makes for it
}

// types returns the type of the records, and the type that they cover.
func (e *digestEntry) types() (rrtype, covers uint16) {
	if e.signer != nil {
		return dns.TypeRRSIG, e.set.Type
	}
	return e.set.Type, e.set.Covers()
}

// sortEntries brings the entries into the canonical order (RFC 8976 section 3.3.1).
func sortEntries(entries []digestEntry) {
	var buf [2 * maxName]byte
	for i := range entries {
		if i > 0 && entries[i].set.Owner == entries[i-1].set.Owner {
			entries[i].key = entries[i-1].key
			continue
		}
		entries[i].key = string(sortKey(buf[:0], []byte(entries[i].set.Owner.Lower())))
	}

	slices.SortFunc(entries, func(a, b digestEntry) int {
		aType, aCovers := a.types()
		bType, bCovers := b.types()
		return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(aType, bType), cmp.Compare(aCovers, bCovers))
	})
}

// digestOf returns the digest of sorted entries.
func digestOf(entries []digestEntry, sum hash.Hash) []byte {
	var record []byte
	for _, e := range entries {
		set := e.set
		if e.signer != nil {
			set = e.signer.signaturesOf(set)
		}

		owner := set.Owner.Lower()
		for _, rdata := range set.canonical() {
			record = append(record[:0], owner...)
			record = binary.BigEndian.AppendUint16(record, set.Type)
			record = binary.BigEndian.AppendUint16(record, dns.ClassINET)
			record = binary.BigEndian.AppendUint32(record, set.TTL)
			record = binary.BigEndian.AppendUint16(record, uint16(len(rdata)))
			sum.Write(append(record, rdata...)) // never fails
		}
	}
	return sum.Sum(nil)
}

// hasValidDigest reports whether a ZONEMD proves that the content is complete.
func (c *content) hasValidDigest() bool {
	warning, err := c.verifyZONEMD()
	return c.hasZONEMD && warning == "" && err == nil
}
