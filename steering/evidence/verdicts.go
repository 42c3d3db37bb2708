package evidence

import (
	"net/netip"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Verdicts is the judgement of all client networks. It is immutable.
type Verdicts struct {
	Cuts      []Cut                                   // sorted by network and uplink
	Overtakes []Overtake                              // sorted by network and nearest colo
	Resolvers map[netip.Prefix]steering.ClientNetwork // the network that a resolver is moved with; 0: it is not moved
	Broken    []steering.UplinkIndex                  // healthy uplinks whose ping URL fails in nearly all networks
	Subnets   int                                     // about how many subnets have reported recently
	Share     float64                                 // share of these subnets that are in moved networks

	network   steering.Digest
	decisions []decision          // sorted by subject; includes those that have ended within Memory
	excuses   []excuse            // by UplinkIndex
	leads     map[subject]instant // since when a colo has been faster, without overtaking yet
}

// Cut is a healthy uplink that the clients of one network cannot use.
type Cut struct {
	Network       steering.ClientNetwork
	Uplink        steering.UplinkIndex
	Source        Source  // source of the evidence that caused the cut
	Lossy         bool    // most of the failures are stalls
	Failed, Tried int     // subnets, or outposts, in the evidence that last confirmed the cut
	Share         float64 // the network's share of all clients
	Since         time.Time
	Expires       time.Time     // when clients begin to return, unless new evidence confirms the cut
	Ramp          steering.Ramp // active while clients return
	OverLimit     bool          // the network is not moved, because too many clients are moved already
}

// Overtake says that the nearest colo is not the fastest for some clients in a network.
type Overtake struct {
	Network   steering.ClientNetwork
	Nearest   steering.ColoIndex
	Order     []Latency // the measured colos, in the order that now applies
	Share     float64   // the network's share of all clients
	Since     time.Time
	OverLimit bool
}

// Latency is the usual round trip from some clients to a colo.
type Latency struct {
	Colo steering.ColoIndex
	RTT  time.Duration
}

// rampStep is the number of slices that return together. Steps are large because each one needs a new client map.
const rampStep = 10

// Detours returns the effect of the verdicts on answers. Nil verdicts have none.
func (v *Verdicts) Detours() steering.Detours {
	if v == nil || len(v.Cuts)+len(v.Overtakes) == 0 {
		return steering.Detours{}
	}

	networks := make(map[steering.ClientNetwork]steering.Detour, len(v.Cuts))
	for _, c := range v.Cuts {
		if d := networks[c.Network]; !c.OverLimit {
			d.Avoided = append(d.Avoided, steering.Avoided{Uplink: c.Uplink, Back: c.Ramp.Back / rampStep * rampStep})
			networks[c.Network] = d
		}
	}

	for _, o := range v.Overtakes {
		if d := networks[o.Network]; !o.OverLimit {
			order := util.Map(o.Order, func(l Latency) steering.ColoIndex { return l.Colo })
			d.Faster = append(d.Faster, steering.Faster{Nearest: o.Nearest, Order: order})
			networks[o.Network] = d
		}
	}

	return steering.Detours{Networks: networks, Resolvers: v.Resolvers}
}
