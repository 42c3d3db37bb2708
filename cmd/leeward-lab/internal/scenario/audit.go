//go:build linux

package scenario

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// checkUnchanged checks that all answers stay correct for some time. At the start, it calls meanwhile(), unless that is nil.
func (s *stage) checkUnchanged(d time.Duration, meanwhile func() error) error {
	from := time.Now()
	if meanwhile != nil {
		if err := meanwhile(); err != nil {
			return err
		}
	}
	if err := s.sleep(d - time.Since(from)); err != nil {
		return err
	}
	var errs []error
	for _, q := range s.reachable() {
		for _, span := range s.Record.Spans(q) {
			if span.Until.After(from) && !s.correctAnswers(q)[span.Answer] {
				errs = append(errs, fmt.Errorf("%s %q for %s, want %s",
					q, span.Answer, span.Until.Sub(span.From).Round(time.Millisecond), plan.Alternatives(s.correctAnswers(q))))
			}
		}
	}
	return errors.Join(firstErrors(errs), s.checkCutOff(from))
}

// checkCutOff checks that name servers do not answer while they should be cut off.
func (s *stage) checkCutOff(from time.Time) error {
	for _, q := range s.Record.Questions() {
		for _, span := range s.Record.Spans(q) {
			if s.cut[q.Server] && span.Until.After(from.Add(time.Second)) {
				return fmt.Errorf("the name server at %s answers, and should be cut off", q.Server)
			}
		}
	}
	return nil
}

// sawFailures checks that the fault had an effect: the observer in a colo must have voted that other colos are down.
func (s *stage) sawFailures(observer string) error {
	votes := s.Record.Events(func(e lab.Event) bool {
		return e.Vote && e.To == "down" && e.Colo == observer && e.Uplink.Colo != observer && !e.At.Before(s.faultTime)
	})
	if len(votes) == 0 {
		return fmt.Errorf("the node in %s voted no other colo down, so the fault had no effect", observer)
	}
	return nil
}

// audit searches the record of a run for things that must never happen:
//
//	an answer that is correct for no state of the network, from any node
//	an answer that the faults do not explain, from a node that is not cut off
//	a verdict "down" on an uplink that never failed, from a node that is not cut off
//	a verdict "failing" on an upstream that never failed, from a node that is not cut off
//	a client that gets no page while there is no fault
//	a node that exits by itself
//	an incident that the faults do not explain, or that nodes report differently
func (s *stage) audit() error {
	return errors.Join(errors.Join(s.lateErrors...), s.Crashed(), s.auditVerdicts(), s.auditBlame(), s.auditIncidents(), s.auditAnswers(), s.auditClients())
}

func (s *stage) auditAnswers() error {
	anything := plan.PossibleStates{}
	for _, u := range s.World.Uplinks() {
		anything[u] = []plan.State{plan.Up, plan.Down}
	}
	possible, explained := s.Right(anything), s.rightWhile(s.everPossible)
	var errs []error
	for _, q := range s.Record.Questions() {
		right := explained(q)
		if s.untrusted[q.Server.Colo] {
			right = possible(q)
		}
		for _, span := range s.Record.Spans(q) {
			if !right[span.Answer] {
				errs = append(errs, fmt.Errorf("%s: %s %q, which no fault explains", s.formatTime(span.From), q, span.Answer))
			}
		}
	}
	return firstErrors(errs)
}

func (s *stage) auditVerdicts() error {
	var errs []error
	for _, e := range s.Record.Events(func(e lab.Event) bool {
		return !e.Vote && e.To == "down" && !s.everDown[e.Uplink] && !s.untrusted[e.Colo]
	}) {
		errs = append(errs, fmt.Errorf("%s: the node in %s considered %s down, which had not failed: %s", s.formatTime(e.At), e.Colo, e.Uplink, e.Reason))
	}
	return firstErrors(errs)
}

func (s *stage) auditBlame() error {
	var errs []error
	for _, e := range s.Record.Events(func(e lab.Event) bool {
		return e.Upstream != "" && e.To == "failing" && !s.everFailing[e.Upstream] && !s.untrusted[e.Colo]
	}) {
		errs = append(errs, fmt.Errorf("%s: the node in %s considered upstream %s failing, which it was not: %s", s.formatTime(e.At), e.Colo, e.Upstream, e.Reason))
	}
	return firstErrors(errs)
}

// inFlight is how long an attempt may have been running when a fault breaks it.
const inFlight = lab.TryTime

func (s *stage) auditClients() error {
	if s.randomLoss {
		return nil
	}
	var errs []error
	for _, client := range s.Record.Clients() {
		for _, t := range s.Record.Attempts(client, s.beganAt) {
			if t.Done && !t.Fetched && (s.spares(client.V6) || !s.failuresAllowed(t.Start)) {
				errs = append(errs, fmt.Errorf("%s: a client in %s got no page, although there was no fault: %s", s.formatTime(t.Start), client, t.Reason))
			}
		}
	}
	return firstErrors(errs)
}

// firstErrors joins the first three errors of a kind. A single mistake often affects all name servers.
func firstErrors(errs []error) error {
	const shown = 3
	if more := len(errs) - shown; more > 0 {
		errs = append(errs[:shown:shown], fmt.Errorf("... and %d similar errors", more))
	}
	return errors.Join(errs...)
}

// window is a period in which clients may fail. Its end is zero until it has ended.
type window struct{ from, to time.Time }

// allowFailures allows clients to fail from now on, including attempts that have just started.
func (s *stage) allowFailures(from time.Time) {
	s.windows = append(s.windows, window{from: from.Add(-inFlight)})
}

// forbidFailures ends the period in which clients may fail.
func (s *stage) forbidFailures(from time.Time) {
	if n := len(s.windows); n > 0 && s.windows[n-1].to.IsZero() {
		s.windows[n-1].to = from
	}
}

func (s *stage) failuresAllowed(at time.Time) bool {
	return slices.ContainsFunc(s.windows, func(w window) bool { return at.After(w.from) && (w.to.IsZero() || at.Before(w.to)) })
}

// formatTime formats a time for messages.
func (s *stage) formatTime(at time.Time) string {
	return fmt.Sprintf("%.3f s after the start", at.Sub(s.runBegan).Seconds())
}

// prediction contains the answers that leeward whatif predicted before a fault.
type prediction struct {
	mu      sync.Mutex
	answers map[lab.Question]predictedAnswer
}

// predictedAnswer has the answer before a fault, and the predicted answer during the fault.
type predictedAnswer struct{ now, then plan.Answer }

// predict asks every node for its answers if the dead uplinks were down, and if they were drained, for clients near every colo. Later,
// checkPrediction compares them with the real answers.
func (s *stage) predict(h impact) error {
	s.prediction = &prediction{answers: map[lab.Question]predictedAnswer{}}
	targets := s.World.Targets(h.dead)
	return s.everyNode(func(n *lab.Node) error {
		var errs []error
		for _, near := range s.World.Names() {
			forecast, err := n.WhatIf(targets, h.drained, s.World.ClientPrefix(near))
			errs = append(errs, err, s.prediction.add(forecast, s.answers(n.Colo, near)))
		}
		return errors.Join(errs...)
	})
}

// answers returns the current answers of a colo's name server to clients near a colo.
func (s *stage) answers(colo, near string) map[lab.Question]plan.Answer {
	now := map[lab.Question]plan.Answer{}
	for _, q := range s.Record.Questions() {
		if q.Server.Colo == colo && q.Near == near {
			spans := s.Record.Spans(q)
			now[q] = spans[len(spans)-1].Answer
		}
	}
	return now
}

// add adds a node's forecast to the prediction. It checks the current answers in the forecast. Answers that the forecast does not
// mention must stay the same.
func (f *prediction) add(forecast lab.Forecast, now map[lab.Question]plan.Answer) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var errs []error
	for q, answer := range now {
		f.answers[q] = predictedAnswer{answer, answer}
		if change, ok := forecast[q.Name]; ok {
			f.answers[q] = predictedAnswer{answer, change.After}
			if change.Before != answer {
				errs = append(errs, fmt.Errorf("%s %q, but leeward whatif says %q", q, answer, change.Before))
			}
		}
	}
	return firstErrors(errs)
}

// checkPrediction compares the prediction with the current answers of all reachable name servers.
func (s *stage) checkPrediction() error {
	now := map[lab.Question]plan.Answer{}
	for _, q := range s.reachable() {
		spans := s.Record.Spans(q)
		now[q] = spans[len(spans)-1].Answer
	}
	compared, changed, err := s.prediction.compare(now)
	s.note("%d answers compared with the prediction of leeward whatif: %d had to change", compared, changed)
	return err
}

// compare returns how many answers have a prediction, and how many should have changed. The error lists wrong predictions. It also
// fails if no answer should have changed, because then nothing was tested.
func (f *prediction) compare(now map[lab.Question]plan.Answer) (compared, changed int, err error) {
	var errs []error
	for q, got := range now {
		predicted, ok := f.answers[q]
		if !ok {
			continue
		}
		compared++
		if predicted.then != predicted.now {
			changed++
		}
		if got != predicted.then {
			errs = append(errs, fmt.Errorf("%s %q, but leeward whatif predicted %q", q, got, predicted.then))
		}
	}
	if changed == 0 {
		errs = append(errs, errors.New("leeward whatif predicted no change"))
	}
	return compared, changed, firstErrors(errs)
}
