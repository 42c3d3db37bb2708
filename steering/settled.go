package steering

import (
	"fmt"
	"slices"
	"time"
)

// In a mass failure, tens of thousands of services are down, and few of them change from one judgement to the next.
// So Judge keeps a verdict whose votes are the same, unless the passing of time may change it.

const (
	// settleTime is the age from which the age of a vote no longer matters, in addition to Facts.Stale.
	settleTime = 3 * time.Second
	// keepTime is how long a verdict is kept, so that its times stay recent. Some are kept up to twice as long, to
	// spread the work.
	keepTime = 10 * time.Second
)

// basis is what the verdicts on services were made from. It is immutable.
type basis struct {
	sheets []Heard
	common string // describes all else that matters to them, except for the time and the roster
}

// keptUntil returns until when a new verdict on a service stays as it is, if its basis does.
func (s *ServiceVerdict) keptUntil(f *Facts) time.Time {
	recent := func(c Counted) bool { return f.Now.Sub(c.Vote.Since) < f.Stale+settleTime }
	calm := s.State == Up && !slices.ContainsFunc(s.Votes, func(c Counted) bool { return c.Vote.State != VoteUp })
	if calm || f.Now.Sub(s.newVoters) < settleTime || s.Ramp.Active() || s.Turning || s.State == Drained || slices.ContainsFunc(s.Votes, recent) {
		return time.Time{}
	}
	return f.Now.Add(keepTime + time.Duration(s.ID%TargetID(keepTime)))
}

// findKept sets the basis of the verdicts, and returns the IDs of the services whose earlier verdicts stay, sorted.
func (v *Verdicts) findKept(f *Facts, blind map[string]bool) (kept []TargetID) {
	if len(f.Services) <= fewServices {
		return nil
	}

	common := fmt.Append(nil, v.Alone, f.Now.Sub(v.met) < afterMeeting, v.legacy, blind, v.sights,
		f.Stale, f.Ramp, f.Map, f.drainedAddresses())
	for _, h := range f.Sheets {
		common = fmt.Append(common, h.Sheet.Observer, h.Sheet.Colo, h.Age <= f.Stale, h.Bulletin != nil)
	}
	v.basis = basis{slices.Clone(f.Sheets), string(common)}

	old := f.Before
	if old == nil || old.basis.common != v.basis.common || old.network != v.network ||
		old.calm.roster != v.calm.roster ||
		len(old.badBorders[ipv4])+len(old.badBorders[ipv6]) > 0 {
		return nil
	}

	changed, buckets := v.basis.changesSince(&old.basis)
	for i := range old.Services {
		s := &old.Services[i]
		if left := s.kept.Sub(f.Now); left > 0 && left <= 2*keepTime && !changed[s.ID] && !buckets[s.ID.Bucket()] {
			kept = append(kept, s.ID)
		}
	}
	return kept
}

// changesSince returns the targets and buckets on which votes may have changed. Both have the same observers.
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

// addDifferences adds the targets on which two lists of votes differ. If the lists are not sorted, it adds too many.
func addDifferences(targets map[TargetID]bool, a, b []Vote) {
	for len(a)+len(b) > 0 {
		switch {
		case len(a) > 0 && len(b) > 0 && a[0] == b[0]:
			a, b = a[1:], b[1:]
		case len(b) == 0 || len(a) > 0 && a[0].Target < b[0].Target:
			targets[a[0].Target], a = true, a[1:]
		default:
			targets[b[0].Target], b = true, b[1:]
		}
	}
}

// keeps reports whether the earlier verdict on a service stays, so that its votes need not be counted.
func (b *ballot) keeps(id TargetID) bool {
	_, found := slices.BinarySearch(b.kept, id)
	return found
}
