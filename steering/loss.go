package steering

import (
	"fmt"
	"slices"
	"time"
)

// Thresholds for lossy uplinks. lossyAt and cleanAt are average shares of failed tries over all observers. First, each observer's share
// is reduced by baselineFactor times the share that it loses elsewhere.
const (
	lossyAt        = 0.20 // measured over the last 10 s
	cleanAt        = 0.08 // measured over the last 60 s
	baselineFactor = 1.5
	minFailures    = 10
	minRecurrences = 3 // number of times that tries must fail again after a success. A target without successes is down, not lossy

	// oneSidedFor is how long a loss must last if all observers have an upstream in common. In this time they notice
	// if they lose packets elsewhere, too.
	oneSidedFor = 5 * time.Second

	cleanFor      = time.Minute // time with little loss before clients return; each earlier loss within relapseWindow doubles this time
	maxCleanFor   = time.Hour
	relapseWindow = time.Hour
	ignoreFor     = 10 * time.Minute
	clientsLeftIn = time.Minute // after which a loss that goes on is not due to clients that were sent back
)

// lossState is the record that a node keeps of the loss on an uplink. The zero value means no loss.
type lossState struct {
	since        time.Time   // start of the present loss as this node sees it; zero: none
	highSince    time.Time   // since when the observers have lost enough to move clients; zero: they do not
	lastHigh     time.Time   // last time at which the loss was too high for clients to return
	ended        []time.Time // ends of earlier losses within relapseWindow
	ignoredUntil time.Time   // until this time, loss on the uplink moves no clients
	received     bool        // it is ignored because it began when the clients of another uplink came
}

// update returns the state after new reports.
//
//	lossy before    the observers                                             lossy now
//	no              lose enough to move clients, and loss is not ignored      yes; if one-sided, after 5 s
//	yes             lost too much within the last minute                      yes
//	yes             have lost little for a minute; each earlier loss          no
//	                within the hour doubles this time
//	any             report anything else, or there are none                   as before
func (l lossState) update(is lossSummary, related bool, now time.Time) lossState {
	l.ended = slices.DeleteFunc(slices.Clone(l.ended), func(at time.Time) bool { return now.Sub(at) > relapseWindow })
	clean := min(maxCleanFor, cleanFor<<min(len(l.ended), 6))
	if !is.isLossy(related) {
		l.highSince = time.Time{}
	} else if l.highSince.IsZero() {
		l.highSince = now
	}

	switch {
	case is.observers == 0:
	case l.since.IsZero():
		if !l.highSince.IsZero() && (!is.oneSided || now.Sub(l.highSince) >= oneSidedFor) && now.After(l.ignoredUntil) {
			l.since, l.lastHigh = now, now
		}
	case is.minute >= cleanAt:
		l.lastHigh = now
	case now.Sub(l.since) >= clean && now.Sub(l.lastHigh) >= clean-cleanFor: // is.minute covers the last cleanFor
		l.since, l.ended = time.Time{}, append(l.ended, now)
	}
	return l
}

// uplinkFamily is an uplink and an address family in which it is probed.
type uplinkFamily struct {
	uplink  UplinkIndex
	family  family
	targets []Target
	verdict *Verdict
	before  *Verdict // nil: none
}

// stateBefore returns the loss state of the previous verdict.
func (l *uplinkFamily) stateBefore() lossState {
	if l.before == nil {
		return lossState{}
	}
	return l.before.lossState
}

// wasFailing reports whether the previous verdict was lossy, or down for at most a minute.
func (l *uplinkFamily) wasFailing(now time.Time) bool {
	return l.before != nil && (!l.before.lossState.since.IsZero() || l.before.Measured == Down && now.Sub(l.before.measuredSince) <= time.Minute)
}

// uplinkFamilies returns all uplinks, once for each family in which they are probed.
func (v *Verdicts) uplinkFamilies(before *Verdicts) (list []uplinkFamily) {
	for i := range v.Uplinks {
		u := UplinkIndex(i)
		was := before.verdictOn(v.network, u)
		for f, targets := range byFamily(targetsOf(v.network, u)) {
			if f := family(f); targets != nil {
				list = append(list, uplinkFamily{u, f, targets, v.Uplinks[u].forFamily(f), was.familyBefore(f)})
			}
		}
	}
	return list
}

// judgeLoss finds uplinks on which too many connections fail. Each node reports the uplinks that it considers lossy, and all nodes
// obey the majority. So no single node can move clients.
func (v *Verdicts) judgeLoss(b *ballot, f *Facts) {
	uplinks := v.uplinkFamilies(f.Before)
	var failing []uplinkFamily // by the previous verdicts
	for _, l := range uplinks {
		if l.wasFailing(f.Now) {
			failing = append(failing, l)
		}
	}
	related := func(l uplinkFamily) bool {
		return slices.ContainsFunc(failing, func(other uplinkFamily) bool { return shareUpstream(v.network, l, other) })
	}
	for _, l := range uplinks {
		is := v.summarizeLoss(l, b, f.Before)
		l.verdict.lossState, l.verdict.Loss = l.stateBefore().update(is, related(l), f.Now), is.recent
	}
	v.undoHarmfulMoves(uplinks, f)
	stopIgnoring(uplinks, related, f.Now)

	reports, others := b.countLossyReports(f.Self.Name)
	for _, l := range uplinks {
		nodes := reports[l.targets[0].ID]
		if !l.verdict.lossState.since.IsZero() {
			nodes++
		}
		reason, _ := LossWords(l.verdict.Loss)
		if 2*nodes <= others+1 {
			if !l.verdict.lossState.highSince.IsZero() && l.verdict.Measured != Down {
				v.Uplinks[l.uplink].Reason += "; " + reason + ", but Leeward cannot tell yet whether a move would help"
			}
			continue
		}
		l.verdict.markLossy(reason)
		if uplink := &v.Uplinks[l.uplink]; uplink != l.verdict {
			uplink.Loss = max(uplink.Loss, l.verdict.Loss)
			uplink.markLossy(familyNames[l.family] + ": " + reason)
		}
	}
}

// LossWords describes the current loss of a lossy uplink, and reports whether the loss has ended.
func LossWords(share float64) (text string, ended bool) {
	text = fmt.Sprintf("%.0f %% of connections fail", 100*share)
	if share < cleanAt {
		return text + " now; clients return if this lasts", true
	}
	return text, false
}

// markLossy marks a verdict as lossy, with the reason of the first lossy family. An uplink that is down stays down.
func (v *Verdict) markLossy(reason string) {
	if !v.Lossy && v.State != Down && v.State != Drained {
		v.State = AtRisk
		v.Reason = reason + "; " + v.Reason
	}
	v.Lossy, v.Ramp = true, Ramp{}
}

// shareUpstream reports whether two uplinks have the same upstream and address family, but are in different colos.
func shareUpstream(n *Network, a, b uplinkFamily) bool {
	return n.coloOf[a.uplink] != n.coloOf[b.uplink] && a.family == b.family && overlap(n.uplinks[a.uplink].Upstreams, n.uplinks[b.uplink].Upstreams)
}

// FindsLossy returns the uplinks that this node considers lossy, in the form of Losses.Lossy.
func (v *Verdicts) FindsLossy() []TargetID {
	if v == nil {
		return nil
	}
	var list []TargetID
	for _, l := range v.uplinkFamilies(nil) {
		if !l.verdict.lossState.since.IsZero() {
			list = append(list, l.targets[0].ID)
		}
	}
	slices.Sort(list)
	return list
}

// countLossyReports counts the other nodes that report losses and, for each uplink, those that consider it lossy. Uplinks are
// identified as in Losses.Lossy.
func (b *ballot) countLossyReports(self string) (reports map[TargetID]int, others int) {
	reports = map[TargetID]int{}
	for name, o := range b.lossReports {
		if name == self {
			continue
		}
		others++
		for _, id := range slices.Compact(slices.Clone(o.losses.Lossy)) {
			reports[id]++
		}
	}
	return reports, others
}

// undoHarmfulMoves sends clients back if the colo that received them also becomes lossy. Then the clients themselves cause the loss.
// For the time ignoreFor, the loss of both uplinks is ignored.
func (v *Verdicts) undoHarmfulMoves(uplinks []uplinkFamily, f *Facts) {
	n := v.network
	for _, to := range uplinks {
		if !to.verdict.lossState.since.Equal(f.Now) {
			continue
		}
		for _, from := range uplinks {
			if from.before == nil || !from.before.Lossy || from.family != to.family || shareUpstream(n, from, to) || !receivedClientsOf(n, to, from, f.Before) {
				continue
			}
			for _, l := range []uplinkFamily{from, to} {
				s := &l.verdict.lossState
				s.since, s.ignoredUntil, s.received = time.Time{}, f.Now.Add(ignoreFor), l.uplink == to.uplink
			}
		}
	}
}

// stopIgnoring corrects undoHarmfulMoves if the loss of the receiver has another cause: it goes on without the clients,
// or another colo behind its upstream fails, too.
func stopIgnoring(uplinks []uplinkFamily, related func(uplinkFamily) bool, now time.Time) {
	for _, to := range uplinks {
		s := to.verdict.lossState
		if !s.received || !s.ignoredUntil.After(now) || s.highSince.IsZero() ||
			now.Before(s.ignoredUntil.Add(clientsLeftIn-ignoreFor)) && !related(to) {
			continue
		}
		for _, l := range uplinks {
			if other := &l.verdict.lossState; other.ignoredUntil.Equal(s.ignoredUntil) {
				other.ignoredUntil = time.Time{}
			}
		}
	}
}

// receivedClientsOf reports whether most clients of a lossy uplink moved to the colo of the uplink receiver. Clients move to the
// nearest colo with a usable uplink. If this is their own colo, they did not move.
func receivedClientsOf(n *Network, receiver, lossy uplinkFamily, before *Verdicts) bool {
	for _, c := range n.Nearest(n.colos[n.coloOf[lossy.uplink]].Location) {
		for u := range n.uplinks {
			if was := before.verdictOn(n, UplinkIndex(u)).familyBefore(receiver.family); n.coloOf[u] == c && was != nil && was.Usable() {
				return c == n.coloOf[receiver.uplink] && c != n.coloOf[lossy.uplink]
			}
		}
	}
	return false
}
