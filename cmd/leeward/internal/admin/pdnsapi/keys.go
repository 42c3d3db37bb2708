package pdnsapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/signing"
)

// Key is a DNSSEC key, without its private part.
type Key struct {
	Type      string   `json:"type"`
	ID        uint16   `json:"id"` // the key tag
	KeyType   string   `json:"keytype"`
	Active    bool     `json:"active"`
	Published bool     `json:"published"`
	Flags     int      `json:"flags"`
	Algorithm string   `json:"algorithm"`
	Bits      int      `json:"bits"`
	DNSKEY    string   `json:"dnskey"`
	DS        []string `json:"ds,omitempty"` // only if the parent zone should have it
}

// Keys returns the keys with which Leeward signs the zone.
func (z *Zone) Keys() []Key {
	list, signer := []Key{}, z.signed().Signer()
	if signer == nil {
		return list
	}

	keys := signer.Keys()
	for _, k := range keys.Published {
		data := k.DNSKEY()
		key := Key{
			Type:      "Cryptokey",
			ID:        k.Tag(),
			KeyType:   "csk",
			Active:    slices.Contains(keys.ZoneSigners(), k) || slices.Contains(keys.KeySigners(), k),
			Published: true,
			Flags:     int(data[0])<<8 | int(data[1]),
			Algorithm: k.Algorithm().String(),
			Bits:      bitsOf(k),
			DNSKEY:    contentOf(zones.Record{Type: dns.TypeDNSKEY, RData: string(data)}),
		}
		if !k.SecureEntryPoint() {
			key.KeyType = "zsk"
		} else if !keys.Zone.SecureEntryPoint() {
			key.KeyType = "ksk"
		}
		if slices.Contains(keys.ForParent(), k) {
			key.DS = []string{contentOf(zones.Record{Type: dns.TypeDS, RData: string(k.DS(string(z.origin)))})}
		}
		list = append(list, key)
	}
	return list
}

// bitsOf returns the size of a key, from that of its public part (RFC 3110, RFC 6605, RFC 8080).
func bitsOf(k *signing.Key) int {
	public := k.DNSKEY()[4:]
	switch uint8(k.Algorithm()) {
	case dns.ECDSAP256SHA256, dns.ECDSAP384SHA384:
		return 4 * len(public)
	case dns.ED25519:
		return 8 * len(public)
	}
	return 8 * (len(public) - 1 - int(public[0]))
}

// Key returns the key with an ID.
func (z *Zone) Key(id string) (Key, error) {
	for _, k := range z.Keys() {
		if strconv.Itoa(int(k.ID)) == id {
			return k, nil
		}
	}
	return Key{}, errorf(http.StatusNotFound, "zone %s has no key %.20q", z.origin, id)
}

// NewKey is the body of a request for a key.
type NewKey struct {
	KeyType    string `json:"keytype"`
	Active     bool   `json:"active"`
	Published  *bool  `json:"published"`
	Algorithm  string `json:"algorithm"`
	Bits       int    `json:"bits"`
	PrivateKey string `json:"privatekey"`
	Content    string `json:"content"` // the earlier name of privatekey
}

// allows reports whether the algorithm and size, if the request has them, are those of a key that Leeward derives.
func (k NewKey) allows(a signing.Algorithm) bool {
	names := []string{"", strings.ToLower(a.String()), strconv.Itoa(int(a))}
	if a == signing.ECDSAP256 {
		names = append(names, "ecdsa256") // as pdnsutil calls it
	}
	return slices.Contains(names, strings.ToLower(k.Algorithm)) && (k.Bits == 0 || k.Bits == 256)
}

// AddKey turns signing on, and returns the key. DNSControl and PowerDNS-Admin do this by asking for a first key.
func (z *Zone) AddKey(k NewKey) (Key, error) {
	algorithm := z.view.node.Chain.Signer.Algorithm(z.origin)
	switch kind := strings.ToLower(k.KeyType); {
	case k.PrivateKey+k.Content != "":
		return Key{}, Unsupported("a private key in the API: configure zones.signing")
	case !k.allows(algorithm):
		return Key{}, fmt.Errorf("zones.signing makes %s keys for this zone: name no other algorithm or size", algorithm)
	case kind != "csk" && kind != "ksk" || !k.Active || k.Published != nil && !*k.Published || z.signed().Signed():
		return Key{}, Unsupported("other keys than one active csk: leeward dnssec roll changes it")
	}
	if err := z.Set(Settings{DNSSEC: new(true)}); err != nil {
		return Key{}, err
	}

	now, err := z.view.after(z.origin)
	if err != nil {
		return Key{}, err
	}
	if keys := now.Keys(); len(keys) > 0 {
		return keys[0], nil
	}
	return Key{}, errorf(http.StatusServiceUnavailable, "signing is on, but zone %s has no key yet", z.origin)
}

// RemoveKey turns signing off, if the key is the only one.
func (z *Zone) RemoveKey(id string) error {
	if _, err := z.Key(id); err != nil {
		return err
	}
	if len(z.Keys()) > 1 {
		return errors.New("the zone has several keys: finish the change of keys with leeward dnssec roll")
	}
	return z.Set(Settings{DNSSEC: new(false)})
}
