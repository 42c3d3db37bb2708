//go:build linux

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/internal/util"
)

// fromInit returns a scenario on the files of "leeward init". The primary is in ams, and the standby in iad.
func fromInit() []Scenario {
	dual := func() plan.World {
		w := plan.Two()
		w.V6 = true
		return w
	}
	return []Scenario{
		{Name: "init-ipv6", Smoke: true, world: dual, bare: true, before: writeInitFiles, play: primaryHasV6,
			About: "only the primary has IPv6: when it is drained or fails, A moves and AAAA is empty"},
	}
}

// writeInitFiles creates the files of all nodes. Only the primary publishes an IPv6 address.
func writeInitFiles(l *lab.Lab) error {
	w := l.World

	// For init, a private address means NAT. So it gets public addresses, which are replaced in its files.
	var servers, replace []string
	for i, u := range w.Uplinks() {
		public := fmt.Sprintf("192.0.2.%d", 101+i)
		servers, replace = append(servers, public), append(replace, public, w.Web(u).String())
	}
	servers[0] += "," + plan.V6(w.Web(w.Host("ams"))).String()
	files, err := l.Init(servers)
	if err != nil {
		return err
	}
	for name, text := range files {
		files[name] = strings.NewReplacer(replace...).Replace(text)
	}

	const steering = "steering: {ramp: 0s, resolvers: 127.0.0.9}\n" // not the resolvers of this host
	files[lab.Configuration] += plan.ProcessKeys + steering
	return nil
}

// site is a stage on which a client keeps asking all name servers.
type site struct {
	*failover
	questions []lab.Question
}

func primaryHasV6(st *stage) error {
	ctx, stop := context.WithCancel(st.ctx)
	defer stop()

	s := &site{failover: newFailover(st)}
	for _, u := range s.World.Uplinks() {
		s.questions = append(s.questions, lab.Question{Server: u}, lab.Question{Server: u, V6: true})
	}
	if err := util.InParallel(s.questions, func(q lab.Question) error { return s.Watch(ctx, q) }); err != nil {
		return err
	}

	target := "address:" + s.primary.String()
	err := steps(s.calm,
		s.moves("a drain", refusedLimit, s.commandAt("ams", "drain", target, "--reason", "new disk")),
		s.commandAt("ams", "undrain", target), s.calm,
		s.moves("status 503", silentLimit, s.Web(s.World.Host("ams")).Overload), s.keepsStandby)
	return errors.Join(append(s.lateErrors, err)...)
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

// await waits until all nodes give a server. It sets faultTime, from which keepsStandby checks the answers.
func (s *site) await(what string, limit time.Duration, server netip.Addr) error {
	began := time.Now()
	defer func() { s.faultTime = time.Now() }()

	return s.Await(s.ctx, limit, what, func() string {
		return cmp.Or(util.Map(s.questions, func(q lab.Question) string {
			spans := s.Record.Spans(q)
			if len(spans) == 0 || spans[len(spans)-1].Until.Before(began) {
				return fmt.Sprintf("the node in %s does not answer", q.Server.Colo)
			}
			return s.wrong(q, spans[len(spans)-1].Answer, server)
		})...)
	})
}

// calm waits until all is healthy, and the client gets the primary.
func (s *site) calm() error {
	unhealthy := func() string { return s.unhealthy(s.nodes) }
	if err := s.Await(s.ctx, s.patience, "all addresses to be up", unhealthy); err != nil {
		return err
	}
	if err := s.sleep(3 * time.Second); err != nil { // the first vote already makes an address up
		return err
	}
	return s.await("the primary", s.patience, s.primary)
}

// moves returns a step that causes a fault, after which all nodes must give the standby within the limit.
// A late failover fails the scenario but does not end it.
func (s *site) moves(what string, limit time.Duration, fault func() error) func() error {
	return func() error {
		began := time.Now()
		if err := fault(); err != nil {
			return err
		}

		err := s.await("the failover after "+what, cmp.Or(s.opts.Limit, limit), s.standby)
		if err == nil {
			s.note("%s: clients moved after %s", what, time.Since(began).Round(time.Millisecond))
		}
		s.lateErrors = append(s.lateErrors, err)
		return nil
	}
}

// keepsStandby waits for some time. Every answer since the last await must lead to the standby, and all nodes must
// answer at the end.
func (s *site) keepsStandby() error {
	since := s.faultTime
	if err := s.sleep(settle); err != nil {
		return err
	}

	errs := []error{s.await("further answers", settle, s.standby)}
	for _, q := range s.questions {
		for _, span := range s.Record.Spans(q) {
			if text := s.wrong(q, span.Answer, s.standby); text != "" && span.Until.After(since) {
				errs = append(errs, fmt.Errorf("from %s to %s, %s",
					span.From.Format(time.StampMilli), span.Until.Format(time.StampMilli), text))
			}
		}
	}
	return errors.Join(errs...)
}
