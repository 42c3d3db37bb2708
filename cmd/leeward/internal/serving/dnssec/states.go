package dnssec

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/steering"
)

// Disk stores rollovers for the next start.
type Disk interface {
	Rollovers() ([]Rollover, error)   // may have several of one zone
	KeepRollovers([]Rollover) error   // replaces all
	AppendRollovers([]Rollover) error // adds some
}

// StatesOptions has what States need from their node.
type StatesOptions struct {
	Now    func() time.Time
	Disk   Disk                                     // nil: nothing is stored
	Put    func(cluster.Note) (cluster.Note, error) // sends a note to all nodes; nil: there are none
	Logger *slog.Logger
}

// States has the rollovers of all zones whose keys are pinned or were changed. Every node has all of them, even of
// zones that it does not serve: they are the ledger of the cluster.
type States struct {
	StatesOptions
	changed chan struct{} // one slot: there is something to save
	toPin   chan struct{} // one slot: a zone publishes its DS, and is not pinned
	notes   noteBridge

	mu     sync.Mutex
	byZone map[string]*entry
	log    []*entry // in the order of their changes; includes some that are no longer in byZone
	last   uint64   // number of the last change
	digest uint64   // XOR of the sums of all entries

	disk diskState
}

// entry is a rollover in the memory of this node.
type entry struct {
	Rollover
	sum     uint64 // hash of the rollover
	number  uint64 // of the change that made the entry
	stepped uint64 // number of the last change that affected the signed zone
	missed  int    // sweeps in a row that have not found the zone on this node
}

// NewStates returns empty states.
func NewStates(o StatesOptions) *States {
	return &States{StatesOptions: o, byZone: map[string]*entry{},
		changed: make(chan struct{}, 1), toPin: make(chan struct{}, 1),
		notes: noteBridge{put: o.Put, now: o.Now, byZone: map[string]cluster.Note{}}}
}

// All returns all rollovers, ordered by zone.
func (s *States) All() []Rollover {
	list, _ := s.since(0)
	slices.SortFunc(list, func(a, b Rollover) int { return strings.Compare(a.Zone, b.Zone) })
	return list
}

// Merge adds the rollovers of a backup, except those for which it has newer ones. It returns the number of zones whose
// rollovers are not those of the backup. If one is invalid, it adds none. On a running node they are saved, spread and
// go into service like any step.
func (s *States) Merge(backup []Rollover) (others int, err error) {
	for _, r := range backup {
		if err := r.validate(); err != nil {
			return 0, fmt.Errorf("state of the key of %q: %w", r.Zone, err)
		}
	}

	today, taken := dayOf(s.Now()), 0
	for _, r := range backup {
		if known, ok := s.get(r.Zone); !ok || r.compareSteps(known) >= 0 {
			r.Seen = today // the backup may be old, and its zones may come later
			s.add(r)
			taken++
		}
	}
	return s.count() - taken, nil
}

// get returns the rollover of a zone.
func (s *States) get(zone string) (Rollover, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byZone[zone]; e != nil {
		return e.Rollover, true
	}
	return Rollover{}, false
}

// add stores a rollover if it is newer than the known one of its zone, and reports whether it did.
func (s *States) add(r Rollover) bool {
	sum := sha256.Sum256(r.text())
	next := &entry{Rollover: r, sum: binary.BigEndian.Uint64(sum[:])}

	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.byZone[r.Zone]
	if known != nil && (known.sum == next.sum || !r.replaces(known.Rollover)) {
		return false
	}

	s.last++
	next.number, next.stepped = s.last, s.last
	if known != nil {
		s.digest ^= known.sum
		if known.signsLike(r) {
			next.stepped = known.stepped
		}
	}
	s.digest ^= next.sum
	s.byZone[r.Zone], s.log = next, append(s.log, next)
	if len(s.log) > 2*len(s.byZone) {
		s.shortenLog()
	}
	util.Signal(s.changed)
	return true
}

// shortenLog drops the entries that were replaced or freed. The caller has the lock.
func (s *States) shortenLog() {
	s.log = slices.DeleteFunc(s.log, func(e *entry) bool { return s.byZone[e.Zone] != e })
}

// learn adds a rollover of another node. It ignores an expired one, or nodes that free it at different times would hand
// it back and forth.
func (s *States) learn(r Rollover) {
	if !r.unseenFor(keepDays, dayOf(s.Now())) {
		s.add(r)
	}
}

// each visits the entries that changed after a number, in the order of their changes, until visit returns false. It
// returns the number up to which it has visited all. visit must not call s.
func (s *States) each(after uint64, visit func(*entry) bool) (upTo uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := sort.Search(len(s.log), func(i int) bool { return s.log[i].number > after })
	for _, e := range s.log[first:] {
		if s.byZone[e.Zone] == e && !visit(e) {
			return e.number
		}
	}
	return s.last
}

// since returns the rollovers that changed after a number, and the number of the last change.
func (s *States) since(after uint64) (list []Rollover, last uint64) {
	var entries []*entry // copied later, because the judging loop waits for the lock
	last = s.each(after, func(e *entry) bool {
		entries = append(entries, e)
		return true
	})
	return util.Map(entries, func(e *entry) Rollover { return e.Rollover }), last
}

// Head is a method of cluster.Ledger.
func (s *States) Head() (last uint64, digest steering.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	binary.BigEndian.PutUint64(digest[:], s.digest)
	return s.last, digest
}

// Changes is a method of cluster.Ledger. It returns a line of JSON for each rollover.
func (s *States) Changes(after uint64, size int) (lines []byte, upTo uint64) {
	upTo = s.each(after, func(e *entry) bool {
		lines = append(append(lines, e.text()...), '\n')
		return len(lines) < size
	})
	return lines, upTo
}

// Receive is a method of cluster.Ledger.
func (s *States) Receive(lines []byte) error {
	for line := range bytes.Lines(lines) {
		var r Rollover
		if err := json.Unmarshal(line, &r); err != nil {
			return err
		}
		s.learn(r)
	}
	return nil
}

// replaces reports whether a rollover is newer than another one of its zone. All nodes prefer the same one.
func (r Rollover) replaces(other Rollover) bool {
	return cmp.Or(r.compareSteps(other), cmp.Compare(r.Seen, other.Seen), bytes.Compare(r.text(), other.text())) > 0
}

// compareSteps is positive if a rollover wins against another one for a reason other than Seen. The first row that
// differs decides:
//
//	more steps
//	pinned earlier        its DS is the one that may be published
//	the greater text      of the fields that release 0.2.0 knows, because it decides so; a later Ready has the greater text
//	the longer TTLs       release 0.2.0 drops these fields when it passes a rollover on
func (r Rollover) compareSteps(other Rollover) int {
	if c := cmp.Or(cmp.Compare(r.Steps, other.Steps), other.Pinned.Compare(r.Pinned)); c != 0 {
		return c
	}
	return cmp.Or(bytes.Compare(r.oldText(), other.oldText()), cmp.Compare(r.DSTTL, other.DSTTL), cmp.Compare(r.KeyTTL, other.KeyTTL))
}

// signsLike reports whether two rollovers lead to the same signed zone.
func (r Rollover) signsLike(other Rollover) bool {
	return r.Steps == other.Steps && r.Stage == other.Stage && r.Key == other.Key && r.Next == other.Next
}

// text returns the rollover as JSON.
func (r Rollover) text() []byte {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // only for a year above 9999
	}
	return text
}

// oldText returns the rollover as release 0.2.0 writes it.
func (r Rollover) oldText() []byte {
	r.DSTTL, r.KeyTTL, r.Pinned, r.Seen = 0, 0, time.Time{}, 0
	return r.text()
}
