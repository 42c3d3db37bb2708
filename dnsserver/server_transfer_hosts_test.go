package dnsserver

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// A secondary proves with these records what a name lacks. So each name needs one, with exactly the types that it has.
func TestProofsInTransfersWithHosts(t *testing.T) {
	for _, hashed := range []bool{false, true} {
		w := worldWithHosts(t)
		w.signAll(hashed)
		w.publishDown(t, "")

		view, flat := *w.server.View(), Flat{Addrs: map[zones.Name][]netip.Addr{}}
		zone := view.Zones.All()[0]
		for _, s := range zone.Exits() {
			if s.Type == zones.TypeALIAS {
				flat.Addrs[s.Owner], _ = view.Present(s)
			}
		}
		view.Flat, view.Access = map[zones.Name]Flat{zone.Origin(): flat}, openServer().View().Access
		w.server.Publish(&view)

		has, listed := map[string][]uint16{}, map[string][]uint16{}
		query, _ := new(dns.Msg).SetAxfr("hosts.example.").Pack()
		for _, m := range messages(t, w.server, query, "192.0.2.1", nil) {
			for _, rr := range m.Answer {
				owner := strings.ToLower(rr.Header().Name)
				switch rr := rr.(type) {
				case *dns.RRSIG:
				case *dns.NSEC:
					listed[owner] = rr.TypeBitMap
				case *dns.NSEC3:
					listed[owner] = rr.TypeBitMap
				default:
					has[owner] = append(has[owner], rr.Header().Rrtype)
				}
			}
		}
		if !slices.Contains(has["direct.hosts.example."], dns.TypeA) {
			t.Fatalf("the steered ALIAS has no address: %v", has)
		}

		for name, types := range has {
			owner := name
			if types = append(types, dns.TypeRRSIG); hashed {
				owner = strings.ToLower(dns.HashName(name, dns.SHA1, 0, "")) + ".hosts.example."
			} else {
				types = append(types, dns.TypeNSEC)
			}
			if slices.Sort(types); !slices.Equal(listed[owner], slices.Compact(types)) {
				t.Errorf("NSEC3 %v: %s has the types %v, but its proof lists %v", hashed, name, types, listed[owner])
			}
		}
	}
}
