//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// realColos returns scenarios whose colos are far apart, have several servers, or have a capacity.
func realColos() []Scenario {
	return []Scenario{
		{Name: "distance", before: (*lab.Lab).AddDistances,
			About: "round trips between colos take up to 310 ms: nobody moves until northway drops everything",
			play: func(s *stage) error {
				if err := s.checkUnchanged(faultlessTime, nil); err != nil {
					return err
				}
				return outage(northwayDead, "upstream", "northway")(s)
			}},
		{Name: "several-servers", world: plan.Three, bare: true, files: severalServersFiles, play: severalServers,
			About: "one of three web servers stops, listed in probe or not: only its address leaves the answers"},
		{Name: "overload", world: plan.Four, bare: true, files: overloadFiles, play: playOverload,
			About: "ams is cut off, and iad gets slow under its visitors: no colo gets more than it can serve"},
	}
}

// faultlessTime is how long a scenario checks that nothing moves without a fault.
const faultlessTime = 15 * time.Second

// waitReady waits until all nodes hear each other, and see everything up.
func (s *stage) waitReady() error {
	return s.Await(s.ctx, 2*s.patience, "the nodes to start", func() string { return s.NotReady(s.ctx) })
}

// askNode returns what the node in a colo answers the clients of a subnet.
func (s *stage) askNode(colo string, subnet netip.Prefix) (plan.Answer, error) {
	return s.Ask(s.ctx, s.World.Eyeballs[0].Name, s.World.Server(s.World.Host(colo)), subnet)
}

// serversOfAms returns the addresses of three web servers. Only the first is listed in probe.
func serversOfAms(w plan.World) []netip.Addr {
	first := w.Web(w.Host("ams"))
	return []netip.Addr{first, first.Next(), first.Next().Next()}
}

func severalServersFiles(w plan.World) (map[string]string, error) {
	const ttl = 5
	zone := w.Zone(ttl, w.Steered())
	for _, addr := range serversOfAms(w)[1:] {
		zone += fmt.Sprintf("%s %d IN A %s\n", plan.Name, ttl, addr)
	}
	return map[string]string{lab.ZoneFile: zone}, nil
}

func severalServers(s *stage) error {
	ams, addrs := s.World.Host("ams"), serversOfAms(s.World)
	webs := []*lab.Web{s.Web(ams)}
	for _, addr := range addrs[1:] {
		web, err := s.AddWeb(ams, addr)
		if err != nil {
			return err
		}
		webs = append(webs, web)
	}

	// An address is watched only once it has passed its check.
	all := func() error { return s.waitServers(addrs) }
	if err := steps(s.waitReady, all, s.sleeps(faultlessTime), all); err != nil {
		return err
	}

	for _, i := range []int{2, 0} {
		began := time.Now()
		others := func() error { return s.waitServers(slices.Delete(slices.Clone(addrs), i, i+1)) }
		if err := steps(webs[i].Stop, others); err != nil {
			return err
		}

		s.noteTime(addrs[i].String()+" left the answers", began, silentLimit)
		if err := steps(s.sleeps(settle), others, webs[i].Start, all); err != nil {
			return err
		}
	}
	return errors.Join(s.lateErrors...)
}

// waitServers waits until all nodes give the clients near ams some servers. No answer may lead to another colo.
func (s *stage) waitServers(addrs []netip.Addr) error {
	want := plan.AnswerOf(slices.Clone(addrs)...)
	own := util.Map(serversOfAms(s.World), netip.Addr.String)

	var moved error
	err := s.Await(s.ctx, s.patience, "the answer "+string(want), func() string {
		return cmp.Or(util.Map(s.World.Names(), func(colo string) string {
			got, err := s.askNode(colo, s.World.ClientPrefix("ams"))
			if err != nil {
				return err.Error()
			}
			if got == want {
				return ""
			}

			if !slices.Contains(own, strings.Fields(string(got))[0]) {
				moved = fmt.Errorf("the node in %s sends the clients of ams to %s", colo, got)
			}
			return fmt.Sprintf("the node in %s answers %s", colo, got)
		})...)
	})
	return errors.Join(moved, err)
}

// Each colo has visitors of its own, and serves some more.
const (
	visitorsOfColo = 10
	servedWell     = 16
	servedAtAll    = 25

	overloadTime = time.Minute
)

// pageTime returns how long a colo with some visitors works on a page.
func pageTime(visitors int) time.Duration {
	switch {
	case visitors > servedAtAll:
		return 15 * time.Second
	case visitors > servedWell:
		return 3 * time.Second
	}
	return 0
}

// visitorPrefix returns the network of a visitor. Each has its own /16, so that nodes can move it alone.
func visitorPrefix(visitor int) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{100, byte(64 + visitor), 0, 0}), 16)
}

func overloadFiles(w plan.World) (map[string]string, error) {
	nets := w.Nets()
	for visitor := range visitorsOfColo * len(w.Colos) {
		home := w.Colos[visitor/visitorsOfColo]
		nets += fmt.Sprintf("%s @%g,%g\n", visitorPrefix(visitor), home.Lat, home.Lon)
	}
	return map[string]string{lab.Nets: nets}, nil
}

// crowd is a stage with visitors, who make the pages of their colo slow.
type crowd struct {
	*stage
	at []string // by visitor: the colo of its last answer
}

func playOverload(s *stage) error {
	c := &crowd{stage: s}
	for _, colo := range s.World.Names() {
		c.at = append(c.at, slices.Repeat([]string{colo}, visitorsOfColo)...)
	}
	if err := steps(s.waitReady, s.breaks(plan.Cut(s.World.Of("ams")...))); err != nil {
		return err
	}

	most := map[string]int{}
	for second := range int(overloadTime / time.Second) {
		if err := errors.Join(c.lookUp(second), s.sleep(time.Second)); err != nil {
			return err
		}
		for _, u := range s.World.Uplinks() {
			s.Web(u).Delay(pageTime(c.size(u.Colo)))
			most[u.Colo] = max(most[u.Colo], c.size(u.Colo))
		}
	}

	var errs []error
	for _, colo := range s.World.Names() {
		s.note("%s had up to %d visitors, and has %d", colo, most[colo], c.size(colo))
		if most[colo] > servedAtAll {
			errs = append(errs, fmt.Errorf("%s got %d visitors, and can serve %d", colo, most[colo], servedAtAll))
		}
	}
	if c.size("ams") > 0 {
		errs = append(errs, errors.New("visitors are still sent to ams"))
	}
	if !slices.ContainsFunc(s.World.Names(), func(colo string) bool { return most[colo] > servedWell }) {
		errs = append(errs, errors.New("no colo got slow, so nothing was tested"))
	}
	return errors.Join(errs...)
}

func (c *crowd) size(colo string) int {
	return util.Count(c.at, func(at string) bool { return at == colo })
}

// lookUp gives a new answer to the visitors whose TTL ends in a second of the run. They ask the nodes outside ams.
func (c *crowd) lookUp(second int) error {
	nodes := util.Filter(c.World.Names(), func(colo string) bool { return colo != "ams" })
	for visitor := range c.at {
		if (visitor+second)%c.opts.TTL != 0 {
			continue
		}

		got, err := c.askNode(nodes[visitor%len(nodes)], netip.PrefixFrom(visitorPrefix(visitor).Addr(), 24))
		if err != nil {
			return err
		}

		given := func(colo string) bool { return c.World.ContainsAny(got, plan.SetOf(c.World.Of(colo)...)) }
		colos := util.Filter(c.World.Names(), given)
		if len(colos) != 1 {
			return fmt.Errorf("a visitor gets %s, want the addresses of one colo", got)
		}
		c.at[visitor] = colos[0]
	}
	return nil
}
