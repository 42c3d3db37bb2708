package dnsserver

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

// TestLongestIdle compares the choice of a connection with a search through all connections, after random changes.
func TestLongestIdle(t *testing.T) {
	for seed := range uint64(5) {
		draw := rand.New(rand.NewPCG(seed, 1))
		var networks tcpNetworks
		var byIdle []*tcpEntry
		chosen := 0
		for range 2000 {
			switch i := draw.IntN(2*len(byIdle) + 100); {
			case i < len(byIdle)/2:
				networks.remove(byIdle[i])
				byIdle = slices.Delete(byIdle, i, i+1)
			case i < len(byIdle):
				e := byIdle[i]
				networks.touch(e)
				byIdle = append(slices.Delete(byIdle, i, i+1), e)
			default:
				e := &tcpEntry{client: drawClient(draw)}
				networks.add(e)
				byIdle = append(byIdle, e)
			}
			if draw.IntN(20) > 0 {
				continue
			}
			got, want := networks.longestIdle(), searchLongestIdle(byIdle)
			if got == nil && len(want) == 0 {
				continue
			}
			if chosen++; !slices.Contains(want, got) {
				t.Fatalf("seed %d: got %v of %d connections, want one of %d", seed, got, len(byIdle), len(want))
			}
		}
		for _, e := range byIdle {
			networks.remove(e)
		}
		if chosen == 0 || len(networks.open) > 0 || networks.longestIdle() != nil {
			t.Errorf("seed %d: %d choices, and %d networks remain", seed, chosen, len(networks.open))
		}
	}
}

// drawClient returns an address from a few large networks with many small ones, or rarely the zero address of an exempt client.
func drawClient(draw *rand.Rand) netip.Addr {
	large, small := byte(draw.IntN(2)), byte(draw.ExpFloat64()*50)
	switch draw.IntN(20) {
	case 0:
		return netip.Addr{}
	case 1, 2, 3:
		return netip.AddrFrom16([16]byte{0x20, 1, 0xd, large, 0, small, 15: byte(draw.IntN(9))})
	default:
		return netip.AddrFrom4([4]byte{10, large, small, byte(draw.IntN(9))})
	}
}

// searchLongestIdle returns the longest idle connection of each network with the largest share.
func searchLongestIdle(byIdle []*tcpEntry) (found []*tcpEntry) {
	conns, weights := map[netip.Prefix][]*tcpEntry{}, map[netip.Prefix]int{}
	for _, e := range byIdle {
		if !e.client.IsValid() {
			continue
		}
		sizes := tcpSizesIPv6
		if e.client.Is4() {
			sizes = tcpSizesIPv4
		}
		for _, size := range sizes {
			prefix := netip.PrefixFrom(e.client, size.bits).Masked()
			conns[prefix], weights[prefix] = append(conns[prefix], e), size.weight
		}
	}
	largest := 2
	for prefix, list := range conns {
		largest = max(largest, len(list)/weights[prefix])
	}
	for prefix, list := range conns {
		if len(list)/weights[prefix] == largest {
			found = append(found, list[0])
		}
	}
	return found
}

// TestLarger finds a large network with most connections, even if another network has a larger share.
func TestLarger(t *testing.T) {
	var networks tcpNetworks
	for i := range byte(70) {
		networks.add(&tcpEntry{client: netip.AddrFrom4([4]byte{10, 1, i, 1})})
	}
	for range 3 {
		networks.add(&tcpEntry{client: netip.AddrFrom4([4]byte{10, 2, 0, 1})})
	}
	for than, want := range map[int]string{69: "10.1.0.0/16", 70: "invalid Prefix"} {
		if got, _ := networks.larger(than); got.String() != want {
			t.Errorf("network with more than %d connections: %s, want %s", than, got, want)
		}
	}
}

// TestCounted: exempt clients and proxies belong to no network.
func TestCounted(t *testing.T) {
	server := New()
	server.Publish(&View{Proxy: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
		Limit: NewRateLimiter(RateLimit{Rate: 1, Burst: 1, Exempt: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}})})
	for client, counted := range map[string]bool{"192.0.2.1": false, "198.51.100.1": false, "203.0.113.1": true, "2001:db8::1": true} {
		if got := (&Transports{Server: server}).countedAddr(netip.MustParseAddr(client)); got.IsValid() != counted {
			t.Errorf("%s: %s", client, got)
		}
	}
}
