package zones

import (
	"slices"
	"strings"
	"testing"

	"leeward/zones/signing"
)

// A transfer in which ALIAS records have no addresses must equal that of the zone without these records.
func TestTransferOfEmptyALIAS(t *testing.T) {
	const kept = "www A 192.0.2.1\nbelow.parent TXT a\nmail MX 1 www\nsub NS www\nb.shared TXT b\n"
	aliases := "parent mail a.shared deep.below.nothing *.wild sub hidden.sub @ a b c d e f g h Upper zz"
	key := signing.Secret{1}.Key("\x07example\x00", signing.Ed25519, 0)

	transfer := func(text string, nsec3 bool) (lines []string) {
		z, _, err := parseText(t, "example", zoneText(1, 1)+text)
		do(t, err)
		keys := signing.Keys{Published: []*signing.Key{key}, Zone: key}
		signed := z.Sign(Signing{Keys: keys, NSEC3: nsec3, Day: 20600, Cache: NewSignatureCache(100)})
		for r := range signed.ForTransfer(func(*RRset, uint16) *RRset { return nil }) {
			lines = append(lines, r.String())
		}
		slices.Sort(lines)
		return lines
	}
	for _, nsec3 := range []bool{false, true} {
		got := transfer(kept+strings.ReplaceAll(aliases+" ", " ", " ALIAS gone\n"), nsec3)
		if want := transfer(kept, nsec3); !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}
