package steering

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/internal/util"
)

// UpstreamState is the state of an upstream.
type UpstreamState uint8

// States of an upstream.
const (
	UpstreamUnknown UpstreamState = iota // none of its uplinks was ever measured
	UpstreamUp
	UpstreamFailing
	UpstreamDrained // drained by an operator
)

var upstreamStateNames = [...]string{"unknown", "up", "failing", "drained"}

func (s UpstreamState) String() string { return upstreamStateNames[s] }

// MarshalText returns the name of the state.
func (s UpstreamState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText parses the name of a state.
func (s *UpstreamState) UnmarshalText(b []byte) error {
	i := slices.Index(upstreamStateNames[:], string(b))
	if i < 0 {
		return fmt.Errorf("unknown upstream state %q", b)
	}
	*s = UpstreamState(i)
	return nil
}

// UpstreamVerdict is the verdict of a node on one upstream.
type UpstreamVerdict struct {
	State    UpstreamState // UpstreamDrained if the upstream is drained, otherwise the same as Measured
	Measured UpstreamState // state that follows from the verdicts on its uplinks; drains do not matter
	Reason   string
	Since    time.Time // last change of State
	Evidence Evidence  // of the present failure, or of the last one

	changes         changeTimes    // recent changes of Measured
	failingFamilies [families]bool // families in which its uplinks fail; set only while the upstream is failing
}

// judgeUpstreams finds the upstreams that are failing, and marks their remaining uplinks as at risk.
//
//	the upstream                            its state
//	is drained                              drained
//	is failing (found by func attribute)    failing
//	has an uplink that was measured         up
//	is any other                            unknown
//
// The measured state may not change more than maxChanges times within changeWindow, as with uplinks.
func (v *Verdicts) judgeUpstreams(f Facts) {
	n := v.network
	v.Upstreams = make([]UpstreamVerdict, len(n.upstreams))
	v.blamesAnswers = v.legacy || slices.ContainsFunc(f.Sheets, func(h Heard) bool {
		return h.Age <= f.Stale && h.Losses.IgnoresBorders
	})
	a := v.attribute(f.Before)
	for i, name := range n.upstreams {
		before := f.Before.upstream(name)
		if before == nil {
			before = &UpstreamVerdict{}
		}
		verdict := &v.Upstreams[i]
		v.measureUpstream(verdict, name, a, before, f.Now)
		verdict.State = verdict.Measured
		if o := activeDrain(placeOfUpstream(name), f.Overrides, f.Now); o != nil {
			verdict.State = UpstreamDrained
			verdict.Reason = fmt.Sprintf("%s; measured %s: %s", o, verdict.Measured, verdict.Reason)
		}
		verdict.Since = f.Now
		if before.State == verdict.State && !before.Since.IsZero() {
			verdict.Since = before.Since
		}
	}
	v.markAtRisk()
}

// measureUpstream fills in the measured state of an upstream, with its reason and evidence.
func (v *Verdicts) measureUpstream(u *UpstreamVerdict, name string, a attribution, before *UpstreamVerdict, now time.Time) {
	through, elsewhere := v.countUplinks(name, attribution{})
	found, failing := a.failedUpstreams[name]
	failed := before.Measured == UpstreamFailing
	u.changes, u.Evidence = before.changes.withinWindow(now), before.Evidence
	kept := failed && !failing && u.changes.mustWait()
	if failing != failed && !kept {
		u.changes = append(u.changes, now)
	}
	switch {
	case failing:
		u.Measured, u.Evidence, u.failingFamilies = UpstreamFailing, v.newEvidence(found, before, now), v.familiesOf(found.through.down)
		u.Reason = u.Evidence.summary(now)
	case kept:
		u.Measured, u.failingFamilies = UpstreamFailing, before.failingFamilies
		u.Reason = fmt.Sprintf("kept: changed %s in a minute; %s", util.Plural(len(u.changes), "time"), a.summary(through, elsewhere))
	case through.total() > 0:
		u.Measured, u.Reason = UpstreamUp, a.summary(through, elsewhere)
	default:
		u.Reason = a.summary(through, elsewhere)
	}
	if failed && u.Measured != UpstreamFailing {
		u.Evidence.Until = now
	}
	if answering := v.countAnswering(name); answering > 0 {
		u.Reason += fmt.Sprintf("; not counted: %s where the servers answer wrongly", util.Plural(answering, "uplink"))
	}
	if past := u.Evidence.pastSummary(now); past != "" {
		u.Reason += "; " + past
	}
}

// countAnswering counts the uplinks of an upstream that are down, but not because of the upstream.
func (v *Verdicts) countAnswering(upstream string) (count int) {
	for u := range v.Uplinks {
		if is := &v.Uplinks[u]; is.Measured == Down && is.answers && !v.blamesAnswers &&
			v.network.uplinks[u].Has(upstream) {
			count++
		}
	}
	return count
}

// familiesOf returns the families in which any of the uplinks is down or lossy.
func (v *Verdicts) familiesOf(uplinks []UplinkIndex) (failing [families]bool) {
	for _, u := range uplinks {
		for f := range families {
			is := v.Uplinks[u].forFamily(f)
			failing[f] = failing[f] || is.Measured == Down || is.Lossy
		}
	}
	return failing
}

// markAtRisk marks the remaining uplinks of failing upstreams as at risk, because they may fail next. If an uplink has a verdict for
// each address family, it marks only those of failing families.
func (v *Verdicts) markAtRisk() {
	n := v.network
	for i, name := range n.upstreams {
		if v.Upstreams[i].Measured != UpstreamFailing {
			continue
		}
		for u := range n.uplinks {
			if !n.uplinks[u].Has(name) {
				continue
			}
			uplink := &v.Uplinks[u]
			uplink.markAtRisk(name)
			if uplink.Families == nil {
				continue
			}
			for f, failing := range v.Upstreams[i].failingFamilies {
				if failing {
					uplink.Families[f].markAtRisk(name)
				}
			}
		}
	}
}

func (v *Verdict) markAtRisk(upstream string) {
	if v.State == Up || v.State == Unknown {
		v.State = AtRisk
		v.Reason = "upstream " + upstream + " is failing; " + v.Reason
	}
}

// upstream returns the verdict on an upstream by name, or nil.
func (v *Verdicts) upstream(name string) *UpstreamVerdict {
	if v == nil {
		return nil
	}
	for i := range v.Upstreams {
		if v.network.upstreams[i] == name {
			return &v.Upstreams[i]
		}
	}
	return nil
}

// Evidence explains why an upstream is considered failing. The zero value means that it never failed.
type Evidence struct {
	Down  []string  // what is down through the upstream: "lhr" for a colo without another uplink, otherwise an uplink such as "ams/northway"
	Lost  []string  // everything that was down through the upstream during the failure, in the format of Down
	Lossy bool      // nothing is down, but connections fail
	Since time.Time // when the first uplink in Down began to fail
	Until time.Time // end of the failure; zero while it lasts

	Seen, Groups               int // number of provider groups that see the failure, and of all groups that vote on the upstream's uplinks
	ElsewhereDown, ElsewhereOf int // measured uplinks of other upstreams: how many are down, and how many there are
}

// newEvidence collects the evidence for a failing upstream.
func (v *Verdicts) newEvidence(found upstreamFailure, before *UpstreamVerdict, now time.Time) Evidence {
	e := Evidence{Lossy: true, Since: now, ElsewhereDown: len(found.elsewhere.down), ElsewhereOf: found.elsewhere.total()}
	if before.Measured == UpstreamFailing {
		e.Since = before.Evidence.Since
	}
	for _, u := range found.through.down {
		if since := v.Uplinks[u].failingSince(); !since.IsZero() && since.Before(e.Since) {
			e.Since = since
		}
		e.Lossy = e.Lossy && v.Uplinks[u].Measured != Down
	}
	e.Seen, e.Groups = v.countGroups(found.through.down)
	e.Down = namesOfLost(v.network, func(u UplinkIndex, _ string) bool { return slices.Contains(found.through.down, u) })
	e.Lost = e.Down
	if before.Measured == UpstreamFailing {
		e.Lost = namesOfLost(v.network, func(_ UplinkIndex, name string) bool {
			return slices.Contains(e.Down, name) || slices.Contains(before.Evidence.Lost, name)
		})
	}
	return e
}

// failingSince returns since when an uplink has been down or lossy, as this node sees it. If it is neither, the time is zero.
func (v *Verdict) failingSince() time.Time {
	if v.Measured == Down {
		return v.measuredSince
	}
	since := v.lossState.since
	for f := range families {
		if of := v.forFamily(f).lossState.since; since.IsZero() || !of.IsZero() && of.Before(since) {
			since = of
		}
	}
	return since
}

// countGroups counts the provider groups that vote on any of the uplinks, and those that find most of these uplinks down.
func (v *Verdicts) countGroups(uplinks []UplinkIndex) (seen, of int) {
	groups := map[string]*group{}
	for _, u := range uplinks {
		for name, down := range v.Uplinks[u].groupSaysDown {
			if groups[name] == nil {
				groups[name] = &group{}
			}
			groups[name].all++
			if down {
				groups[name].bad++
			}
		}
	}
	for _, g := range groups {
		if g.majorityBad() {
			seen++
		}
	}
	return seen, len(groups)
}

// namesOfLost returns names for lost uplinks. If a colo has lost its only uplink, its name replaces that of the uplink, and comes
// first.
func namesOfLost(n *Network, has func(u UplinkIndex, name string) bool) []string {
	var colos, uplinks []string
	for i := range n.uplinks {
		u := UplinkIndex(i)
		colo := &n.colos[n.coloOf[u]]
		switch name := n.UplinkName(u); {
		case len(colo.Uplinks) == 1 && has(u, colo.Name):
			colos = append(colos, colo.Name)
		case len(colo.Uplinks) > 1 && has(u, name):
			uplinks = append(uplinks, name)
		}
	}
	return append(colos, uplinks...)
}

// summary describes a present failure, such as "lhr, iad, ams/northway down since 08:01:12, seen by 5 of 5 provider groups; elsewhere 0
// of 5".
func (e *Evidence) summary(now time.Time) string {
	state := " down since "
	if e.Lossy {
		state = " lossy since "
	}
	text := strings.Join(e.Down, ", ") + state + util.Clock(e.Since, now)
	if e.Groups > 0 && !e.Lossy {
		text += fmt.Sprintf(", seen by %d of %d provider groups", e.Seen, e.Groups)
	}
	return text + fmt.Sprintf("; elsewhere %d of %d", e.ElsewhereDown, e.ElsewhereOf)
}

// pastSummary describes a past failure, such as "failed 08:01:12 to 08:09:31: lhr, iad, ams/northway". If there was none, it returns
// "".
func (e *Evidence) pastSummary(now time.Time) string {
	if e.Until.IsZero() {
		return ""
	}
	return fmt.Sprintf("failed %s to %s: %s", util.Clock(e.Since, now), util.Clock(e.Until, now), strings.Join(e.Lost, ", "))
}
