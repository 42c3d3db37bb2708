//go:build linux

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// withProviders returns scenarios in which a signed zone leads to three balancers and a CDN. Each node has its own
// unbound.
func withProviders() []Scenario {
	list := []Scenario{
		{Name: "provider-503", Smoke: true, play: inCloud(overloadedProviders),
			About: "a balancer answers 503: its host leaves as fast as its address. Then all do: the CDN takes over"},
		{Name: "provider-silent", play: inCloud(silentProvider),
			About: "a balancer falls silent: its host leaves as fast as its address, and returns"},
		{Name: "provider-moves", play: inCloud(movingProvider),
			About: "a balancer gets two new addresses, of which one never responds: only the other is ever given"},
		{Name: "provider-servfail", play: inCloud(lostDNS(lab.Reaction{Rcode: dns.RcodeServerFailure})),
			About: "a provider's DNS answers SERVFAIL: the CNAME moves, and ALIAS keeps its addresses, also after a restart"},
		{Name: "provider-dns-silent", play: inCloud(lostDNS(lab.Reaction{Silent: true})),
			About: "the same when the provider's DNS is silent"},
		{Name: "provider-empty", play: inCloud(lostDNS(lab.Reaction{})),
			About: "the same when the provider's DNS gives empty answers"},
		{Name: "cdn", play: inCloud(failingCDN),
			About: "each node gets another address of a CDN, and gives its own: the host leaves only when most of them fail"},
	}
	for i := range list {
		s := &list[i]
		s.world, s.bare, s.files, s.before = plan.Three, true, providerFiles(plan.Signed), (*lab.Lab).StartProviders
	}
	return list
}

func providerFiles(zones string) func(plan.World) (map[string]string, error) {
	return func(w plan.World) (map[string]string, error) {
		return map[string]string{lab.Configuration: w.ProviderConfiguration(zones), lab.ZoneFile: w.ProviderZone()}, nil
	}
}

func overloadedProviders(c *cloud) []func() error {
	return []func() error{
		c.leavesFirst("status 503", refusedLimit, c.overload(plan.First)), c.clientGets(plan.Second),
		c.overload(plan.Second, plan.Third), c.waitFor("the fallback", c.servedBy(plan.CDN)), c.clientGets(plan.CDN),
	}
}

func silentProvider(c *cloud) []func() error {
	return []func() error{
		c.leavesFirst("silence", silentLimit, c.breaks(c.World.Silence(plan.First.Web(0), plan.First.Web(1)))),
		c.clientGets(plan.Second), c.breaks(nil), c.waitHealthy, c.clientGets(plan.First),
	}
}

// movingProvider makes the first probe of the good address slow, so that for a while no new address has a result.
func movingProvider(c *cloud) []func() error {
	p := c.Providers[plan.First]
	good, silent := p.Web(2), p.Web(3)
	move := func() error {
		p.Webs[2].Delay(300 * time.Millisecond)
		p.Webs[3].Delay(time.Hour)
		p.Replies(lab.Reaction{Addrs: []netip.Addr{good, silent}})
		return nil
	}

	want := answers{plan.Apex: plan.AnswerOf(good), plan.Shop: plan.AnswerOf(good, silent)} // the shop has no check
	return []func() error{
		move, c.waitFor("the new addresses", everywhere(want)), p.Webs[0].Stop, p.Webs[1].Stop, c.sleeps(silentLimit),
		c.alwaysGave(plan.Apex, plan.AnswerOf(p.Web(0), p.Web(1), good)), c.alwaysGave(plan.Name, hostOf(plan.First)),
	}
}

// lostDNS returns a script in which the name server of the first provider fails, while its web servers work.
func lostDNS(reply lab.Reaction) func(*cloud) []func() error {
	return func(c *cloud) []func() error {
		p, kept, node := c.Providers[plan.First], c.addressesOf(plan.First, c.nodes[0]), c.Nodes[c.nodes[0]]
		moved := c.waitFor("the CNAME to move",
			everywhere(answers{plan.Name: hostOf(plan.Second), plan.Apex: kept, plan.Shop: kept}))
		fail := func() error {
			began := time.Now()
			p.Replies(reply)
			err := moved()

			c.mu.Lock()
			defer c.mu.Unlock()
			c.note("the CNAME moved after %s", time.Since(began).Round(time.Millisecond))
			return err
		}

		return []func() error{
			fail, c.clientGets(plan.Second), c.statusSays("the last good addresses stay"),
			node.Kill, node.Start, moved, c.statusSays("the last good addresses stay"),
			func() error { p.Recover(); return nil }, c.waitHealthy, c.clientGets(plan.First),
			c.alwaysGave(plan.Apex, kept), c.alwaysGave(plan.Shop, kept),
		}
	}
}

// failingCDN first lets the address of one node fail. This node is outvoted on the host, but does not give a dead
// address.
func failingCDN(c *cloud) []func() error {
	webs, second := c.Providers[plan.CDN].Webs, c.addressesOf(plan.Second, c.nodes[0])
	oneFailed := func(node string) answers {
		if node == c.nodes[0] {
			return answers{plan.FlatEdge: second}
		}
		return answers{plan.FlatEdge: c.addressesOf(plan.CDN, node)}
	}

	return []func() error{
		webs[1].Overload, c.waitFor("one node to avoid its address", oneFailed), c.sleeps(2 * refusedLimit),
		c.alwaysGave(plan.Edge, hostOf(plan.CDN)),
		webs[2].Overload,
		c.waitFor("the host to leave", everywhere(answers{plan.Edge: hostOf(plan.Second), plan.FlatEdge: second})),
		webs[1].Restore, webs[2].Restore, c.waitHealthy,
	}
}

// cloud is a stage with providers.
type cloud struct {
	*stage
	nodes []string
	keys  []*dns.DNSKEY // of the zone

	mu   sync.Mutex
	seen map[[2]string][]string // by server and name: the addresses and targets since all was healthy
}

// answers has what a node must answer for some names.
type answers map[string]plan.Answer

// inCloud returns a function that plays some steps once all is healthy. Meanwhile no answer may be empty or bogus.
func inCloud(script func(*cloud) []func() error) func(*stage) error {
	return func(s *stage) error {
		c := &cloud{stage: s, nodes: s.World.Names(), seen: map[[2]string][]string{}}
		startValidator := func() (err error) {
			c.keys, err = s.StartValidator(s.ctx, c.nodes[0])
			return err
		}
		if err := steps(c.waitHealthy, startValidator, c.clientGets(plan.First)); err != nil {
			return err
		}

		ctx, stop := context.WithCancel(s.ctx)
		watched := make(chan error)
		go func() {
			servers := append([]string{lab.Validator}, c.nodes...)
			watched <- util.InParallel(servers, func(server string) error { return c.watch(ctx, server) })
		}()
		err := steps(script(c)...)
		stop()
		return errors.Join(append(c.lateErrors, <-watched, err)...)
	}
}

// watch asks a server for all names until the context ends. It fails if an answer is empty or does not validate.
// A node may be silent, because scenarios restart nodes.
func (c *cloud) watch(ctx context.Context, server string) error {
	count := 0
	for range util.NowAndEvery(ctx, 100*time.Millisecond) {
		for _, name := range []string{plan.Name, plan.Apex, plan.Shop, plan.Edge, plan.FlatEdge} {
			m, err := c.Query(ctx, server, name, typeOf(name))
			switch {
			case err != nil && (server != lab.Validator || ctx.Err() != nil):
				continue
			case err != nil:
				return fmt.Errorf("%s does not answer for %s: %w", server, name, err)
			case m.Rcode != dns.RcodeSuccess || len(m.Answer) == 0:
				return fmt.Errorf("%s answered %s for %s", server, lab.Target(m), name)
			case server == lab.Validator && !m.AuthenticatedData:
				return fmt.Errorf("%s answered without AD for %s", server, name)
			case rrsetsOf(m.Answer).verify(c.keys, true, time.Now()) != nil: // a resolver would ask another node
				return fmt.Errorf("%s answered without a valid signature for %s", server, name)
			}

			count++
			c.mu.Lock()
			key := [2]string{server, name}
			c.seen[key] = util.AppendNew(c.seen[key], strings.Fields(string(lab.Target(m)))...)
			c.mu.Unlock()
		}
	}

	if count == 0 {
		return fmt.Errorf("%s never answered", server)
	}
	if server == lab.Validator {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.note("a client got %d answers, all with data and AD", count)
	}
	return nil
}

// typeOf returns the type to ask for, so that a resolver does not follow a CNAME into an unsigned zone.
func typeOf(name string) uint16 {
	if name == plan.Name || name == plan.Edge {
		return dns.TypeCNAME
	}
	return dns.TypeA
}

// alwaysGave returns a step that checks that the watchers have seen no other addresses or targets for a name.
func (c *cloud) alwaysGave(name string, allowed plan.Answer) func() error {
	return func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for key, list := range c.seen {
			other := util.Filter(list, func(a string) bool {
				return !slices.Contains(strings.Fields(string(allowed)), a)
			})
			if key[1] == name && len(other) > 0 {
				return fmt.Errorf("%s answered %q for %s, want only %q", key[0], other, name, allowed)
			}
		}
		return nil
	}
}

// differs describes an answer of a server to a query for type A that is not the wanted one, or returns "".
func (c *cloud) differs(server string, want answers) string {
	for name, answer := range want {
		m, err := c.Query(c.ctx, server, name, dns.TypeA)
		if err != nil {
			return fmt.Sprintf("%s: %v", server, err)
		}
		if got := lab.Target(m); got != answer {
			return fmt.Sprintf("%s answers %q for %s, want %q", server, got, name, answer)
		}
	}
	return ""
}

// waitFor returns a step that waits until all nodes give some answers at the same time.
func (c *cloud) waitFor(what string, want func(node string) answers) func() error {
	return func() error {
		return c.Await(c.ctx, c.patience, what, func() string {
			return cmp.Or(util.Map(c.nodes, func(node string) string { return c.differs(node, want(node)) })...)
		})
	}
}

func everywhere(want answers) func(string) answers { return func(string) answers { return want } }

func hostOf(p plan.Provider) plan.Answer { return plan.Answer(p.Host()) }

// addressesOf returns the usual addresses of a provider for the node on a host.
func (c *cloud) addressesOf(p plan.Provider, node string) plan.Answer {
	return plan.AnswerOf(p.Usual(c.World.Web(c.World.Host(node)))...)
}

// servedBy returns the answers of a node while a provider has the clients of www and the apex.
func (c *cloud) servedBy(p plan.Provider) func(node string) answers {
	return func(node string) answers { return answers{plan.Name: hostOf(p), plan.Apex: c.addressesOf(p, node)} }
}

func (c *cloud) waitHealthy() error {
	return steps(c.waitUp, c.waitFor("the usual answers", func(node string) answers {
		first := c.addressesOf(plan.First, node)
		return answers{plan.Name: hostOf(plan.First), plan.Apex: first, plan.Shop: first,
			plan.Edge: hostOf(plan.CDN), plan.FlatEdge: c.addressesOf(plan.CDN, node)}
	}))
}

// clientGets returns a step that waits until the validator follows the CNAME to a provider.
func (c *cloud) clientGets(p plan.Provider) func() error {
	want := answers{plan.Name: plan.AnswerOf(p.Usual(netip.Addr{})...)}
	return func() error {
		return c.Await(c.ctx, c.patience, "a client to reach "+p.Host(), func() string {
			return c.differs(lab.Validator, want)
		})
	}
}

// leavesFirst returns a step that causes a fault of the first provider. Its host must leave the answers of all nodes
// within the limit that holds for its address.
func (c *cloud) leavesFirst(what string, limit time.Duration, fault func() error) func() error {
	want := answers{plan.ByAddress: plan.AnswerOf(plan.Second.Web(0)), plan.Name: hostOf(plan.Second),
		plan.Apex: c.addressesOf(plan.Second, c.nodes[0])}

	return func() error {
		began := time.Now()
		if err := fault(); err != nil {
			return err
		}

		kinds := map[string]string{plan.ByAddress: "an address", plan.Name: "a CNAME", plan.Apex: "an ALIAS"}
		return util.InParallel([]string{plan.ByAddress, plan.Name, plan.Apex}, func(name string) error {
			if err := c.waitFor("the failover after "+what, everywhere(answers{name: want[name]}))(); err != nil {
				return err
			}

			c.mu.Lock()
			defer c.mu.Unlock()
			c.noteTime(what+": "+kinds[name]+" moved", began, limit)
			return nil
		})
	}
}

// overload returns a step that makes all web servers of some providers answer 503.
func (c *cloud) overload(providers ...plan.Provider) func() error {
	return func() (err error) {
		for _, p := range providers {
			err = errors.Join(err, errors.Join(util.Map(c.Providers[p].Webs, (*lab.Web).Overload)...))
		}
		return err
	}
}

// statusSays returns a step that waits until the status of all nodes has a text.
func (c *cloud) statusSays(text string) func() error {
	return func() error {
		return c.Await(c.ctx, c.patience, "the status", func() string {
			for _, node := range c.nodes {
				if status, _ := c.Nodes[node].StatusText(c.ctx); !strings.Contains(status, text) {
					return fmt.Sprintf("the node in %s does not say %q", node, text)
				}
			}
			return ""
		})
	}
}

// flatTransfers returns scenarios in which other servers get the addresses of an ALIAS by transfer.
func flatTransfers() []Scenario {
	return []Scenario{
		{Name: "alias-transfer", Alone: true, world: plan.Two, bare: true, before: (*lab.Lab).StartProviders,
			files: providerFiles(plan.Transferred), play: func(s *stage) error { return flatTransfer(s, false) },
			About: "a balancer keeps changing its address: BIND and Knot follow, with at most one new serial a minute from a node"},
		{Name: "alias-transfer-signed", Alone: true, world: plan.Two, bare: true, before: (*lab.Lab).StartProviders,
			files: providerFiles(plan.Transferred + plan.Signed), play: func(s *stage) error {
				return flatTransfer(s, true)
			},
			About: "the same for a signed zone, which ldns-verify-zone must accept"},
	}
}

func flatTransfer(s *stage, signed bool) error {
	c := &cloud{stage: s, nodes: s.World.Names()}
	verify := func() error {
		if !signed {
			return nil
		}
		return util.InParallel(plan.Secondaries(), func(at plan.Secondary) error { return c.verifyZone(at.Name) })
	}

	usual := c.addressesOf(plan.First, c.nodes[0])
	have := func() error {
		return c.Await(c.ctx, time.Minute+c.patience, "the first transfers", func() string {
			return c.secondariesDiffer(usual)
		})
	}
	return steps(c.waitHealthy, c.StartSecondaries, have, verify, c.followMoves, verify)
}

// secondariesDiffer describes a secondary that lacks these addresses, or the CNAME as written, or returns "".
func (c *cloud) secondariesDiffer(addrs plan.Answer) string {
	for _, at := range plan.Secondaries() {
		if text := c.differs(at.Name, answers{plan.Apex: addrs, plan.Shop: addrs, plan.Name: hostOf(plan.First)}); text != "" {
			return text
		}
	}
	return ""
}

// followMoves changes the address of the first provider for more than a minute, and waits until the secondaries have
// the last one. Meanwhile it watches the serials of the nodes.
func (c *cloud) followMoves() error {
	const moving, slack = 70 * time.Second, 2 * time.Second // the slack is for noticing a serial late
	p, began := c.Providers[plan.First], time.Now()
	serials, rose := map[string]uint32{}, map[string]time.Time{}

	for now := range util.NowAndEvery(c.ctx, 250*time.Millisecond) {
		since, web := now.Sub(began), plan.ProviderWebs-1
		if since < moving {
			web = int(since/(7*time.Second)) % web
		}
		p.Replies(lab.Reaction{Addrs: []netip.Addr{p.Web(web)}})

		for _, node := range c.nodes {
			m, err := c.Query(c.ctx, node, plan.Apex, dns.TypeSOA)
			if err != nil || len(m.Answer) == 0 {
				return errors.Join(fmt.Errorf("the node in %s gives no SOA", node), err)
			}
			serial, before := m.Answer[0].(*dns.SOA).Serial, serials[node]
			if serials[node] = serial; before == 0 || serial == before {
				continue
			}
			if pause := now.Sub(rose[node]); serial < before || pause < time.Minute-slack {
				return fmt.Errorf("the serial in %s went from %d to %d, %s after its last change",
					node, before, serial, pause)
			}
			rose[node] = now
			c.note("after %s, the node in %s has serial %d", since.Round(time.Second), node, serial)
		}

		if since < moving {
			continue
		}
		other := c.secondariesDiffer(plan.AnswerOf(p.Web(web)))
		if other == "" {
			c.note("the secondaries had the last address after %s", (since - moving).Round(time.Second))
			return nil
		}
		if since > moving+time.Minute+c.patience {
			return fmt.Errorf("%s after the last change, %s", (since - moving).Round(time.Second), other)
		}
	}
	return c.ctx.Err()
}

// verifyZone checks that ldns-verify-zone accepts the zone of a secondary, but not with other addresses.
func (c *cloud) verifyZone(secondary string) error {
	records, err := c.Transfer(c.ctx, secondary)
	if err != nil {
		return err
	}
	zone := strings.Join(records[:len(records)-1], "\n") + "\n" // a transfer ends with the SOA again
	verify := func(text string) ([]byte, error) {
		cmd := exec.CommandContext(c.ctx, "ldns-verify-zone")
		cmd.Stdin = strings.NewReader(text)
		return cmd.CombinedOutput()
	}

	if out, err := verify(zone); err != nil {
		return fmt.Errorf("ldns-verify-zone (of ldnsutils), for the zone of %s: %w: %s", secondary, err, out)
	}
	network := strings.TrimSuffix(c.World.Eyeballs[0].Host(0).String(), "0")
	if _, err := verify(strings.ReplaceAll(zone, network, "192.0.2.")); err == nil {
		return errors.New("ldns-verify-zone accepts forged addresses")
	}
	return nil
}
