//go:build linux

package scenario

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
)

// stage is the state of a running scenario: the laboratory, the faults so far, and the answers and verdicts that the faults explain.
type stage struct {
	*lab.Lab
	ctx  context.Context
	opts Options
	out  *timeline.Outcome

	limit          time.Duration                           // limit for all reachable name servers to answer correctly; for clients, the TTL is added
	patience       time.Duration                           // how long to wait for a reaction
	runBegan       time.Time                               // start of the run
	beganAt        time.Time                               // start of this stage, when there is no fault yet
	faultTime      time.Time                               // when the last fault began or, if healed is set, when it ended
	healed         bool                                    // the last fault has ended
	correctAnswers func(lab.Question) map[plan.Answer]bool // the correct answers now
	dead           plan.Set                                // uplinks that clients must leave now: down, lossy or drained
	cut            plan.Set                                // uplinks that are unreachable now, including their name servers
	everPossible   plan.PossibleStates                     // the states that uplinks may have had at any time
	everDown       plan.Set                                // uplinks that a node may have considered down at any time
	everFailing    map[string]bool                         // upstreams that failed at any time
	untrusted      map[string]bool                         // colos whose nodes may have wrong verdicts, until all is healed
	prediction     *prediction                             // for the last fault whose effects were predicted
	phases         timeline.Phases
	windows        []window // periods in which clients may fail
	lateErrors     []error  // errors about reactions that came after their limit
	onlyV6         bool     // faults affect only IPv6
	randomLoss     bool     // loss is random, so clients may fail
}

// next returns a stage in the same network that knows nothing of earlier faults.
func (s *stage) next(out *timeline.Outcome) *stage {
	return &stage{Lab: s.Lab, ctx: s.ctx, opts: s.opts, out: out, limit: s.limit, patience: s.patience, runBegan: s.runBegan, beganAt: time.Now(), correctAnswers: s.Right(nil),
		dead: plan.Set{}, cut: plan.Set{}, everPossible: plan.PossibleStates{}, everDown: plan.Set{}, everFailing: map[string]bool{}, untrusted: map[string]bool{}, healed: true}
}

// impact is a fault with its expected effects.
type impact struct {
	fault     plan.Fault
	dead      []plan.Uplink // uplinks that clients must leave
	drained   bool          // the dead uplinks are drained, but still work
	atRisk    []plan.Uplink // uplinks that nodes may see at risk
	lossy     []plan.Uplink // uplinks that clients must leave if other uplinks are better
	mayBeDown bool          // lossy uplinks may be considered down
	cut       []plan.Uplink // uplinks that are unreachable, including their name servers
	untrusted []string      // colos whose nodes see a different network; from now on, their verdicts do not count

	do, undo func() error // begin and end a fault that is not in the network, such as a drain
}

// cutOff returns the impact of a fault that makes some uplinks fail completely.
func cutOff(fault plan.Fault, uplinks []plan.Uplink) impact {
	return impact{fault: fault, dead: uplinks, cut: uplinks}
}

// apply causes a fault and records its start.
func (s *stage) apply(h impact) error {
	if h.do != nil {
		s.begin(time.Now(), h)
		return h.do()
	}

	at, err := s.Break(h.fault)
	if err != nil {
		return err
	}
	s.begin(at, h)
	return nil
}

// begin records the start of a fault, and updates the expected answers and verdicts. It ignores the verdicts of colos that are
// completely cut off.
func (s *stage) begin(at time.Time, h impact) {
	s.faultTime, s.healed = at, false
	s.phases.Begin(timeline.DuringFault, at)
	s.dead, s.cut = plan.SetOf(slices.Concat(h.dead, h.lossy)...), plan.SetOf(h.cut...)
	possible := h.possibleStates()
	s.correctAnswers = s.rightWhile(possible)
	for u, states := range possible {
		all := slices.Concat(s.everPossible[u], []plan.State{plan.Up}, states)
		slices.Sort(all)
		s.everPossible[u] = slices.Compact(all)
	}
	maps.Copy(s.everDown, plan.SetOf(h.dead...))
	if h.mayBeDown {
		maps.Copy(s.everDown, s.dead)
	}
	for _, upstream := range s.World.Upstreams {
		uplinks := s.World.Through(upstream)
		healthy := slices.ContainsFunc(uplinks, func(u plan.Uplink) bool { return !s.dead[u] })
		s.everFailing[upstream] = s.everFailing[upstream] || len(uplinks) > 1 && !healthy
	}
	if len(s.dead) > 0 {
		s.allowFailures(at)
	}
	for _, colo := range h.untrusted {
		s.untrusted[colo] = true
	}
	for _, colo := range s.World.Names() {
		if !slices.ContainsFunc(s.World.Of(colo), func(u plan.Uplink) bool { return !s.cut[u] }) {
			s.untrusted[colo] = true
		}
	}
}

// possibleStates returns the states in which nodes may see the affected uplinks. A lossy uplink may also be down.
func (h impact) possibleStates() plan.PossibleStates {
	possible := plan.PossibleStates{}
	for _, u := range h.atRisk {
		possible[u] = []plan.State{plan.Up, plan.AtRisk}
	}
	for _, u := range h.lossy {
		possible[u] = []plan.State{plan.Lossy, plan.Down}
	}
	for _, u := range h.dead {
		possible[u] = []plan.State{plan.Down}
		if h.drained {
			possible[u] = []plan.State{plan.Drained}
		}
	}
	return possible
}

// spares reports whether an address family is unaffected by all faults.
func (s *stage) spares(v6 bool) bool { return s.onlyV6 && !v6 }

// rightWhile is like Right, except for address families that no fault affects. Their answers must be those without faults.
func (s *stage) rightWhile(possible plan.PossibleStates) func(lab.Question) map[plan.Answer]bool {
	spared, hit := s.Right(nil), s.Right(possible)
	return func(q lab.Question) map[plan.Answer]bool {
		if s.spares(q.V6) {
			return spared(q)
		}
		return hit(q)
	}
}

// heal removes all faults from the network.
func (s *stage) heal() error {
	before := s.faultTime
	at, err := s.Break(nil)
	if err != nil {
		return err
	}
	s.out.At(timeline.Healed, before, at)
	s.end(at)
	return nil
}

// end records that there is no fault from now on.
func (s *stage) end(at time.Time) {
	s.faultTime, s.healed = at, true
	s.phases.Begin(timeline.AfterFault, at)
	s.forbidFailures(at)
	s.dead, s.cut, s.correctAnswers = plan.Set{}, plan.Set{}, s.Right(nil)
}

// reachable returns the questions that must have correct answers now. During a fault, it omits questions to nodes that are cut off.
func (s *stage) reachable() []lab.Question {
	return slices.DeleteFunc(s.Record.Questions(), func(q lab.Question) bool {
		return s.cut[q.Server] || s.untrusted[q.Server.Colo] && !s.healed
	})
}

// judges returns the colos whose nodes must reach the correct verdicts.
func (s *stage) judges() []string {
	return slices.DeleteFunc(s.World.Names(), func(colo string) bool { return s.untrusted[colo] && !s.healed })
}

// sleep waits, unless the run is cancelled.
func (s *stage) sleep(d time.Duration) error {
	return util.Sleep(s.ctx, d)
}

// everyNode calls do() for all nodes in parallel.
func (s *stage) everyNode(do func(*lab.Node) error) error {
	return util.InParallel(slices.Collect(maps.Values(s.Nodes)), do)
}

// waitUp waits until all nodes hear each other, and see all checked addresses up.
func (s *stage) waitUp() error {
	return s.Await(s.ctx, s.patience, "all addresses to be up", func() string {
		for host, n := range s.Nodes {
			status, err := n.Status(s.ctx)
			if err != nil {
				return err.Error()
			}
			if status.Alive() != len(s.Nodes) || !status.ServicesUp() {
				return fmt.Sprintf("the node in %s hears %d nodes, and has the verdicts %v",
					host, status.Alive(), status.Services)
			}
		}
		return ""
	})
}

// sleeps returns a step that waits.
func (s *stage) sleeps(d time.Duration) func() error { return func() error { return s.sleep(d) } }

// breaks returns a step that replaces the fault in the network. Without a fault, it repairs the network.
func (s *stage) breaks(fault plan.Fault) func() error {
	return func() error {
		_, err := s.Break(fault)
		return err
	}
}

// commandAt returns a step that runs a command of leeward on the node in a colo.
func (s *stage) commandAt(colo string, args ...string) func() error {
	return func() error {
		_, err := s.Nodes[colo].Command(args...)
		return err
	}
}

// note adds a line to the printed result.
func (s *stage) note(format string, args ...any) {
	s.out.Notes = append(s.out.Notes, fmt.Sprintf(format, args...))
}

// noteTime notes how long something took. If that is over the limit, the run fails, but continues.
func (s *stage) noteTime(what string, began time.Time, limit time.Duration) {
	took, allowed := time.Since(began).Round(time.Millisecond), cmp.Or(s.opts.Limit, limit)
	s.note("%s after %s", what, took)
	if took > allowed {
		s.lateErrors = append(s.lateErrors, fmt.Errorf("%s after %s, limit %s", what, took, allowed))
	}
}

// healNow records the end of a fault that is not in the network, such as a drain.
func (s *stage) healNow() {
	now := time.Now()
	s.out.At(timeline.Healed, s.faultTime, now)
	s.end(now)
}

// patience is how long to wait for something that must happen. It is longer than the limit, so that late reactions are measured too.
const patience = 45 * time.Second

// settle is how long a scenario checks that answers stay correct after a change.
const settle = 2 * time.Second

// loadsToMove is the number of consecutive page loads after which a client counts as moved.
const loadsToMove = 5

// waitMoved waits until all name servers and clients have reacted to the fault, and adds the times to the timeline.
func (s *stage) waitMoved() error {
	var servers, clients time.Time
	err := s.Await(s.ctx, s.patience, "all clients to leave the fault", func() (reason string) {
		if servers, reason = s.serversChanged(); reason == "" {
			clients, reason = s.clientsMoved()
		}
		return reason
	})
	if err == nil {
		s.forbidFailures(time.Now())
		s.phases.Begin(timeline.AfterMove, time.Now())
	} else {
		servers, clients = time.Time{}, time.Time{} // some have not reacted yet
	}
	if vote, ok := s.firstVote(); ok {
		s.out.At(timeline.FirstVote, s.faultTime, vote)
	}
	if first, last, ok := s.verdicts("down", "drained"); ok {
		s.out.At(timeline.FirstVerdict, s.faultTime, first)
		s.out.At(timeline.LastVerdict, s.faultTime, last)
	}
	s.addStep(timeline.LastNameserver, servers, s.limit)
	if s.randomLoss {
		s.addStep(timeline.LastClient, clients, 0) // no limit: the client's resolver may lose many packets in a row
	} else {
		s.addStep(timeline.LastClient, clients, s.limit+time.Duration(s.opts.TTL)*time.Second)
	}
	return err
}

// waitRecovered waits until answers, clients and verdicts are as before the fault, and adds the times to the timeline.
func (s *stage) waitRecovered() error {
	var servers, clients time.Time
	err := s.Await(s.ctx, 2*s.patience, "everything to be as before the fault", func() (reason string) {
		if servers, reason = s.serversChanged(); reason == "" {
			clients, reason = s.clientsMoved()
		}
		if reason == "" {
			reason = s.notUp()
		}
		return reason
	})
	if _, last, ok := s.verdicts("up"); ok {
		s.out.At(timeline.BackVerdict, s.faultTime, last)
	}
	s.addStep(timeline.BackNameserver, servers, 0)
	s.addStep(timeline.BackClient, clients, 0)
	return err
}

// healAndRecover ends a fault, and waits until everything is as before.
func (s *stage) healAndRecover(h impact) error {
	if h.undo != nil {
		s.healNow()
		return steps(h.undo, s.waitRecovered)
	}
	return steps(s.heal, s.waitRecovered)
}

// addStep adds a step to the timeline, unless its time is zero. If the step came after the limit, the run fails, but continues. If
// limit is 0, there is none.
func (s *stage) addStep(step string, at time.Time, limit time.Duration) {
	if at.IsZero() {
		return
	}
	s.out.At(step, s.faultTime, at)
	if took := at.Sub(s.faultTime); limit > 0 && took > limit {
		s.lateErrors = append(s.lateErrors, fmt.Errorf("%s: %.3f s after the fault, the limit is %s", step, took.Seconds(), limit))
	}
}

// notUp describes a node that still considers an uplink down or drained, or returns "".
func (s *stage) notUp() string {
	for _, colo := range s.World.Names() {
		for u := range s.everDown {
			if v := s.verdict(colo, u); v == "down" || v == "drained" {
				return fmt.Sprintf("the node in %s considers %s %s", colo, u, v)
			}
		}
	}
	return ""
}

// verdict returns a node's last verdict on an uplink. Nodes log only changes: without one, the verdict is up.
func (s *stage) verdict(colo string, u plan.Uplink) string {
	list := s.Record.Events(func(e lab.Event) bool { return !e.Vote && e.Colo == colo && e.Uplink == u })
	if len(list) == 0 {
		return "up"
	}
	return list[len(list)-1].To
}

// firstVote returns the time at which a node first voted that a dead uplink is down.
func (s *stage) firstVote() (time.Time, bool) {
	votes := s.Record.Events(func(e lab.Event) bool {
		return e.Vote && e.To == "down" && s.dead[e.Uplink] && !e.At.Before(s.faultTime)
	})
	if len(votes) == 0 {
		return time.Time{}, false
	}
	return slices.MinFunc(votes, func(a, b lab.Event) int { return a.At.Compare(b.At) }).At, true
}

// verdicts returns when the first and the last node had one of these verdicts on a dead uplink. Nodes that are cut off do not count.
func (s *stage) verdicts(to ...string) (first, last time.Time, ok bool) {
	about := s.dead
	if s.healed {
		about = s.everDown
	}
	judges := s.judges()
	list := s.Record.Events(func(e lab.Event) bool {
		return !e.Vote && about[e.Uplink] && slices.Contains(to, e.To) && slices.Contains(judges, e.Colo) && !e.At.Before(s.faultTime)
	})
	if len(list) == 0 {
		return first, last, false
	}
	byTime := func(a, b lab.Event) int { return a.At.Compare(b.At) }
	return slices.MinFunc(list, byTime).At, slices.MaxFunc(list, byTime).At, true
}

// serversChanged returns when the last reachable name server began to answer correctly for plan.Name, or zero if no server had to
// change. If an answer for any name is still wrong, reason describes it.
func (s *stage) serversChanged() (changed time.Time, reason string) {
	for _, q := range s.reachable() {
		spans := s.Record.Spans(q)
		if len(spans) == 0 {
			return changed, fmt.Sprintf("the name server at %s has never answered for %s", q.Server, q.Name)
		}
		now := spans[len(spans)-1]
		if !s.correctAnswers(q)[now.Answer] || now.Until.Before(s.faultTime) {
			return changed, fmt.Sprintf("%s %q, want %s", q, now.Answer, plan.Alternatives(s.correctAnswers(q)))
		}
		if q.Name == plan.Name && now.From.After(s.faultTime) && now.From.After(changed) {
			changed = now.From
		}
	}
	return changed, ""
}

// clientsMoved returns when the last client left the dead addresses, or zero if none had to move. After a fault, clients must be back
// at their nearest colo. If a client has not moved yet, reason describes its last attempt.
func (s *stage) clientsMoved() (moved time.Time, reason string) {
	for _, client := range s.Record.Clients() {
		good := func(t lab.Attempt) bool {
			return t.Fetched && (s.spares(client.V6) || !s.World.ContainsAny(t.Answer, s.dead))
		}
		if s.healed {
			want := s.World.Expect(s.Names[0], plan.Client{Location: client.Location}, nil)
			good = func(t lab.Attempt) bool { return t.Fetched && t.Answer == want }
		}
		attempts := s.Record.Attempts(client, s.faultTime)
		from := 0 // index of the first attempt after the last bad attempt
		for k, t := range attempts {
			if !t.Done || !good(t) {
				from = k + 1
			}
		}
		if len(attempts)-from < loadsToMove {
			return moved, fmt.Sprintf("a client in %s gets no page: %s", client, lastAttempt(attempts))
		}
		if from > 0 && attempts[from].Start.After(moved) {
			moved = attempts[from].Start
		}
	}
	return moved, ""
}

// lastAttempt describes the last finished attempt of a client.
func lastAttempt(attempts []lab.Attempt) string {
	for _, t := range slices.Backward(attempts) {
		if t.Done {
			return fmt.Sprintf("answer %q, %s", t.Answer, cmp.Or(t.Reason, "page fetched"))
		}
	}
	return "no attempt has finished yet"
}

// pages counts the pages that all clients loaded, phase by phase.
func (s *stage) pages() []timeline.Pages {
	var all []timeline.Pages
	for _, client := range s.Record.Clients() {
		for _, t := range s.Record.Attempts(client, s.beganAt) {
			if t.Done {
				page := timeline.Pages{Phase: s.phases.Of(t.Start, t.Start.Add(t.Took))}
				page.Add(t.Took, t.Fetched)
				all = append(all, page)
			}
		}
	}
	return timeline.SumPages(all)
}
