package evidence

import (
	"net/netip"
	"time"

	"leeward/steering"
)

// Report is what one client has seen. Reports are counted, and then forgotten.
type Report struct {
	Subnet  netip.Prefix // of the sender, as SubnetOf returns it
	Network steering.ClientNetwork
	Nearest steering.ColoIndex // the sender's first colo in the client map, without detours
	Source  Source
	Age     time.Duration // how long ago the client saw it
	Results []Result      // at most one for each uplink
	Lookup  uint64        // identifies the unique name that the client has looked up; 0: none
}

// Source is the origin of evidence.
type Source uint8

// The ways in which nodes learn whether a client network reaches an uplink.
const (
	Script  Source = iota // beacon.js: successes and failures of a few uplinks
	NEL                   // Network Error Logging: the failure of one uplink, reported to a node in another colo
	Outpost               // the probes of a node outside all colos
)

func (s Source) String() string { return [...]string{"script", "nel", "outpost"}[s] }

// Result is the outcome of a client's fetches through one uplink.
type Result struct {
	Uplink  steering.UplinkIndex
	Outcome Outcome
	RTT     time.Duration // the shortest round trip on an open connection; 0: not measured
}

// Outcome says whether the fetches through an uplink worked.
type Outcome uint8

// The outcomes of fetches, from best to worst.
const (
	Reached Outcome = iota
	Stalled         // they worked, but one took as long as if a packet was lost
	Failed
)

// SubnetOf returns the /24 or /48 of an address. All clients in this subnet share one vote.
func SubnetOf(addr netip.Addr) netip.Prefix {
	addr = addr.Unmap().WithZone("")
	if addr.Is4() {
		return netip.PrefixFrom(addr, 24).Masked()
	}
	return netip.PrefixFrom(addr, 48).Masked()
}
