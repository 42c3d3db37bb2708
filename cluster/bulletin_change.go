package cluster

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"leeward/steering"
)

// bulletinChange is the difference between two bulletins.
type bulletinChange struct {
	buckets map[uint8]steering.Bucket
	votes   []steering.Vote // sorted by target
}

// unlisted is the state of a vote that a change removes.
const unlisted = steering.NoVote + 1

// usualVote is the size of an encoded vote with a long detail, in octets.
const usualVote = 48

func (c bulletinChange) isEmpty() bool { return len(c.buckets)+len(c.votes) == 0 }

// changeBetween returns the change that turns old into next. The votes of old must be canonical.
func changeBetween(old, next *steering.Bulletin) bulletinChange {
	c := bulletinChange{buckets: map[uint8]steering.Bucket{}}
	for i, bucket := range next.Buckets {
		if bucket != old.Buckets[i] {
			c.buckets[uint8(i)] = bucket
		}
	}

	for was, is := range pairs(old.Votes, next.Votes) {
		if is == nil {
			c.votes = append(c.votes, steering.Vote{Target: was.Target, State: unlisted})
		} else if v := canonicalVote(*is); was == nil || !sameVote(*was, v) {
			c.votes = append(c.votes, v)
		}
	}
	return c
}

func (c bulletinChange) applyTo(old *steering.Bulletin) *steering.Bulletin {
	next := &steering.Bulletin{Buckets: old.Buckets, Votes: make([]steering.Vote, 0, len(old.Votes))}
	for i, bucket := range c.buckets {
		next.Buckets[i] = bucket
	}

	for was, is := range pairs(old.Votes, c.votes) {
		if is == nil {
			next.Votes = append(next.Votes, *was)
		} else if is.State != unlisted {
			next.Votes = append(next.Votes, *is)
		}
	}
	return next
}

// combineChanges returns one change with the effect of several.
func combineChanges(list []bulletinChange) bulletinChange {
	all := bulletinChange{buckets: map[uint8]steering.Bucket{}}
	votes := map[steering.TargetID]steering.Vote{}
	for _, c := range list {
		maps.Copy(all.buckets, c.buckets)
		for _, v := range c.votes {
			votes[v.Target] = v
		}
	}

	for _, id := range slices.Sorted(maps.Keys(votes)) {
		all.votes = append(all.votes, votes[id])
	}
	return all
}

// pairs walks two lists that are sorted by target, and yields their votes for each target. It yields nil for a list
// that has no vote for the target.
func pairs(a, b []steering.Vote) iter.Seq2[*steering.Vote, *steering.Vote] {
	return func(yield func(x, y *steering.Vote) bool) {
		for len(a)+len(b) > 0 {
			var x, y *steering.Vote
			switch {
			case len(b) == 0 || len(a) > 0 && a[0].Target < b[0].Target:
				x, a = &a[0], a[1:]
			case len(a) == 0 || b[0].Target < a[0].Target:
				y, b = &b[0], b[1:]
			default:
				x, y, a, b = &a[0], &b[0], a[1:], b[1:]
			}

			if !yield(x, y) {
				return
			}
		}
	}
}

// parts encodes a change in parts of at most maxVotes votes. Each part is a change of its own.
func (c bulletinChange) parts() iter.Seq[string] {
	return func(yield func(string) bool) {
		for more := true; more; more = len(c.votes) > 0 {
			b := binary.AppendUvarint(nil, uint64(len(c.buckets)))
			for i, bucket := range c.buckets {
				b = putBool(binary.BigEndian.AppendUint64(append(b, i), bucket.Digest), bucket.Probed)
			}

			n := min(len(c.votes), maxVotes)
			b = binary.AppendUvarint(b, uint64(n))
			for i := range n {
				b = putVote(b, &c.votes[i])
			}

			if c = (bulletinChange{votes: c.votes[n:]}); !yield(string(b)) {
				return
			}
		}
	}
}

func (r *reader) bulletinChange() bulletinChange {
	c := bulletinChange{buckets: map[uint8]steering.Bucket{}}
	for range r.count(steering.Buckets, 1+8+1) {
		i := r.octet()
		c.buckets[i] = steering.Bucket{Digest: r.uint64(), Probed: r.bool()}
	}

	for range r.count(maxVotes, minVote) {
		c.votes = append(c.votes, r.vote(unlisted))
	}
	return c
}

// bulletinChanges decodes the entries of a reply.
func (reply *ledgerReply) bulletinChanges() ([]bulletinChange, error) {
	changes, err := readChanges([]byte(reply.Entries))
	if err == nil && reply.UpTo-reply.After != uint64(len(changes)) {
		err = errBounds
	}
	return changes, err
}

// readChanges decodes a part of a log.
func readChanges(log []byte) (changes []bulletinChange, err error) {
	r := &reader{b: log}
	for len(r.b) > 0 {
		changes = append(changes, r.bulletinChange())
	}
	return changes, r.err
}
