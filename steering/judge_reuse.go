package steering

import (
	"fmt"
	"slices"
	"time"
)

// This file lets Judge reuse the verdicts on services whose votes have not changed.

const (
	// settleTime is added to Facts.Stale. Once a vote is older than the sum, its age no longer affects a verdict.
	settleTime = 3 * time.Second
	// keepTime is how long Judge reuses a verdict. The limit keeps the times in the verdict recent. Some verdicts are
	// reused up to twice as long, to spread the work.
	keepTime = 10 * time.Second
)

// basis records the input from which the verdicts on services were made. It is immutable.
type basis struct {
	sheets []Heard
	common string // all other input as text, except for the time and the roster
}

// keptUntil returns until when Judge may reuse a new verdict on a service, provided that the votes and other input stay
// the same.
func (s *ServiceVerdict) keptUntil(f *Facts) time.Time {
	recent := func(c Counted) bool { return f.Now.Sub(c.Vote.Since) < f.Stale+settleTime }
	allUp := s.State == Up && !slices.ContainsFunc(s.Votes, Counted.isBad)
	mayChange := f.Now.Sub(s.newVoters) < settleTime || s.Ramp.Active() || s.Turning || s.State == Drained
	if allUp || mayChange || slices.ContainsFunc(s.Votes, recent) {
		return time.Time{}
	}
	return f.Now.Add(keepTime + time.Duration(s.ID%TargetID(keepTime)))
}

// findKept returns the basis of this judgement, and the sorted IDs of the services that keep their previous verdict.
//
// In a mass failure, tens of thousands of services are down, and few of them change from one judgement to the next. So
// Judge reuses a verdict if its votes are the same, unless time alone could change it.
func findKept(in *input, l *lines) (now basis, kept []TargetID) {
	if len(in.Services) <= fewServices {
		return basis{}, nil
	}

	common := fmt.Append(nil, l.alone, l.hasJustJoined(), l.unreliable, l.trust, in.Stale, in.Ramp, in.Map)
	for _, h := range in.Sheets {
		common = fmt.Append(common, h.Sheet.Observer, h.Sheet.Colo, in.isFresh(&h), h.Bulletin != nil)
	}
	now = basis{slices.Clone(in.Sheets), string(common)}

	old := in.Before
	if old == nil || old.basis.common != now.common {
		return now, nil
	}
	hasSameTargets := old.network == in.network && old.index.roster == in.index.roster
	if !hasSameTargets || len(old.lines.badBorders[ipv4])+len(old.lines.badBorders[ipv6]) > 0 {
		return now, nil
	}

	changed, buckets := now.changesSince(&old.basis)
	for e := range in.drainedAddresses() {
		for _, s := range in.index.roster.with(e) {
			changed[s.ID] = true
		}
	}
	for i := range old.Services {
		s := &old.Services[i]
		if left := s.kept.Sub(in.Now); left > 0 && left <= 2*keepTime && !changed[s.ID] && !buckets[s.ID.Bucket()] {
			kept = append(kept, s.ID)
		}
	}
	return now, kept
}

// changesSince returns the targets and buckets on which votes may have changed. b and old must have the same observers.
func (b *basis) changesSince(old *basis) (targets map[TargetID]bool, buckets [Buckets]bool) {
	targets = map[TargetID]bool{}
	for i, h := range b.sheets {
		was := old.sheets[i]
		addDifferences(targets, was.Sheet.Votes, h.Sheet.Votes)
		if h.Bulletin == was.Bulletin {
			continue
		}

		addDifferences(targets, was.Bulletin.Votes, h.Bulletin.Votes)
		for j := range buckets {
			buckets[j] = buckets[j] || was.Bulletin.Buckets[j] != h.Bulletin.Buckets[j]
		}
	}
	return targets, buckets
}

// addDifferences adds the targets on which two lists of votes differ. If the lists are not sorted, it may also add
// other targets.
func addDifferences(targets map[TargetID]bool, a, b []Vote) {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == b[0]:
			a, b = a[1:], b[1:]
		case a[0].Target < b[0].Target:
			targets[a[0].Target], a = true, a[1:]
		default:
			targets[b[0].Target], b = true, b[1:]
		}
	}
	for _, rest := range slices.Concat(a, b) {
		targets[rest.Target] = true
	}
}
