//go:build linux

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// fromInit returns scenarios on the files of "leeward init". The primary is in ams, and the standby in iad.
func fromInit() []Scenario {
	const often = 20 * time.Millisecond // so that a query arrives just as a link returns
	dual := func() plan.World {
		w := plan.Two()
		w.V6 = true
		return w
	}
	return []Scenario{
		{Name: "init-ipv6", Smoke: true, world: dual, bare: true, before: setup{}.write, play: onSite(primaryHasV6),
			About: "only the primary has IPv6: when it is drained or fails, A moves and AAAA is empty"},
		{Name: "init-partial", world: plan.Three, bare: true, before: setup{}.write, play: onSite(failsInPart),
			About:    "the primary loses 25 % of packets, or fails two of five requests: clients move within 30 s",
			patience: 2 * time.Minute},
		{Name: "init-manual", world: plan.Two, bare: true, before: setup{manual: true}.write, play: onSite(manual),
			About:    "return=manual: an unplugged standby moves nobody; clients stay off a primary that was unplugged",
			interval: often},
		{Name: "init-witness", world: plan.Two, bare: true, before: setup{witness: true}.write, play: onSite(noWitness),
			About: "the only witness is dead: status names it, and clients still leave a dead host and a closed port"},
		{Name: "init-new-url", world: plan.Two, bare: true, before: setup{copies: true}.write, play: onSite(newURL),
			About: "a firewall closes the primary's port, and only its node gets a new check URL: clients stay away"},
	}
}

// partialLimit is the limit for an address that fails in part to leave the answers.
const partialLimit = 30 * time.Second

// setup is what a scenario adds to the files of "leeward init".
type setup struct {
	manual  bool // return=manual
	witness bool // the only witness is deadWitness
	copies  bool // each node has its own zone file, and follows no other
}

// write creates the files of all nodes. In a world with IPv6, only the primary publishes such an address.
func (set setup) write(l *lab.Lab) error {
	w := l.World

	// For init, a private address means NAT. So it gets public addresses, which are replaced in its files.
	var servers, replace []string
	for i, u := range w.Uplinks() {
		public := fmt.Sprintf("192.0.2.%d", 101+i)
		servers, replace = append(servers, public), append(replace, public, w.Web(u).String())
	}
	if w.V6 {
		servers[0] += "," + plan.V6(w.Web(w.Host("ams"))).String()
	}
	files, err := l.Init(servers)
	if err != nil {
		return err
	}
	for name, text := range files {
		files[name] = strings.NewReplacer(replace...).Replace(text)
	}

	steering := "ramp: 0s, resolvers: 127.0.0.9" // not the resolvers of this host
	if set.witness {
		steering += fmt.Sprintf(", witnesses: [{address: %s}]", deadWitness(w))
	}
	if set.copies {
		files[lab.Configuration] = regexp.MustCompile(`, follow: \[.*\]`).ReplaceAllString(files[lab.Configuration], "")
	}
	files[lab.Configuration] += plan.ProcessKeys + "steering: {" + steering + "}\n"
	if set.manual {
		files[lab.ZoneFile] = strings.Replace(files[lab.ZoneFile], "; policy=", "; return=manual; policy=", 1)
	}
	return nil
}

// deadWitness returns an address that no host has.
func deadWitness(w plan.World) netip.Addr {
	witness, _ := w.Witness(w.Upstreams[0])
	return witness.Next()
}

// site is a stage on which a client keeps asking all name servers.
type site struct {
	*failover
	questions []lab.Question
}

// onSite returns a function that plays some steps once all is healthy.
func onSite(script func(*site) []func() error) func(*stage) error {
	return func(st *stage) error {
		ctx, stop := context.WithCancel(st.ctx)
		defer stop()

		s := &site{failover: newFailover(st)}
		for _, u := range s.World.Uplinks() {
			s.questions = append(s.questions, lab.Question{Server: u})
			if s.World.V6 {
				s.questions = append(s.questions, lab.Question{Server: u, V6: true})
			}
		}
		if err := util.InParallel(s.questions, func(q lab.Question) error { return s.Watch(ctx, q) }); err != nil {
			return err
		}

		err := steps(append([]func() error{s.calm}, script(s)...)...)
		return errors.Join(append(s.lateErrors, err)...)
	}
}

func primaryHasV6(s *site) []func() error {
	ams, target := s.World.Host("ams"), "address:"+s.primary.String()
	return []func() error{
		s.moves("a drain", refusedLimit, s.command("drain", target, "--reason", "new disk"), s.nodes...),
		s.command("undrain", target), s.calm,
		s.moves("status 503", silentLimit, s.Web(ams).Overload, s.nodes...),
		s.keeps(s.standby, settle, s.nodes...),
	}
}

func failsInPart(s *site) []func() error {
	ams := s.World.Host("ams")
	return []func() error{
		s.moves("25 % loss", partialLimit, s.breaks(plan.Lose(25, ams)), s.nodes...),
		s.keeps(s.standby, 2*silentLimit, s.nodes...), s.breaks(nil), s.calm,
		s.moves("status 502 for two of five", partialLimit, s.Web(ams).FailInPart, s.nodes...),
		s.keeps(s.standby, 2*silentLimit, s.nodes...),
	}
}

func manual(s *site) []func() error {
	const unplugged, recorded = 12 * time.Second, "(return=manual)"
	wait := func() error { return s.sleep(unplugged) }
	return []func() error{
		s.breaks(plan.Cut(s.World.Host("iad"))), wait, s.breaks(nil),
		s.keeps(s.primary, 2*silentLimit, s.nodes...), s.says(recorded, false, s.nodes...), s.calm,

		s.moves("an unplugged primary", silentLimit, s.breaks(plan.Cut(s.World.Host("ams"))), "iad"),
		wait, s.breaks(nil), s.says("is up again", true, s.nodes...), s.says(recorded, true, s.nodes...),
		s.keeps(s.standby, 2*silentLimit, s.nodes...),
		s.command("return", plan.Name), s.calm,
	}
}

func noWitness(s *site) []func() error {
	ams := s.World.Host("ams")
	return []func() error{
		s.says("witness "+deadWitness(s.World).String(), true, s.nodes...),
		s.moves("a dead host", silentLimit, s.breaks(plan.Cut(ams)), "iad"), s.keeps(s.standby, silentLimit, "iad"),
		s.breaks(nil), s.calm,
		s.moves("a closed port", usualLimit, s.breaks(plan.CutWeb(ams)), s.nodes...),
	}
}

func newURL(s *site) []func() error {
	edit := func() error { return s.Nodes["ams"].Edit(lab.ZoneFile, plan.Origin+"/;", plan.Origin+"/healthz;") }
	return []func() error{
		s.moves("a closed port", usualLimit, s.breaks(plan.CutWeb(s.World.Host("ams"))), s.nodes...),
		edit, s.says("/healthz", true, "ams"), s.keeps(s.standby, 2*silentLimit, s.nodes...),
	}
}

// wrong describes an answer that does not lead to a server, or returns "". The standby has no IPv6 address.
func (s *site) wrong(q lab.Question, got plan.Answer, server netip.Addr) string {
	want := plan.AnswerOf(server)
	if q.V6 && server == s.standby {
		want = plan.Empty
	}

	switch {
	case got == want:
		return ""
	case q.V6:
		return plan.V6Text(fmt.Sprintf("the node in %s answers AAAA with %s, want %s", q.Server.Colo, got, want))
	}
	return fmt.Sprintf("the node in %s answers A with %s, want %s", q.Server.Colo, got, want)
}

// await waits until the nodes on some hosts give a server. It sets faultTime, from which keeps checks the answers.
func (s *site) await(what string, limit time.Duration, server netip.Addr, hosts []string) error {
	began := time.Now()
	defer func() { s.faultTime = time.Now() }()

	return s.Await(s.ctx, limit, what, func() string {
		return cmp.Or(util.Map(s.questions, func(q lab.Question) string {
			spans := s.Record.Spans(q)
			switch {
			case !slices.Contains(hosts, q.Server.Colo):
				return ""
			case len(spans) == 0 || spans[len(spans)-1].Until.Before(began):
				return fmt.Sprintf("the node in %s does not answer", q.Server.Colo)
			}
			return s.wrong(q, spans[len(spans)-1].Answer, server)
		})...)
	})
}

// calm waits until all is healthy, and the client gets the primary.
func (s *site) calm() error {
	if err := s.Await(s.ctx, s.patience, "all addresses to be up", s.unhealthy); err != nil {
		return err
	}
	if err := s.sleep(3 * time.Second); err != nil { // the first vote already makes an address up
		return err
	}
	return s.await("the primary", s.patience, s.primary, s.nodes)
}

// moves returns a step that causes a fault, after which the nodes on some hosts must give the standby within the limit.
// Like keeps and says, it fails the scenario but does not end it.
func (s *site) moves(what string, limit time.Duration, fault func() error, hosts ...string) func() error {
	return func() error {
		began := time.Now()
		if err := fault(); err != nil {
			return err
		}

		err := s.await("the failover after "+what, cmp.Or(s.opts.Limit, limit), s.standby, hosts)
		if err == nil {
			s.note("%s: clients moved after %s", what, time.Since(began).Round(time.Millisecond))
		}
		s.lateErrors = append(s.lateErrors, err)
		return nil
	}
}

// keeps returns a step that waits for some time. Every answer since the last await must lead to a server, and the nodes
// on some hosts must answer at the end.
func (s *site) keeps(server netip.Addr, d time.Duration, hosts ...string) func() error {
	return func() error {
		since := s.faultTime
		if err := s.sleep(d); err != nil {
			return err
		}

		s.lateErrors = append(s.lateErrors, s.await("further answers", settle, server, hosts))
		for _, q := range s.questions {
			for _, span := range s.Record.Spans(q) {
				if text := s.wrong(q, span.Answer, server); text != "" && span.Until.After(since) {
					s.lateErrors = append(s.lateErrors, fmt.Errorf("from %s to %s, %s",
						span.From.Format(time.StampMilli), span.Until.Format(time.StampMilli), text))
				}
			}
		}
		return nil
	}
}

// says returns a step that waits until the status of the nodes on some hosts has a text, or does not have it.
func (s *site) says(text string, want bool, hosts ...string) func() error {
	return func() error {
		s.lateErrors = append(s.lateErrors, s.Await(s.ctx, 2*usualLimit, "the status", func() string {
			for _, host := range hosts {
				status, err := s.Nodes[host].StatusText(s.ctx)
				if err != nil {
					return err.Error()
				}
				if has := strings.Contains(status, text); has != want {
					return fmt.Sprintf("the node in %s says %q: %t, want %t", host, text, has, want)
				}
			}
			return ""
		}))
		return nil
	}
}

// command returns a step that runs a command of leeward on the primary's host.
func (s *site) command(args ...string) func() error {
	return func() error {
		_, err := s.Nodes["ams"].Command(args...)
		return err
	}
}
