package steering

import "slices"

// maxSets limits how many distinct upstream sets one RRset can have. Further sets are merged into the last one.
const maxSets = 64

// maxTried limits the number of steps in a search for runs without a common upstream. After that, the best result so
// far is used.
const maxTried = 500

// countData has the precomputed data for an RRset with count=. It mainly records which runs share an upstream.
type countData struct {
	count       int
	limits      bool     // the RRset has more records than count= asks for
	setOf       []uint8  // by run: its set of upstreams
	conflicts   []uint64 // by set: one bit for each set that shares an upstream with it, including itself
	anyConflict bool     // at least two sets share an upstream
}

// newCounting prepares count=, or returns nil if the policy has none.
func (r *Reach) newCounting(n *Network) *countData {
	if r.policy == nil || r.policy.Count == 0 {
		return nil
	}

	k := &countData{count: r.policy.Count}
	var sets [][]string
	records := 0
	for _, run := range r.runs {
		records += int(run.To - run.From)
		set := slices.Sorted(slices.Values(n.UpstreamsOf(run.Uplink)))
		if run.Uplink == NoUplink {
			set = []string{r.Label(run)}
		}

		at := slices.IndexFunc(sets, func(s []string) bool { return slices.Equal(s, set) })
		if at < 0 && len(sets) == maxSets {
			at = maxSets - 1
			sets[at] = append(sets[at], set...)
		}
		if at < 0 {
			at = len(sets)
			sets = append(sets, set)
		}
		k.setOf = append(k.setOf, uint8(at))
	}

	k.limits = records > k.count

	k.conflicts = make([]uint64, len(sets))
	for i, a := range sets {
		for j, b := range sets {
			if i == j || overlap(a, b) {
				k.conflicts[i] |= 1 << j
				k.anyConflict = k.anyConflict || i != j
			}
		}
	}

	return k
}

// candidate is a run that may be picked for an answer. Among runs with the same upstreams, only the client's first
// choice is a candidate.
type candidate struct {
	position uint64 // of its colo in the client's order
	tieBreak uint64 // orders the runs of a colo, differently for each client
	run      uint16
	set      uint8
}

func (o candidate) before(p candidate) bool {
	return o.position < p.position || o.position == p.position && o.tieBreak < p.tieBreak
}

// pickRecords picks as many records as count= asks for, from all colos that fit the row of the choice. It works in
// rounds. Each round picks one record from each of several runs that have no upstream in common, in the client's order
// of colos. The rounds end when there are enough records, or none are left.
func (r *Reach) pickRecords(client *Client, v *Verdicts, c *Choice, accepted gradeSet) {
	c.All = true
	last, rounds := uint64(0), 0
	for int(c.pickedCount) < r.counting.count {
		s := search{want: r.counting.count - int(c.pickedCount), conflicts: r.counting.conflicts}
		r.findCandidates(client, v, c, accepted, &s)
		if s.size == 0 {
			break
		}

		rounds++
		s.run(r.counting.anyConflict)
		for _, at := range s.best[:s.bestSize] {
			o := &s.candidates[at]
			c.picks[c.pickedCount] = r.nextRecord(r.tieKey(client), c, o)
			c.pickedCount++
			last = max(last, o.position)
		}
	}

	c.Sliced = c.Sliced || r.counting.limits || v.Sliced()
	if rounds != 1 || int(c.pickedCount) < r.counting.count {
		last = 1<<64 - 1 // a change of any run may change the picks
	}
	c.Settled = c.Settled && r.settledUpTo(client, v, last)
}

// findCandidates collects the runs from which pickRecords may pick in its next round. For each set of upstreams, it
// takes the first run that has records left.
func (r *Reach) findCandidates(client *Client, v *Verdicts, c *Choice, accepted gradeSet, s *search) {
	minPosition, _ := r.overflow(client, v, c.Row)
	key := r.tieKey(client)
	for i := 0; i < len(r.runs); {
		from := i
		to, grades, back := r.nextColo(client, from, v, accepted)
		i = to
		colo := r.runs[from].Colo
		if grades == 0 || (c.Home || client.follows) && colo != c.Colo {
			continue
		}

		if c.Row == RowHealthy {
			grades = bestGrades(grades)
			if uint8(client.Key.Slice()) >= back && colo != c.Colo {
				continue
			}
		}

		position := r.policy.position(client, colo)
		if position < minPosition && colo != c.Colo || position == excludedPosition {
			continue
		}

		for at := from; at < to; at++ {
			run := &r.runs[at]
			if v.gradeTables[r.family].gradeOf(run, client)&grades != 0 && c.pickedOf(run) < int(run.To-run.From) {
				s.add(candidate{position, mix(uint64(key) + uint64(at)), uint16(at), r.counting.setOf[at]})
			}
		}
	}
}

// tieKey returns the key that orders equally good records. Unless r is sliced, a choice may depend only on the slice of
// the client's key, see Verdicts.Bands.
func (r *Reach) tieKey(client *Client) Key {
	if r.Sliced() {
		return client.Key
	}
	return 0
}

// nextRecord returns the next record of a run for the client with a key.
func (r *Reach) nextRecord(key Key, c *Choice, o *candidate) uint16 {
	run := &r.runs[o.run]
	size := uint64(run.To - run.From)
	if size == 1 { // nearly always
		return run.From
	}
	return run.From + uint16((mix(uint64(key)^o.tieBreak)%size+uint64(c.pickedOf(run)))%size)
}

// search finds candidates without a common upstream.
type search struct {
	candidates            [maxSets]candidate // sorted
	size                  int
	conflicts             []uint64
	want                  int
	best, current         [MaxCount]uint8 // positions in candidates
	bestSize, currentSize int             // lengths of best and current
	tried                 int
}

// add inserts a candidate in order. Of several candidates with the same set of upstreams, it keeps only the first.
func (s *search) add(o candidate) {
	at := s.size
	for i := range s.size {
		if s.candidates[i].set == o.set {
			if s.candidates[i].before(o) {
				return
			}
			at = i
			s.size--
			break
		}
	}

	for ; at > 0 && o.before(s.candidates[at-1]); at-- {
		s.candidates[at] = s.candidates[at-1]
	}
	s.candidates[at] = o
	s.size++
}

// run searches for as many candidates as needed, or as many as possible. It prefers the first candidates.
func (s *search) run(anyConflict bool) {
	if anyConflict {
		s.extend(0, 0)
		return
	}

	for s.bestSize = 0; s.bestSize < min(s.want, s.size); s.bestSize++ {
		s.best[s.bestSize] = uint8(s.bestSize)
	}
}

// extend adds candidates to the current selection, beginning at the index start. barred has a bit for each set that
// shares an upstream with the selection; extend skips these sets. It returns true when the search is over.
func (s *search) extend(start int, barred uint64) bool {
	if s.currentSize > s.bestSize {
		s.best, s.bestSize = s.current, s.currentSize
	}
	if s.bestSize == s.want {
		return true
	}

	for i := start; i < s.size && s.currentSize+s.size-i > s.bestSize; i++ {
		set := s.candidates[i].set
		if barred>>set&1 != 0 {
			continue
		}
		if s.tried++; s.tried > maxTried {
			return true
		}

		s.current[s.currentSize] = uint8(i)
		s.currentSize++
		if s.extend(i+1, barred|s.conflicts[set]) {
			return true
		}
		s.currentSize--
	}
	return false
}
