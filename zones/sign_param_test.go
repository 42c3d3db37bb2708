package zones

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones/signing"
)

// Secondaries look for the chain that the NSEC3PARAM describes, so one from an earlier signer must not stay.
func TestSignReplacesNSEC3PARAM(t *testing.T) {
	key := signing.Secret{1}.Key("\x07example\x00", signing.ECDSAP256, 0)
	z, _, err := parseText(t, "example", zoneText(1, 1)+"@ NSEC3PARAM 1 0 5 abcd\n")
	do(t, err)

	for nsec3, want := range map[bool][]string{false: nil, true: {"1 0 0 -"}} {
		keys := signing.Keys{Published: []*signing.Key{key}, Zone: key}
		signed := z.Sign(Signing{Keys: keys, NSEC3: nsec3, Day: 20600, Cache: NewSignatureCache(10)})

		var got []string
		for r := range signed.ForTransfer(nil) {
			if r.Type == dns.TypeNSEC3PARAM {
				got = append(got, r.Data())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("NSEC3 %v: got %q, want %q", nsec3, got, want)
		}
	}
	if z.apex.rrset(dns.TypeNSEC3PARAM) == nil {
		t.Error("the unsigned zone was changed")
	}
}
