package daemon

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/incidents/notification"
	"leeward/internal/util"
)

// The promises of a world with a web tier. Near each colo live visitors, who keep an answer for its TTL, and load a
// page every second. These promises know no twins, so a fault must be complete, and look the same to all other colos.

const (
	visitorsOfColo = 10
	looksInSecond  = int(time.Second / lookStep)

	blip       = 4 * time.Second  // a first failure up to this length needs no ramp
	afterBlip  = 15 * time.Second // until all clients are back
	afterCrowd = 5 * time.Minute  // clients return to a colo in steps, and each step takes a TTL

	deploy = 15 * time.Second // a failure up to this length must page nobody
	reboot = 40 * time.Second // the same for a name server
	toPage = 45 * time.Second

	toSettle  = time.Minute      // after an event, nodes may probe more often for this long
	pagesSpan = 10 * time.Second // in which the pages of a server are counted
)

// audience judges a world with a web tier.
type audience struct {
	*referee
	toLeave   time.Duration // the promised time for a fault
	residents []*resident
	fronts    map[string]*front  // by node
	outages   map[string]*outage // by colo or web server
	crowdedAt map[string]time.Duration
	pagesAt   map[string]int // by web server: the pages that it had served at the last count
	eventAt   time.Duration  // the last look with a fault, or without a node

	slowed, turnedAway int // visits that a crowd has made slow, or made fail
}

// resident is a visitor who lives near a colo.
type resident struct {
	index   int // among all
	home    string
	number  int // in its colo
	cached  reply
	expires time.Duration
	lookups int

	moves, needless int
}

// reply is an answer for www.
type reply struct {
	servers []string // sorted
	ttl     time.Duration
}

// colo returns where a reply leads, or "".
func (r reply) colo() string {
	if len(r.servers) == 0 {
		return ""
	}
	return hostOf(r.servers[0])
}

// front is a node as the visitors see it.
type front struct {
	since   time.Duration // it has answered clients since then
	asking  chan map[*resident]reply
	askedAt time.Duration
	gave    map[*resident]reply // the last replies
	noted   map[string]string   // by home: what the timeline says
}

// outage is the failures of a colo or a web server, as far as the check can find them.
type outage struct {
	setbacks
	began time.Duration // the last one
}

func (o *outage) note(fails bool, now time.Duration) {
	if !fails {
		return
	}
	if !o.lasts(now - lookStep) {
		o.began = now
	}
	o.add(dead, now)
}

func (o *outage) lasts(now time.Duration) bool { return o.falls > 0 && o.last >= now }

// exceeds reports whether an outage has lasted for longer than a limit, and goes on.
func (o *outage) exceeds(limit, now time.Duration) bool { return o.lasts(now) && now-o.began > limit }

// explains reports whether clients may be away for an outage.
func (o *outage) explains(now time.Duration) bool {
	if o.falls == 1 && o.last-o.began < blip {
		return now-o.last <= afterBlip
	}
	return o.lingers(now)
}

func newAudience(r *referee) *audience {
	a := &audience{
		referee:   r,
		toLeave:   r.timeToLeave(),
		fronts:    map[string]*front{},
		outages:   map[string]*outage{},
		crowdedAt: map[string]time.Duration{},
		pagesAt:   map[string]int{},
		eventAt:   longAgo,
	}
	for _, colo := range letters(r.servers) {
		a.fronts[colo] = &front{gave: map[*resident]reply{}, noted: map[string]string{}}
		a.crowdedAt[colo] = longAgo
		for _, name := range append(r.served(colo), colo) {
			a.outages[name] = &outage{}
		}
		for number := range visitorsOfColo {
			a.residents = append(a.residents, &resident{index: len(a.residents), home: colo, number: number})
		}
	}
	return a
}

// look lets a part of the visitors ask each node and load a page, so that each does so once a second.
func (a *audience) look() {
	a.noteOutages()

	turn := int((a.now()+warmUp)/lookStep) % looksInSecond
	due := util.Filter(a.residents, func(v *resident) bool { return v.index%looksInSecond == turn })
	for _, host := range letters(a.setup.nodes) {
		a.ask(host, due)
	}
	if a.now() < 0 {
		return
	}

	for _, v := range due {
		a.browse(v)
	}
	a.checkCrowds()
	a.checkPager()
	if a.now()%pagesSpan == 0 {
		a.checkProbes()
	}
}

// isOver reports whether the pager has had its time, and all nodes give each visitor all servers of its colo again.
func (a *audience) isOver() bool {
	for _, s := range a.fronts {
		for v, got := range s.gave {
			if !slices.Equal(got.servers, slices.Sorted(slices.Values(a.served(v.home)))) {
				return false
			}
		}
	}
	return a.now()-a.endsFrom > toPage
}

// failsCheck reports whether a web server fails in a way that its check can find.
func (a *audience) failsCheck(name string) bool {
	found := a.truth.probe(internet, webAddr(name))
	return found.way == dead || found.page == dead && (a.check != "tcp" || found.cause == "refuse")
}

// isOut reports whether clients must leave a colo. Its health page speaks for it, and so do all its servers together.
// A hidden server can work for all that nodes know, but it needs the health page to show that clients reach it.
func (a *audience) isOut(colo string) bool {
	hasPage := slices.Contains(a.probe, healthPage(colo))
	if hasPage && a.failsCheck(healthPage(colo)) {
		return true
	}
	return !slices.ContainsFunc(a.served(colo), func(name string) bool {
		return a.isHidden(name) && hasPage || !a.isHidden(name) && !a.failsCheck(name)
	})
}

func (a *audience) noteOutages() {
	for _, colo := range letters(a.servers) {
		out := a.isOut(colo)
		a.outages[colo].note(out, a.now())
		for _, name := range a.served(colo) {
			a.outages[name].note(out || !a.isHidden(name) && a.failsCheck(name), a.now())
		}
		if a.now() >= 0 && (len(a.truth.faults) > 0 || !a.nodes[colo].serves()) {
			a.eventAt = a.now()
		}
	}
}

// timeToLeave returns the promised time for a fault. A probe and the gossip about it take up to four round trips.
// A written timeout says for how long nodes must wait before they call a server silent.
func (s *setup) timeToLeave() time.Duration {
	var longest time.Duration
	for _, from := range letters(s.servers) {
		for _, to := range letters(s.servers) {
			longest = max(longest, 2*s.latencyOf(flow{from: from, to: to}))
		}
	}
	return s.pace.promise(dead, false) + mustDuration(cmp.Or(s.timeout, "0s")) + 4*longest
}

func (a *audience) wasCrowded(colo string) bool { return a.now()-a.crowdedAt[colo] <= afterCrowd }

// lookUp returns what a node answers a visitor.
func (a *audience) lookUp(d *Daemon, v *resident) (got reply) {
	for _, rr := range answerTo(d, queries[1][0], visitorAddr(v.home, v.number)) {
		if record, ok := rr.(*dns.A); ok {
			got.servers = append(got.servers, a.nameAt(netip.AddrFrom4([4]byte(record.A.To4()))))
			got.ttl = time.Duration(record.Hdr.Ttl) * time.Second
		}
	}
	slices.Sort(got.servers)
	return got
}

// ask checks the answers of a node. If it makes the visitors wait, a later look does.
func (a *audience) ask(host string, due []*resident) {
	s, d := a.fronts[host], a.nodes[host].daemon
	if !a.nodes[host].serves() || !a.truth.answers(host) {
		s.since, s.asking = a.now(), nil
		clear(s.gave)
		return
	}

	if s.asking == nil {
		asking := make(chan map[*resident]reply, 1)
		s.asking, s.askedAt = asking, a.now()
		a.pending.Go(func() {
			replies := map[*resident]reply{}
			for _, v := range due {
				replies[v] = a.lookUp(d, v)
			}
			asking <- replies
		})
		synctest.Wait()
	}

	select {
	case replies := <-s.asking:
		s.asking = nil
		a.checkNode(host, replies)
	default:
		if a.now()-s.askedAt > 2*time.Second+lookStep {
			a.fail("working answers", "node %s does not answer", host)
		}
	}
}

// checkNode checks new replies. A node that was stopped or cut off has the promised time to catch up.
func (a *audience) checkNode(host string, replies map[*resident]reply) {
	s := a.fronts[host]
	judged := a.now() >= 0 && a.now()-s.since > afterFault
	for _, v := range a.residents {
		got, ok := replies[v]
		if !ok {
			continue
		}

		before := s.gave[v]
		s.gave[v] = got
		if judged {
			a.checkReply(host, got)
			a.checkHome(host, v, before)
		}
	}

	if a.now() >= 0 && a.now()%time.Second == 0 {
		for _, home := range letters(a.servers) {
			a.noteReplies(host, home)
		}
	}
	if judged && a.now()%statusStep == 0 {
		a.checkReports(host)
		a.checkShedding(host)
	}
}

func (a *audience) residentsOf(home string) []*resident {
	return a.residents[strings.Index(a.servers, home)*visitorsOfColo:][:visitorsOfColo]
}

// noteReplies puts into the timeline what a node gives the visitors of a colo, if that has changed.
func (a *audience) noteReplies(host, home string) {
	s, counts := a.fronts[host], map[string]int{}
	for _, v := range a.residentsOf(home) {
		counts[strings.Join(s.gave[v].servers, "+")]++
	}

	usual := fmt.Sprint(map[string]int{strings.Join(a.served(home), "+"): visitorsOfColo})
	if text := fmt.Sprint(counts); text != cmp.Or(s.noted[home], usual) && counts[""] == 0 {
		s.noted[home] = text
		a.note("%s gives the visitors of %s %s", host, home, strings.TrimPrefix(text, "map"))
	}
}

// checkReply checks that a reply has no server that fails while another colo works, and lacks none without a reason.
func (a *audience) checkReply(host string, got reply) {
	if got.colo() == "" {
		a.fail("working answers", "node %s gives no address", host)
		return
	}

	hasWorked := func(colo string) bool { return !a.outages[colo].lasts(a.now() - afterPartial) }
	for _, name := range got.servers {
		if a.outages[name].exceeds(a.toLeave, a.now()) && slices.ContainsFunc(letters(a.servers), hasWorked) {
			a.fail("working answers", "node %s gives %s", host, name)
		}
	}

	for _, name := range a.served(got.colo()) {
		if !slices.Contains(got.servers, name) && !a.outages[name].explains(a.now()) && !a.wasCrowded(got.colo()) {
			a.fail("whole answers", "node %s gives %s, and not %s", host, got.servers, name)
		}
	}
}

// checkHome checks that a visitor is away from its colo only while that has been out or crowded.
func (a *audience) checkHome(host string, v *resident, before reply) {
	colo := a.fronts[host].gave[v].colo()
	if colo == v.home || a.outages[v.home].explains(a.now()) || a.wasCrowded(v.home) {
		return
	}

	if before.colo() != v.home {
		a.fail("clients return", "node %s gives a visitor of %s colo %s", host, v.home, colo)
		return
	}
	a.fail("no needless move", "node %s moves a visitor of %s to colo %s", host, v.home, colo)
	v.needless++
	a.Needless = max(a.Needless, v.needless)
}

// checkShedding checks that slowness alone does not send all visitors of a colo to one other colo.
func (a *audience) checkShedding(host string) {
	for _, home := range util.Filter(letters(a.servers), a.wasCrowded) {
		colos := util.Unique(util.Map(a.residentsOf(home), func(v *resident) string {
			return a.fronts[host].gave[v].colo()
		}))
		if len(colos) == 1 && colos[0] != home && !a.outages[home].explains(a.now()) {
			a.fail("no toppling", "node %s sends all visitors of the slow colo %s to %s", host, home, colos[0])
		}
	}
}

// checkReports checks that status does not say OK while a server has failed for long.
func (a *audience) checkReports(host string) {
	for _, colo := range letters(a.servers) {
		for _, name := range a.served(colo) {
			if a.outages[name].exceeds(afterPartial, a.now()) && !api.Wrong(a.nodes[host].status().Findings) {
				a.fail("true status", "node %s says OK, and %s fails", host, name)
			}
		}
	}
}

// refresh gives a visitor the reply of one of the nodes, which it asks in turn.
func (a *audience) refresh(v *resident) {
	replies := util.Map(letters(a.setup.nodes), func(host string) reply { return a.fronts[host].gave[v] })
	replies = util.Filter(replies, func(r reply) bool { return r.colo() != "" })
	if len(replies) == 0 {
		return
	}

	got := replies[(v.index+v.lookups)%len(replies)]
	if v.lookups == 0 { // the first answers expire one after the other
		got.ttl = got.ttl * time.Duration(v.number+1) / visitorsOfColo
	} else if got.colo() != v.cached.colo() {
		v.moves++
		a.Moves = max(a.Moves, v.moves)
	}
	v.cached, v.expires = got, a.now()+got.ttl
	v.lookups++
}

// browse lets a visitor load a page. Like a browser, it tries another address only if the first refuses.
func (a *audience) browse(v *resident) {
	if a.now() >= v.expires {
		a.refresh(v)
	}

	found, servers := finding{way: dead}, v.cached.servers
	for i := range servers {
		found = a.truth.probe(internet, webAddr(servers[(v.number+i)%len(servers)]))
		if found.cause != "refuse" {
			break
		}
	}

	switch took := a.network.pageTime(v.cached.colo()); {
	case found.way == dead || found.page == dead:
		a.count(&a.Harm, lookStep)
	case took == failedPage:
		a.count(&a.Harm, lookStep)
		a.turnedAway++
	case took == slowPage:
		a.slowed++
	}
}

// mayReach reports whether outages alone can bring a visitor to a colo: all nearer ones have had one.
func (a *audience) mayReach(v *resident, colo string) bool {
	distance := func(to string) int {
		gap := a.longitude(to) - a.longitude(v.home)
		return max(gap, -gap)
	}
	return !slices.ContainsFunc(letters(a.servers), func(other string) bool {
		return distance(other) < distance(colo) && !a.outages[other].lingers(a.now())
	})
}

// checkCrowds counts the visitors of each colo. Steering must not bring it more than it can serve, unless outages do.
func (a *audience) checkCrowds() {
	well, atAll := a.limits()
	for _, colo := range letters(a.servers) {
		crowd := util.Count(a.residents, func(v *resident) bool { return v.cached.colo() == colo })
		if a.setCrowd(colo, crowd) && len(a.capacity) > 0 {
			a.note("colo %s has %d visitors", colo, crowd)
		}
		if crowd > well {
			a.crowdedAt[colo] = a.now()
		}

		if crowd > atAll && util.Count(a.residents, func(v *resident) bool { return a.mayReach(v, colo) }) <= atAll {
			a.fail("no toppling", "colo %s has %d visitors, and its pages fail", colo, crowd)
		}
	}
}

// checkProbes checks that a calm server has got at most two pages in each interval. A span cuts through one interval.
func (a *audience) checkProbes() {
	most := 2 * (int(pagesSpan/a.pace.interval) + 1)
	for _, colo := range letters(a.servers) {
		for _, name := range util.Unique(a.served(colo), a.probed(colo)) {
			before, counted := a.pagesAt[name]
			a.pagesAt[name] = a.network.requests("", name)

			began := a.now() - pagesSpan
			calm := began-a.eventAt > toSettle && !a.wasCrowded(colo)
			if got := a.pagesAt[name] - before; counted && calm && got > most {
				a.fail("light probes", "the calm server %s gets %d pages in %s", name, got, pagesSpan)
			}
		}
	}
}

// mayPage reports whether an event is long enough for a page, or repeats the trouble of its colo.
func (a *audience) mayPage(e *event) bool {
	if e.kind == "restart" || e.kind == "crash" {
		return e.lasts > reboot
	}

	repeats := slices.ContainsFunc(a.events, func(earlier *event) bool {
		hitsSame := hostOf(earlier.on) == hostOf(e.on) || earlier.kind == "upstream" || e.kind == "upstream"
		return earlier.at < e.at && hitsSame
	})
	return e.lasts > deploy || repeats
}

// checkPager checks that each fault is one page at most, that a long one is a page, and that DOWN is true.
func (a *audience) checkPager() {
	a.notesLock.Lock()
	pages := util.Filter(a.notes, func(m notification.Message) bool { return m.Event != "incident.ended" })
	a.notesLock.Unlock()

	most := util.Count(a.events, func(e *event) bool { return e.at <= a.now() && a.mayPage(e) })
	for _, at := range a.crowdedAt {
		if at != longAgo {
			most++
		}
	}

	works := func(colo string) bool { return !a.outages[colo].explains(a.now()) && !a.wasCrowded(colo) }
	for ; a.checked < len(pages); a.checked++ {
		incident := pages[a.checked].Incident
		if a.checked >= most {
			a.fail("few pages", "page %d: %s", a.checked+1, incident.Title)
		}
		isDown := incident.Effect != nil && incident.Effect.Level == api.EffectDown
		if isDown && slices.ContainsFunc(letters(a.servers), works) {
			a.fail("true notifications", "%s", incident.Effect.Text)
		}
	}

	for _, colo := range letters(a.servers) {
		for _, name := range a.served(colo) {
			if a.outages[name].exceeds(toPage, a.now()) && len(pages) == 0 {
				a.fail("a page", "%s fails, and nobody is paged", name)
			}
		}
	}
}
