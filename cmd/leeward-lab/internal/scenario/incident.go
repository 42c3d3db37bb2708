//go:build linux

package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
	"leeward/cmd/leeward-lab/internal/timeline"
	"leeward/internal/util"
)

// tellLimit limits how long nodes may take to report an incident, unless they are cut off. firstProbe is the maximum time between the
// fault and the first failure in the incident. Probes are sent every second.
const (
	tellLimit  = 5 * time.Second
	firstProbe = 2 * time.Second
)

// overTTL is how long a client may use an answer after its TTL. The resolver unbound counts whole seconds, so it may keep the answer
// one second longer. The client tries again a tenth of a second later.
const overTTL = 1100 * time.Millisecond

// incidentOpened waits until the nodes report the incident that the fault must cause. Nodes that are cut off need not. It checks colos
// and times, and adds the times of the reports to the timeline.
func (s *stage) incidentOpened(kind, name string, probed bool) error {
	var found []lab.Incident
	err := s.Await(s.ctx, patience, "all nodes to report the incident", func() (reason string) {
		found, reason = s.commonIncidents(s.judges(), func(i lab.Incident) bool { return i.Cause.Kind == kind && i.Cause.Name == name && i.State == "open" })
		if reason == "" && (found[0].Share == nil || probed && found[0].Moved == "") {
			reason = "the incident does not say yet how many clients moved"
		}
		return reason
	})
	if err != nil {
		return err
	}
	i := found[0]
	s.note("incident %s: %s; detected after %s, agreed after %s, old answers valid for %s, %.1f %% of IPv4 addresses", i.ID, i.Title, cmp.Or(i.Detected, "?"), cmp.Or(i.Agreed, "?"),
		cmp.Or(i.Moved, "?"), 100**i.Share)
	first, last := s.reportTimes(kind, name)
	s.addStep(timeline.FirstIncident, first, tellLimit)
	s.addStep(timeline.LastIncident, last, tellLimit)
	var errs []error
	if colos := s.deadColos(); !slices.Equal(colos, i.Colos) {
		errs = append(errs, fmt.Errorf("the incident names the colos %s, want %s", strings.Join(i.Colos, " "), strings.Join(colos, " ")))
	}
	if after := i.Start.Sub(s.faultTime); after < -time.Second || after > tellLimit {
		errs = append(errs, fmt.Errorf("the incident starts %s after the fault", after.Round(time.Millisecond)))
	}
	if probed && (i.First == nil || i.First.Sub(s.faultTime).Abs() > firstProbe) {
		errs = append(errs, fmt.Errorf("the incident has its first failure at %v, but the fault was at %v", i.First, s.faultTime.UTC()))
	}
	return errors.Join(append(errs, s.checkClientTimes(i))...)
}

// checkClientTimes returns an error if a client used its old answer for longer than the incident says.
func (s *stage) checkClientTimes(i lab.Incident) error {
	moved, err := time.ParseDuration(i.Moved)
	if err != nil || i.First == nil {
		return nil
	}
	for _, step := range s.out.Steps {
		if last := time.Duration(step.Seconds * float64(time.Second)); step.Name == timeline.LastClient && last > i.First.Sub(s.faultTime)+moved+overTTL {
			return fmt.Errorf("the last client moved %.3f s after the fault, but the incident says that all had moved %s after the first failure", step.Seconds, i.Moved)
		}
	}
	return nil
}

// deadColos returns the colos with dead uplinks.
func (s *stage) deadColos() (colos []string) {
	for u := range s.dead {
		colos = append(colos, u.Colo)
	}
	slices.Sort(colos)
	return slices.Compact(colos)
}

// reportTimes returns the times at which the first and the last node reported an incident with this cause. Nodes that are cut off
// do not count.
func (s *stage) reportTimes(kind, name string) (first, last time.Time) {
	for _, colo := range s.judges() {
		lines := s.Record.IncidentLines(func(t lab.IncidentLine) bool {
			return t.Colo == colo && t.Kind == kind && strings.Contains(t.Title, strings.ReplaceAll(name, ":", " ")) && !t.At.Before(s.faultTime)
		})
		if len(lines) == 0 {
			continue
		}
		if first.IsZero() || lines[0].At.Before(first) {
			first = lines[0].At
		}
		last = util.Later(last, lines[0].At)
	}
	return first, last
}

// incidentEnded waits until all nodes report that the incident has ended. This includes nodes that were cut off.
func (s *stage) incidentEnded(kind, name string) error {
	return s.Await(s.ctx, patience, "the incident to end on all nodes", func() (reason string) {
		_, reason = s.commonIncidents(s.World.Names(), func(i lab.Incident) bool { return i.Cause.Kind == kind && i.Cause.Name == name && i.State == "ended" })
		return reason
	})
}

// commonIncidents returns the matching incidents if the nodes in these colos have the same. Otherwise it returns a reason.
func (s *stage) commonIncidents(colos []string, fits func(lab.Incident) bool) (found []lab.Incident, reason string) {
	var by string
	for _, colo := range colos {
		all, err := s.Nodes[colo].Incidents(s.ctx)
		if err != nil {
			return nil, fmt.Sprintf("the node in %s: %v", colo, err)
		}
		list := slices.DeleteFunc(all, func(i lab.Incident) bool { return !fits(i) })
		switch {
		case len(list) == 0:
			return nil, fmt.Sprintf("the node in %s reports none", colo)
		case by == "":
			found, by = list, colo
		case !reflect.DeepEqual(found, list):
			return nil, fmt.Sprintf("the nodes in %s and %s report it differently", by, colo)
		}
	}
	return found, ""
}

// auditIncidents searches for incidents that the faults do not explain, even those reported by nodes that were cut off. After the end
// of all faults, all nodes must report the same incidents.
//
//	an incident says                      this is wrong if
//	something is down                     it was never down
//	something is lossy                    it was never lossy or down
//	an upstream is failing                it never failed
//	something is drained                  it was never drained
//	something is at risk                  there was no fault
//	a zone differs from its file          always
//
// Events before the start of the stage do not count.
func (s *stage) auditIncidents() error {
	var errs []error
	var first []lab.Incident
	alike := func() string {
		for k, colo := range s.World.Names() {
			list, err := s.Nodes[colo].Incidents(s.ctx)
			switch {
			case err != nil:
				return err.Error()
			case k == 0:
				first = list
			case !reflect.DeepEqual(first, list):
				return fmt.Sprintf("the nodes in %s and %s report different incidents: %v, %v", s.World.Names()[0], colo, titles(first), titles(list))
			}
		}
		return ""
	}
	if s.healed {
		if err := s.Await(s.ctx, patience, "all nodes to report the same incidents", alike); err != nil {
			errs = append(errs, err)
		}
	}
	for _, i := range first {
		for _, e := range i.Events {
			if !e.At.Before(s.beganAt) && !s.explains(e) {
				errs = append(errs, fmt.Errorf("incident %s (%s): no fault explains that %s is %s", i.ID, i.Title, e.On, e.To))
			}
		}
	}
	return firstErrors(errs)
}

func titles(list []lab.Incident) []string {
	return util.Map(list, func(i lab.Incident) string { return i.State + " " + i.Title })
}

// explains reports whether the faults explain an event. The table above auditIncidents() has the rules.
func (s *stage) explains(e lab.IncidentEvent) bool {
	if upstream, ok := strings.CutPrefix(e.On, "upstream:"); ok && e.To == "failing" {
		return s.everFailing[upstream]
	}
	was := func(state plan.State) bool {
		for u, of := range s.everPossible {
			if slices.Contains(of, state) && (strings.HasPrefix(e.On, "upstream:") || strings.HasSuffix(e.On, ":"+u.String()) || e.On == "colo:"+u.Colo || strings.Contains(e.On, " in "+u.String())) {
				return true
			}
		}
		return false
	}
	switch e.To {
	case "down":
		return was(plan.Down)
	case "lossy":
		return was(plan.Lossy) || was(plan.Down)
	case "at-risk":
		return len(s.everPossible) > 0
	case "drain":
		return was(plan.Drained)
	}
	return e.Kind != "zone"
}
