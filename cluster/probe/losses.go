package probe

import (
	"slices"
	"time"

	"leeward/steering"
)

// A target is probed every extraInterval while it is doubtful, and for extraDuration after a failure, so that loss is
// measured quickly.
const (
	extraInterval = 250 * time.Millisecond
	extraDuration = 10 * time.Second

	maxExtra = 4 // extra probes of a target that may run at the same time
)

// The constant minute is the length, in seconds, of the period in which probes are counted. recentPeriod is how long
// the results of single probes are kept.
const (
	minute       = 60
	recentPeriod = 10 * time.Second
)

// sameLoss groups failures: two failures at most this long after each other count as one packet loss. A later failure
// counts as a new outage.
const sameLoss = 3 * time.Second

// lossCounter counts the regular and extra probes of a target. It ignores rechecks, because many of them start after a
// failure. The zero value is empty.
type lossCounter struct {
	recent []attempt // in order of start
	began  time.Time // start of second 0
	last   int       // newest second
	counts [minute]steering.Tries
}

type attempt struct {
	at     time.Time
	failed bool
}

func (t *lossCounter) second(at time.Time) int { return int(at.Sub(t.began) / time.Second) }

// add counts a probe that started at the given time.
func (t *lossCounter) add(at time.Time, failed bool) {
	if t.began.IsZero() {
		t.began = at
	}

	t.recent = slices.DeleteFunc(t.recent, func(one attempt) bool { return at.Sub(one.at) >= recentPeriod })

	// Find the position of the probe. Newer successes may have been added already, because a failure takes longer.
	behind := len(t.recent)
	for behind > 0 && t.recent[behind-1].at.After(at) {
		behind--
	}
	t.recent = slices.Insert(t.recent, behind, attempt{at, failed})

	s := t.second(at)
	t.advance(s)
	if s < 0 || s <= t.last-minute {
		return
	}

	count := &t.counts[s%minute]
	count.Made++
	if failed {
		count.Failed++
	}
}

// advance makes s the newest second, and clears counts older than a minute.
func (t *lossCounter) advance(s int) {
	for t.last < s {
		t.last++
		t.counts[t.last%minute] = steering.Tries{}
		if s-t.last > minute {
			t.last = s - minute
		}
	}
}

// loss returns the totals of the last minute.
func (t *lossCounter) loss(id steering.TargetID, now time.Time) steering.Loss {
	l := steering.Loss{Target: id}
	if t.began.IsZero() {
		return l
	}

	s := t.second(now)
	t.advance(s)
	for i := max(0, t.last-minute+1); i <= t.last; i++ {
		count := t.counts[i%minute]
		l.Minute.Made += count.Made
		l.Minute.Failed += count.Failed
	}

	var failed time.Time // start of the last failure
	passed := false      // whether the previous probe succeeded

	for _, one := range t.recent {
		if now.Sub(one.at) >= recentPeriod {
			continue
		}

		l.Recent.Made++
		if one.failed {
			if passed && !failed.IsZero() && one.at.Sub(failed) < sameLoss {
				l.Again++
			}
			l.Recent.Failed++
			failed = one.at
		}
		passed = !one.failed
	}

	return l
}

// Losses returns the uplinks' targets and the witnesses with a failed probe in the last minute, sorted by target.
func (p *Prober) Losses() []steering.Loss {
	p.mu.Lock()
	defer p.mu.Unlock()

	var list []steering.Loss
	now := p.now()
	for _, w := range p.sentinels {
		if w.isService() {
			continue
		}

		if l := w.loss.loss(w.target.ID, now); l.Minute.Failed > 0 {
			list = append(list, l)
		}
	}

	return list
}

// countAttempt counts a finished probe of an uplink or witness.
func (p *Prober) countAttempt(attempt probe, failed bool, now time.Time) {
	loss := attempt.watch.loss
	if failed {
		loss.lastFailure = now
	}

	if attempt.kind != recheck {
		p.mu.Lock()
		defer p.mu.Unlock()
		loss.add(attempt.at, failed)
	}
}

// isDoubtful reports whether the cluster sees signs of loss on a target.
func (p *Prober) isDoubtful(id steering.TargetID) bool {
	p.mu.Lock()
	doubtful := p.doubtful
	p.mu.Unlock()
	return doubtful != nil && doubtful(id)
}
