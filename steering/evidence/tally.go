package evidence

import (
	"cmp"
	"math"
	"slices"
	"time"

	"leeward/steering"
)

// instant is a time in Unix milliseconds.
type instant int64

func instantOf(t time.Time) instant             { return instant(t.UnixMilli()) }
func (i instant) add(d time.Duration) instant   { return i + instant(d.Milliseconds()) }
func (i instant) sub(j instant) time.Duration   { return time.Duration(i-j) * time.Millisecond }
func (i instant) in(l *time.Location) time.Time { return time.UnixMilli(int64(i)).In(l) }

// kind says what a tally counts, or what a decision is about. The numbers are part of the packets.
type kind uint8

const (
	kindScript   = kind(Script) // outcomes at an uplink; as a decision, a cut from any source
	kindNEL      = kind(NEL)
	kindOutpost  = kind(Outpost)
	kindLatency  = kind(3) // round trips to the nearest colo and to another
	kindResolver = kind(4) // the networks of a resolver's clients
	kindSize     = kind(5) // the subnets that run the script
)

// horizon returns how long a vote is kept.
func (k kind) horizon() time.Duration {
	return [...]time.Duration{MaxWindow, NELWindow, OutpostWindow, OvertakeLifetime, ResolverMemory, MaxWindow}[k]
}

// decay returns a time constant in milliseconds, which makes a full tally prefer new votes. Each time that a vote gets
// older by this much, its chance to be kept falls by the factor e.
func (k kind) decay() float64 {
	return [...]float64{4e3, 60e3, 1e3, 20e3, 3600e3, 150e3}[k]
}

// owner is a client network, or the subnet of a resolver.
type owner uint64

// topic tells apart the tallies, or the decisions, that belong to one owner.
type topic struct {
	kind    kind
	nearest steering.ColoIndex // only for latency
	index   uint16             // the uplink, or for latency the other colo
}

func (a topic) number() uint64 { return uint64(a.kind)<<32 | uint64(a.nearest)<<16 | uint64(a.index) }

func (a topic) compare(b topic) int { return cmp.Compare(a.number(), b.number()) }

// vote is the latest result of one subnet or outpost.
type vote struct {
	at     instant
	value  uint32 // two round trips in milliseconds, or the lower half of a network
	tag    uint16 // keyed hash of the subnet and the topic
	class  uint8  // an Outcome, or the upper half of a network
	unsent uint8  // how many more times this node sends the vote
}

func (v vote) bad() bool { return Outcome(v.class) != Reached }

func (v vote) stalled() bool { return Outcome(v.class) == Stalled }

// compare sorts votes from new to old, in the same way on all nodes.
func (v vote) compare(w vote) int {
	if v.at != w.at {
		return cmp.Compare(w.at, v.at)
	}
	return cmp.Or(cmp.Compare(v.tag, w.tag), cmp.Compare(v.class, w.class), cmp.Compare(v.value, w.value))
}

// tally is a sample of distinct subnets: a priority sample with forward decay. It keeps the MaxVotes votes with the
// highest priority. The priority depends only on a vote's time and tag. So the result does not depend on the order in
// which votes arrive, or on how often they do. A subnet cannot gain a second vote by reporting often, or to many nodes.
type tally struct {
	topic
	stalls float32 // moving average of the share of stalls, over about two minutes; not sent
	votes  []vote  // newest first
}

func (t *tally) priority(v vote) float64 {
	return float64(v.at) - t.kind.decay()*math.Log((float64(v.tag)+1)/(1<<16))
}

// weakest returns the position and priority of the vote with the lowest priority.
func (t *tally) weakest() (position int, priority float64) {
	priority = math.Inf(1)
	for i, v := range slices.Backward(t.votes) {
		if float64(v.at) >= priority { // a priority is never lower than the time of its vote
			break
		}
		if p := t.priority(v); p < priority {
			position, priority = i, p
		}
	}
	return position, priority
}

// add counts a vote, and reports whether the tally has changed.
func (t *tally) add(v vote) bool {
	old := slices.IndexFunc(t.votes, func(w vote) bool { return w.tag == v.tag })
	if old >= 0 && v.compare(t.votes[old]) >= 0 {
		return false
	}

	if old < 0 && len(t.votes) == MaxVotes {
		var lowest float64
		if old, lowest = t.weakest(); t.priority(v) <= lowest {
			return false
		}
	}

	if old >= 0 {
		t.votes = slices.Delete(t.votes, old, old+1)
	}
	i, _ := slices.BinarySearchFunc(t.votes, v, vote.compare)
	t.votes = slices.Insert(t.votes, i, v)
	return true
}

// after returns the votes that are newer than a time. A nil tally has none.
func (t *tally) after(start instant) []vote {
	if t == nil {
		return nil
	}
	return votesAfter(t.votes, start)
}

func votesAfter(votes []vote, start instant) []vote {
	n := len(votes)
	for n > 0 && votes[n-1].at <= start {
		n--
	}
	return votes[:n]
}

// newest returns the votes after start. If these are fewer than number, it adds older votes up to that number.
func newest(votes []vote, start instant, number int) []vote {
	return votes[:min(len(votes), max(number, len(votesAfter(votes, start))))]
}

// subnets returns how many subnets have voted after a time. For a full tally it is an estimate, within about 20 %.
func (t *tally) subnets(start instant) int {
	votes := t.after(start)
	if len(votes) == 0 || len(t.votes) < MaxVotes {
		return len(votes)
	}

	// Weight each vote by the inverse of its chance to be in the sample.
	weakest, lowest := t.weakest()
	sum := 0.0
	for i, v := range votes {
		if i != weakest {
			sum += max(1, math.Exp((lowest-float64(v.at))/t.kind.decay()))
		}
	}
	return max(len(votes), int(sum))
}

// atLeast reports whether part is at least a share of all.
func atLeast(part int, share float64, all int) bool { return float64(part) >= share*float64(all)-1e-9 }
