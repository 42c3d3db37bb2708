package notification

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/steering/incident"
)

// levelInterval is the time between two looks at the levels, which can change while the incidents do not.
const levelInterval = time.Second

// levelWord follows the incident in the key of a level: "ID level FAILURE NUMBER LEVEL DOWN". A level has a key of its
// own, because nodes of 0.3 must find the other keys as they know them.
const levelWord = "level "

// severity is the part of an effect whose changes are sent. Without the number, a name that is always down would hide
// the outage of others on the same server.
type severity struct {
	level string
	down  int // number of names that are down
}

func severityOf(e *api.Effect) severity {
	if e.Level == api.EffectDown {
		return severity{e.Level, e.Names}
	}
	return severity{level: e.Level}
}

func (s severity) betterThan(other severity) bool {
	return api.EffectRank(s.level) < api.EffectRank(other.level) || s.down < other.down
}

// level returns what the target knows for the present failure of an incident, and its number from 1.
// The level is "" if nothing was sent, or only by a node that knows no levels.
func (h history) level(i api.Incident) (told severity, number int) {
	for _, key := range h[i.ID+" "+levelWord] {
		var failure, n int
		var s severity
		_, err := fmt.Sscanf(key[len(i.ID):], " "+levelWord+"%d %d %s %d", &failure, &n, &s.level, &s.down)
		if err == nil && failure == i.Failures && n >= number {
			told, number = s, n
		}
	}
	return told, number
}

// nextLevelKey returns the key that records the present level of an incident with an effect.
func (h history) nextLevelKey(i api.Incident) string {
	_, number := h.level(i)
	s := severityOf(i.Effect)
	return fmt.Sprintf("%s %s%d %d %s %d", i.ID, levelWord, i.Failures, number+1, s.level, s.down)
}

// levels has the level of each open incident with an effect, as this node sees it.
type levels map[string]*seenLevel

type seenLevel struct {
	severity
	since   time.Time
	changed bool // this node has seen another level before
	known   bool // the target has had it; so two nodes that disagree do not correct each other for ever
}

// next returns the levels of the present incidents.
func (l levels) next(incidents []api.Incident, now time.Time, p Pace) levels {
	next := levels{}
	for _, i := range incidents {
		if i.End != nil || i.Effect == nil {
			continue
		}
		seen, is := l[i.ID], severityOf(i.Effect)
		switch {
		case seen == nil || seen.level != is.level, seen.down != is.down && seen.known:
			seen = &seenLevel{severity: is, since: now, changed: seen != nil}
		case seen.down != is.down: // an outage that still spreads must not delay its message
			seen.changed = seen.changed || is.down > seen.down && now.Sub(seen.since) >= p.Worse
			seen.severity = is
		}
		next[i.ID] = seen
	}
	return next
}

// missed has, by incident, the worst effect that was due while the target did not know the incident. An outage that
// also cuts the way to the target may end before it can be sent.
type missed map[string]api.Effect

// add records a notification that is due.
func (m missed) add(i api.Incident) {
	if i.Effect != nil && api.EffectRank(i.Effect.Level) >= api.EffectRank(m[i.ID].Level) {
		m[i.ID] = *i.Effect
	}
}

// next returns the entries of the present incidents that the target still has not heard of.
func (m missed) next(incidents []api.Incident, sent history) missed {
	next := missed{}
	for _, i := range incidents {
		last, open := sent.last(i.ID)
		end := notification{incident: i, ended: true}
		if effect, ok := m[i.ID]; ok && !open && last != end.key() {
			next[i.ID] = effect
		}
	}
	return next
}

// wants reports whether the target asks for a level.
func (t *Target) wants(level string) bool { return api.EffectRank(level) >= api.EffectRank(t.Level) }

// OnlyCustomers returns the effect of an incident that is not announced, because it hits no name of the operator.
func OnlyCustomers() api.Effect {
	return api.Effect{Level: api.EffectOK, Text: "Only names of customers are affected"}
}

// isMaintenance reports whether an incident is a drain. A planned drain that did not begin needs attention instead.
func isMaintenance(i api.Incident) bool {
	return i.Cause.Kind == "operator" && !strings.HasPrefix(i.Cause.Name, incident.SkippedDrain)
}

// wantsIncident reports whether the target asks for an incident as it is now.
func (t *Target) wantsIncident(i api.Incident) bool {
	switch {
	case i.Effect != nil:
		return t.wants(i.Effect.Level) && *i.Effect != OnlyCustomers()
	case i.Cause.Kind == "zone": // all its names may be gone
		return true
	case isMaintenance(i), i.Cause.Kind == planEvent:
		return t.wants(api.EffectMaintenance)
	}
	return t.wants(api.EffectAtRisk)
}

// next returns the notification to send for an incident, if any. newer has the incidents that began later.
//
//	incident               the target                                    due
//	ended                  knows it as open, or has missed it            as nextFor says
//	ended, or no effect    wants it                                      as nextFor says
//	new, or a new cause    wants the level                               open
//	any other              has had this level, or it is not steady       nothing
//	steady level           does not know the incident, wants the level   open
//	steady level           got no level, from a node of 0.3              the level, if it is down
//	steady level           wants it, or the one that it knows            the level
//
// If a newer incident has the same effect, only that one sends a change of level. More names that are down count
// as such a change. Fewer are only noted.
func (s *Sender) next(i api.Incident, newer []api.Incident, now time.Time, sent history) (notification, bool) {
	n, due := nextFor(i, now, s.opts.Pace, sent)
	_, open := sent.last(i.ID)
	seen := s.levels[i.ID]
	if seen == nil || now.Before(s.opts.Pace.sendFrom(i)) {
		_, missed := s.missed[i.ID]
		return n, due && (n.ended && (open || missed) || s.target.wantsIncident(i))
	}

	told, _ := sent.level(i)
	seen.known = seen.known || open && told == seen.severity
	n.worse, n.better = open && told.betterThan(seen.severity), open && seen.betterThan(told)
	wanted := s.target.wantsIncident(i)
	switch {
	case due && wanted && (open || !seen.changed || s.target.Level == ""):
		return n, true
	case seen.known || !s.steady(seen, told, now):
		return n, false
	case !open: // the level has risen to a wanted one, or has changed in an incident that is too old to announce
		return n, wanted && seen.changed && !slices.Contains(sent[i.ID], n.key()) && !covered(i, newer, sent)
	case told.level == "" && seen.level != api.EffectDown, !wanted && !s.target.wants(told.level):
		return n, false
	}

	n.level = sent.nextLevelKey(i)
	if covered(i, newer, sent) || told.level == seen.level && n.better {
		s.note(s.target.ID + " " + n.level)
		seen.known = true
		return n, false
	}
	return n, true
}

// steady reports whether a level has lasted long enough to be sent. So a level that flaps is sent once, at its worst.
func (s *Sender) steady(seen *seenLevel, told severity, now time.Time) bool {
	if seen.betterThan(told) {
		return now.Sub(seen.since) >= s.opts.Pace.Calm
	}
	return now.Sub(seen.since) >= s.opts.Pace.Worse
}

// covered reports whether a newer incident has the same effect, and tells the target of it.
func covered(i api.Incident, newer []api.Incident, sent history) bool {
	return slices.ContainsFunc(newer, func(other api.Incident) bool {
		_, open := sent.last(other.ID)
		return open && sameEffect(i, other)
	})
}

// together reports whether two open failures probably have one cause, as the addresses of one server do. They must
// begin so close that the effect in the first message includes both. If that says down, it does so anyway.
func (p Pace) together(a, b api.Incident) bool {
	apart := a.Start.Sub(b.Start).Abs()
	return a.ID != b.ID && a.Cause.Kind == b.Cause.Kind && a.Cause.Kind != "operator" && sameEffect(a, b) &&
		(apart <= p.Settle || apart <= p.Worse && a.Effect.Level == api.EffectDown)
}

func sameEffect(a, b api.Incident) bool {
	return a.Effect != nil && b.Effect != nil && *a.Effect == *b.Effect && *a.Effect != OnlyCustomers()
}

func includedKey(i api.Incident) string { return fmt.Sprintf("included-%s-%d", i.ID, i.Failures) }

// included reports whether the messages of another incident stand for one that the target has not heard of, and notes
// that for all nodes. An incident that outlasts the other, or gets another effect, is announced after all.
func (s *Sender) included(i api.Incident, all []api.Incident, sent history) bool {
	mark := includedKey(i)
	if _, open := sent.last(i.ID); open || i.End != nil || i.Effect == nil {
		return !open && i.End != nil && sent[mark] != nil && s.missed[i.ID] == api.Effect{}
	}

	for _, other := range all {
		_, open := sent.last(other.ID)
		told, _ := sent.level(other)
		noted, noWorse := slices.Contains(sent[mark], mark+" "+other.ID), !told.betterThan(severityOf(i.Effect))
		if open && !noted && noWorse && s.opts.Pace.together(i, other) {
			noted = true
			s.note(s.target.ID + " " + mark + " " + other.ID)
		}
		if open && noted && (sameEffect(i, other) || other.End != nil && noWorse) {
			delete(s.missed, i.ID)
			return true
		}
	}
	return false
}
