package probe

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Votes returns the current votes, sorted by target. New targets and witnesses have no vote yet. A target also has no
// vote while this node cannot probe it.
func (p *Prober) Votes() []steering.Vote {
	p.mu.Lock()
	defer p.mu.Unlock()

	votes := make([]steering.Vote, 0, len(p.watches))
	for _, id := range slices.Sorted(maps.Keys(p.watches)) {
		if w := p.watches[id]; w.voted {
			votes = append(votes, w.vote)
		}
	}
	return votes
}

// Vote returns the current vote on one target, if there is one.
func (p *Prober) Vote(id steering.TargetID) (steering.Vote, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.watches[id]; w != nil && w.voted {
		return w.vote, true
	}
	return steering.Vote{}, false
}

// ProbeTime returns the average duration of the recent probes of a target. It returns 0 if there are none, or if the
// last one has failed.
func (p *Prober) ProbeTime(id steering.TargetID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w := p.watches[id]; w != nil {
		return time.Duration(w.took.Load())
	}
	return 0
}

// Pending reports whether a target still waits for its first vote. It returns false if this node cannot probe the
// target.
func (p *Prober) Pending(id steering.TargetID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.watches[id]
	return w != nil && !w.voted && !w.unable
}

// setUnable records whether this node is unable to probe a target.
func (p *Prober) setUnable(w *watch, unable bool) {
	if w.unable == unable {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if w.unable = unable; unable && !w.voted {
		p.announce(w.target.ID)
	}
}

// News returns the votes that have changed since the last call. It also returns the targets that have lost their vote
// or will get none. Both lists are sorted by target. The cost depends on the number of changes, not on the number of
// targets.
func (p *Prober) News() (changed []steering.Vote, dropped []steering.TargetID) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, id := range slices.Sorted(maps.Keys(p.news)) {
		if w := p.watches[id]; w != nil && w.voted {
			changed = append(changed, w.vote)
		} else {
			dropped = append(dropped, id)
		}
	}

	p.news = map[steering.TargetID]struct{}{}
	return changed, dropped
}

// announce records that the vote on a target has changed or is gone. The caller has the lock.
func (p *Prober) announce(id steering.TargetID) {
	p.news[id] = struct{}{}
	util.Signal(p.changed)
}

// Changed delivers a value after a change of Votes. Several changes may produce only one value, so only one goroutine
// may receive from the channel.
func (p *Prober) Changed() <-chan struct{} { return p.changed }

// publish makes v the vote of w. If the vote's State changes, publish logs the change.
func (s *scheduler) publish(w *watch, v steering.Vote, now time.Time) {
	before, voted := w.vote, w.voted
	if w.witness != nil && v.State != steering.VoteUp && voted && before.State != steering.VoteUp {
		if v.Detail == "" && (before.Detail == "" || w.history.score.lastLoss.IsZero()) {
			v.Since = before.Since
		} else if v.Detail == "" {
			v.Since = w.history.score.lastLoss.UTC().Truncate(time.Millisecond)
		}
		v.Doubt = v.Since.Sub(before.Since) + before.Doubt // changes between down and lossy are one failure
	}

	if voted && before == v {
		return
	}

	switch current := s.setVote(w, v, true); {
	case current && !voted:
		s.votesLog.add(w, "none", now)
	case current && before.State != v.State:
		s.votesLog.add(w, before.State.String(), now)
	}
}

// dropVote removes the vote of a watch.
func (s *scheduler) dropVote(w *watch) {
	if w.voted {
		s.setVote(w, steering.Vote{}, false)
	}
}

// setVote changes the vote of a watch, and reports whether the watch is still assigned.
func (p *Prober) setVote(w *watch, v steering.Vote, voted bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.vote, w.voted = v, voted; p.watches[w.target.ID] != w {
		return false
	}

	p.announce(w.target.ID)
	if w.sentinel {
		p.updateBlind()
	}
	return true
}

// The log gets at most voteLogLines changes of votes on services in each voteLogPeriod. Further changes are only
// counted.
const (
	voteLogLines  = 20
	voteLogPeriod = 10 * time.Second
)

// voteLog logs changes of votes. It omits the first vote on a service that is up.
type voteLog struct {
	logger  *slog.Logger
	since   time.Time
	changes int // changes of votes on services in this period
}

func (l *voteLog) add(w *watch, from string, now time.Time) {
	if w.isService() {
		if from == "none" && w.vote.State == steering.VoteUp {
			return
		}

		l.flush(now)
		if l.changes++; l.changes > voteLogLines {
			return
		}
	}

	l.logger.Info("a vote changed", "target", w.target.ID, "address", w.target.Addr,
		"from", from, "to", w.vote.State.String(), "detail", w.vote.Detail, "falls", w.vote.Falls)
}

// flush begins a new period if the current one is over, and logs how many changes were omitted.
func (l *voteLog) flush(now time.Time) {
	if now.Sub(l.since) < voteLogPeriod {
		return
	}

	if l.changes > voteLogLines {
		l.logger.Info("more votes changed", "count", l.changes-voteLogLines)
	}
	l.since, l.changes = now, 0
}

// sampleSize is how many services this node samples to decide whether it is blind (see chooseSentinels).
const sampleSize = 64

// chooseSentinels returns the watches whose votes show whether this node is blind: all uplinks and witnesses, and a
// sample of the services. IDs are hashes, so the lowest IDs are a random sample.
func chooseSentinels(watches map[steering.TargetID]*watch) (list []*watch) {
	services := 0
	for _, id := range slices.Sorted(maps.Keys(watches)) {
		w := watches[id]
		if w.isService() {
			services++
		}

		if w.sentinel = !w.isService() || services <= sampleSize; w.sentinel {
			list = append(list, w)
		}
	}

	return list
}

// isBlind reports whether this node is blind, judging by its votes on the targets that chooseSentinels has picked. If
// answered is not nil, that watch counts as up. The caller has the lock.
func (p *Prober) isBlind(answered *watch) bool {
	if p.blind == nil {
		return false
	}

	votes := make([]steering.Vote, 0, len(p.sentinels)+1)
	for _, w := range p.sentinels {
		if w.voted && w != answered {
			votes = append(votes, w.vote)
		}
	}

	if answered != nil {
		at := util.Count(votes, func(v steering.Vote) bool { return v.Target < answered.target.ID })
		votes = slices.Insert(votes, at, steering.Vote{Target: answered.target.ID, State: steering.VoteUp})
	}

	return p.blind(votes)
}

// updateBlind records since when this node has been blind. The caller has the lock.
func (p *Prober) updateBlind() {
	switch {
	case !p.isBlind(nil):
		p.blindSince = time.Time{}
	case p.blindSince.IsZero():
		p.blindSince = p.now()
	}
}

// discardBlindVotes is called when a target with a down vote answers. Failures that a node has seen while it was blind
// say nothing about the targets. So if the node is no longer blind, discardBlindVotes discards the votes that fell when
// it went blind. These targets have no vote until they are up or have fallen again.
//
//	the node was blind    and with this answer it is             votes that are down
//	no                    -                                      stay
//	yes                   still blind: its own colo answered     stay
//	yes                   no longer blind                        are discarded if they fell since it went blind
//
// A target that fell long before stays down until it rises. Its answer discards nothing, because it may be lossy.
func (s *scheduler) discardBlindVotes(answered *watch, now time.Time) {
	s.mu.Lock()
	since := s.blindSince
	sees := !since.IsZero() && answered.voted && !s.isBlind(answered)
	s.mu.Unlock()
	if !sees {
		return
	}

	// When a node goes blind, the votes of all targets fall within a short time.
	stretched := s.Strain().Stretched
	fellThen := func(w *watch) bool {
		within := 2*w.check.Interval + 2*w.check.Timeout + time.Duration(w.check.Fall)*recheckEvery
		if w.isService() {
			within = time.Duration(float64(within) * max(1, stretched[w.lane.owner]))
		}
		return w.voted && w.vote.State == steering.VoteDown && !w.vote.Since.Before(since.Add(-within))
	}
	if !fellThen(answered) {
		return
	}

	for _, w := range s.scheduled {
		if fellThen(w) && !w.history.score.isLossy() && w.history.resetDown() {
			s.dropVote(w)
			s.reschedule(w, now)
		}
	}
}
