//go:build linux

package scenario

import (
	"errors"
	"slices"
	"time"

	"leeward/cmd/leeward-lab/internal/plan"
)

// All returns the scenarios in the order in which they run.
func All() []Scenario {
	return slices.Concat(outages(), partialFaults(), loss(), recovery(), blindness(), nodes(), files(), smallNetworks(),
		withoutColos(), fromInit(), withProviders(), flatTransfers(), manyNames(), floods(), updateScenarios(),
		customers(), inKernel(), withBrowsers(), endurance())
}

// Of returns the scenarios with these names. The names "all" and "smoke" mean several scenarios. If a name is unknown, Of returns it as
// the second result.
func Of(names []string) (list []Scenario, unknown string) {
	for _, name := range names {
		n := len(list)
		for _, s := range All() {
			if s.Name == name || name == "all" && !s.Alone || name == "smoke" && s.Smoke {
				list = append(list, s)
			}
		}
		if len(list) == n {
			return nil, name
		}
	}
	return list, ""
}

// outages returns the faults that make uplinks fail completely.
func outages() []Scenario {
	return []Scenario{
		{Name: "upstream", Smoke: true,
			About: "northway drops everything: lhr and iad lose their only uplink, ams keeps eastlink",
			play:  outageWithIncident(northwayDead, "upstream", "northway")},
		{Name: "upstream-reject",
			About: "northway rejects everything, with resets and ICMP errors",
			play: outageWithIncident(func(w plan.World) impact { return cutOff(plan.Reject("northway"), w.Through("northway")) },
				"upstream", "northway")},
		{Name: "upstream-unroute",
			About: "northway answers everything with \"network unreachable\"",
			play: outageWithIncident(func(w plan.World) impact { return cutOff(plan.Unroute("northway"), w.Through("northway")) },
				"upstream", "northway")},
		{Name: "two-upstreams",
			About: "northway and eastlink drop everything: only transpac is left",
			play: outage(func(w plan.World) impact {
				return cutOff(plan.Blackhole("northway", "eastlink"), w.Through("northway", "eastlink"))
			})},
		{Name: "uplink",
			About: "iad loses its only uplink",
			play:  outageWithIncident(iadCut, "colo", "iad")},
		{Name: "uplink-of-two",
			About: "ams loses northway, its first way out for probes and gossip, and keeps eastlink",
			play: outage(func(w plan.World) impact {
				uplink := plan.Uplink{Colo: "ams", Upstream: "northway"}
				return cutOff(plan.Cut(uplink), []plan.Uplink{uplink})
			})},
		{Name: "ipv6", world: plan.Dual,
			About: "northway drops IPv6 only: AAAA answers leave it, A answers and IPv4 clients stay",
			play: func(s *stage) error {
				s.onlyV6 = true
				northway := s.World.Through("northway")
				return s.leaveAndReturn(impact{fault: plan.DropV6("northway"), dead: northway}, settle)
			}},
		{Name: "one-after-the-other",
			About: "lhr is cut off, and 10 s later iad: northway is not blamed, because ams is healthy behind it",
			play:  oneAfterTheOther},
		{Name: "oneway-in",
			About: "packets to iad are lost, packets from iad arrive",
			play:  outage(func(w plan.World) impact { return cutOff(plan.CutInto(w.Of("iad")...), w.Of("iad")) })},
		{Name: "oneway-out",
			About: "packets from iad are lost, packets to iad arrive",
			play:  outage(func(w plan.World) impact { return cutOff(plan.CutOutOf(w.Of("iad")...), w.Of("iad")) })},
	}
}

// oneAfterTheOther cuts off two colos behind one upstream, 10 s apart, while a third colo behind the same upstream stays healthy.
func oneAfterTheOther(s *stage) error {
	lhr, both := s.World.Of("lhr"), s.World.Of("lhr", "iad")
	if err := s.apply(cutOff(plan.Cut(lhr...), lhr)); err != nil {
		return err
	}
	if err := s.sleep(10 * time.Second); err != nil {
		return err
	}
	return s.leaveAndReturn(cutOff(plan.Cut(both...), both), 10*time.Second)
}

func northwayDead(w plan.World) impact {
	return cutOff(plan.Blackhole("northway"), w.Through("northway"))
}

func iadCut(w plan.World) impact { return cutOff(plan.Cut(w.Of("iad")...), w.Of("iad")) }

// smallNetworks returns outages in networks with few colos.
func smallNetworks() []Scenario {
	return []Scenario{
		{Name: "two-colos", About: "in a network of two colos, one is cut off", world: plan.Two, play: outage(iadCut)},
		{Name: "three-colos", About: "in a network of three colos, one is cut off", world: plan.Three, play: outage(iadCut)},
	}
}

// leave waits until all clients have left the dead uplinks. Then it checks that they stay away, and that the prediction was correct.
func (s *stage) leave() error {
	if err := s.waitMoved(); err != nil {
		return err
	}
	return errors.Join(s.checkUnchanged(settle, nil), s.checkPrediction())
}

// outage returns a function that plays a fault. All clients must leave the dead uplinks, stay away during the fault, and return
// after it.
func outage(of func(plan.World) impact) func(*stage) error { return outageWithIncident(of, "", "") }

// outageWithIncident plays a fault like outage. It also checks the incident that the nodes report.
func outageWithIncident(of func(plan.World) impact, kind, name string) func(*stage) error {
	return func(s *stage) error {
		if err := s.predictAndApply(of(s.World)); err != nil {
			return err
		}
		if err := s.leave(); err != nil {
			return err
		}
		if kind != "" {
			if err := s.incidentOpened(kind, name, true); err != nil {
				return err
			}
		}
		if err := s.heal(); err != nil {
			return err
		}
		if err := s.waitRecovered(); err != nil || kind == "" {
			return err
		}
		return s.incidentEnded(kind, name)
	}
}
