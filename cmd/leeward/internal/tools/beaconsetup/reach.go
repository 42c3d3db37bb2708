package beaconsetup

import (
	"fmt"
	"net/netip"
	"slices"

	"leeward/internal/util"
	"leeward/steering"
)

// nearKm is the distance between two colos up to which spare=near pairs them.
const nearKm = 1000

// withoutSecond says what the beacon misses if a page has no second address, and what helps.
const withoutSecond = `A network that is cut off from there cannot load the page, so it runs no script, and does not move.
Only outposts, and NEL from returning visitors with Chromium, can report the cut.
Add spare=near, spare=family or count=2 to the name's policy. Both addresses then get visitors all the time.
If a standby must get none, put the tag on a page that is served from outside the colos, too.`

// reach judges whether a visitor can load a page from the addresses of its host while one upstream fails for them.
//
//	the addresses                                   result
//	include one outside the colos                   OK
//	include two without a common upstream           OK
//	any other                                       Warning
func (s *Setup) reach(host string, addrs []netip.Addr) Result {
	var names []string
	for _, addr := range addrs {
		if u := s.network.UplinkOf(addr); u != steering.NoUplink {
			names = util.AppendNew(names, s.network.UplinkName(u))
		} else {
			names = util.AppendNew(names, addr.String()+" (outside the colos)")
		}
	}
	slices.Sort(names)
	where := util.FirstFew(names, 4, " and ")

	r := Result{OK, host, "leads this host to " + where}
	switch {
	case !s.hasSecond(addrs):
		r = Result{Warning, host, "has no address behind a second upstream, only in " + where + "\n" + withoutSecond}
	case !s.hasSecond(util.Filter(addrs, netip.Addr.Is4)):
		r.Text += "\nVisitors without IPv6 get no second address."
	}

	// Other clients get other answers, and this host cannot see the policy.
	inColo := func(a netip.Addr) bool { return s.network.UplinkOf(a) != steering.NoUplink }
	if alone := s.withoutNearSpare(); len(alone) > 0 && slices.ContainsFunc(addrs, inColo) {
		r.Text += fmt.Sprintf("\nWith spare=near, the clients of %s get no second address: "+
			"no other upstream is within 1,000 km.", util.FirstFew(alone, 4, " and "))
	}
	return r
}

// hasSecond reports whether some addresses outlast the failure of any one upstream.
func (s *Setup) hasSecond(addrs []netip.Addr) bool {
	uplinks := util.Map(addrs, s.network.UplinkOf)
	return slices.ContainsFunc(uplinks, func(a steering.UplinkIndex) bool {
		return slices.ContainsFunc(uplinks, func(b steering.UplinkIndex) bool { return s.apart(a, b) })
	})
}

// apart reports whether two uplinks have no upstream in common. NoUplink has none, not even with itself.
func (s *Setup) apart(a, b steering.UplinkIndex) bool {
	return !slices.ContainsFunc(s.network.UpstreamsOf(a), func(name string) bool {
		return slices.Contains(s.network.UpstreamsOf(b), name)
	})
}

// withoutNearSpare returns the colos that are known to have no second upstream nearby.
func (s *Setup) withoutNearSpare() (names []string) {
	colos, paired := s.network.Colos(), map[string]bool{}
	for a := range steering.UplinkIndex(len(s.network.Uplinks())) {
		for b := range a {
			x, y := colos[s.network.ColoOf(a)], colos[s.network.ColoOf(b)]
			if s.apart(a, b) && (x.Unlocated || y.Unlocated || x.Location.Km(y.Location) <= nearKm) {
				paired[x.Name], paired[y.Name] = true, true
			}
		}
	}

	for _, colo := range colos {
		if !paired[colo.Name] {
			names = append(names, colo.Name)
		}
	}
	return names
}
