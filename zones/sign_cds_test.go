package zones

import (
	"testing"

	"github.com/miekg/dns"

	"leeward/zones/signing"
)

// The test has the rows of the table above requestedKeys().
func TestCDSWithForeignKeys(t *testing.T) {
	key := signing.Secret{1}.Key("\x07example\x00", signing.ECDSAP256, 0)
	_, entry := ownKey(t, dns.ECDSAP256SHA256, 256, 257)
	_, zone := ownKey(t, dns.ECDSAP256SHA256, 256, 256)
	cds := entry.ToDS(dns.SHA256).ToCDS().String() + "\n"
	changing, always, leaving := signing.Keys{Parent: key}, signing.Keys{CDS: true}, signing.Keys{Withdrawn: true}

	for _, row := range []struct {
		name, text string
		keys       signing.Keys
		want       int // CDS records
	}{
		{"a request to remove the DS", "@ CDS 0 0 0 00\n", always, 1},
		{"a CDS", zone.String() + "\n" + cds, changing, 2},
		{"a key-signing key", entry.String() + "\n", changing, 2},
		{"a key-signing key, and no CDS is due", entry.String() + "\n", signing.Keys{}, 0},
		{"a zone-signing key", zone.String() + "\n", changing, 0},
		{"a zone-signing key, with cds: true", zone.String() + "\n", always, 1},
		{"nothing", "", changing, 1},
		{"a CDS, on the way to an unsigned zone", cds, leaving, 1},
	} {
		z, _, err := parseText(t, "example", zoneText(1, 1)+row.text)
		do(t, err)
		row.keys.Published, row.keys.Zone = []*signing.Key{key}, key
		signed := z.Sign(Signing{Keys: row.keys, Day: 20600, Cache: NewSignatureCache(10)})
		if got := signed.apex.keyData(dns.TypeCDS); len(got) != row.want || row.keys.Withdrawn && got[0] != deleteCDS {
			t.Errorf("%s: %x, want %d records", row.name, got, row.want)
		}
	}
}
