package cluster

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Ledger is a set of any number of entries, of which each node keeps a copy. This package does not interpret the
// entries.
//
// Each node numbers the changes of its own copy, wherever they came from. Other nodes request the changes after the
// last number that they have read, so the traffic is proportional to the changes. If a node restarts and differs from
// its peers, it reads their whole copies once.
type Ledger interface {
	// Head returns the number of the last change, and a digest that is the same on nodes with the same entries.
	Head() (last uint64, digest steering.Digest)
	// Changes returns the entries that changed after a number, and the number of the last change that they include. It
	// stops when it has size octets or more.
	Changes(after uint64, size int) (entries []byte, upTo uint64)
	// Receive merges the result of Changes on another node.
	Receive(entries []byte) error
}

// ledgerSync tracks how far this node has read the ledger of each other node.
type ledgerSync struct {
	Ledger
	name     string
	epoch    uint64
	requests chan ledgerRequest
	replied  chan struct{} // one slot

	mu      sync.Mutex
	cursors map[string]*cursor // by living member
	waiting *cursor            // cursor of the member that was asked last
}

// cursor is the position of this node in the changes of a member.
type cursor struct {
	head  ledgerHead // the newest that the member has sent; zero: none yet
	read  uint64     // this node has all changes up to this number
	asked time.Time  // when the unanswered request was sent; zero: there is none
}

func (c *cursor) isBehind() bool { return c.head.Name == "" || c.read < c.head.Last }

func newLedgerSync(name string, l Ledger) *ledgerSync {
	return &ledgerSync{
		Ledger:   l,
		name:     name,
		epoch:    rand.Uint64(),
		requests: make(chan ledgerRequest, 64),
		replied:  make(chan struct{}, 1),
		cursors:  map[string]*cursor{},
	}
}

func (s *ledgerSync) head() ledgerHead {
	last, digest := s.Head()
	return ledgerHead{s.name, s.epoch, last, digest}
}

// recordHead records the head of a member's ledger, and returns the cursor for that member. It returns nil if the
// sender is not a living member. The caller has the lock.
func (s *ledgerSync) recordHead(h ledgerHead) *cursor {
	c := s.cursors[h.Name]
	if c == nil {
		return nil
	}

	if h.Epoch != c.head.Epoch {
		c.head, c.read = h, 0
	} else if h.Last > c.head.Last {
		c.head = h
	}
	return c
}

// receive processes a message about the ledger.
func (s *ledgerSync) receive(k kind, r *reader) error {
	if s.Ledger == nil {
		return nil
	}

	switch k {
	case kindLedgerHead:
		h := r.ledgerHead()
		if err := r.end(); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.recordHead(h)
	case kindLedgerRequest:
		request := r.ledgerRequest()
		if err := r.end(); err != nil {
			return err
		}
		select {
		case s.requests <- request:
		default: // the sender repeats the request
		}
	default:
		reply := r.ledgerReply()
		if err := r.end(); err != nil {
			return err
		}
		return s.take(&reply)
	}
	return nil
}

// take merges the entries of a reply.
func (s *ledgerSync) take(reply *ledgerReply) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.recordHead(reply.From)
	if c == nil {
		return nil
	}
	if err := s.Receive([]byte(reply.Entries)); err != nil {
		return err
	}

	if reply.After <= c.read {
		c.read = max(c.read, reply.UpTo)
	}
	c.asked = time.Time{}
	util.Signal(s.replied)
	return nil
}

// answer returns the reply to a request.
func (s *ledgerSync) answer(request *ledgerRequest) []byte {
	reply := ledgerReply{From: s.head()}
	if request.From.Digest == reply.From.Digest {
		reply.UpTo = reply.From.Last
	} else {
		if request.Epoch == s.epoch {
			reply.After = request.After
		}
		entries, upTo := s.Changes(reply.After, maxAnswered)
		reply.Entries, reply.UpTo = string(entries), upTo
	}

	return putLedgerReply(header(kindLedgerReply), &reply)
}

// nextRequest returns the request to send now, or nil.
//
// Only one request is open at a time, because one member's reply usually has the changes of all others too. For the
// same reason, nextRequest prefers the member that replied last. If a member does not reply, it is asked again only
// after all others.
func (s *ledgerSync) nextRequest(peers []peer, now time.Time, patience time.Duration) *addressedRequest {
	s.mu.Lock()
	defer s.mu.Unlock()

	own, cursors := s.head(), make(map[string]*cursor, len(peers))
	var next *cursor
	var to *peer

	for i := range peers {
		c := s.cursors[peers[i].name]
		if c == nil {
			c = &cursor{}
		}
		cursors[peers[i].name] = c

		if c.head.Name != "" && c.head.Digest == own.Digest {
			c.read = max(c.read, c.head.Last)
		}
		if c.isBehind() && (next == nil || c.asked.Before(next.asked) || c == s.waiting && c.asked.IsZero()) {
			next, to = c, &peers[i]
		}
	}

	s.cursors = cursors
	if next == nil || s.waiting != nil && now.Sub(s.waiting.asked) < patience {
		return nil
	}

	s.waiting, next.asked = next, now
	request := to.request(putLedgerRequest(header(kindLedgerRequest), &ledgerRequest{own, next.head.Epoch, next.read}))
	return &request
}

const (
	// lostBeats is the number of heartbeat intervals for which an outdated copy of a bulletin is still used.
	lostBeats = 8
	// minLog is the size up to which a log may always grow, in octets.
	minLog = 64 << 10
)

// bulletins contains the bulletin of this node, and copies of the bulletins of other members.
//
// A node keeps the changes of its bulletin in a numbered log, and sends them in the same format as changes of the
// ledger. It sends each change to all members at once if the change fits into a packet. In each heartbeat interval, it
// also sends the number of its last change. A member that finds a gap requests the missing changes. When the log has
// grown to twice the size of the bulletin, the node begins a new log (a new epoch) with the whole bulletin.
type bulletins struct {
	name     string
	requests chan ledgerRequest
	wake     chan struct{} // one slot: there is something to send

	mu       sync.Mutex
	own      *steering.Bulletin
	epoch    uint64
	log      []string // change number i is at i-1
	logSize  int      // in octets
	lastSent uint64   // number of the last change that was sent to all
	copies   map[string]*bulletinCopy
}

// bulletinCopy is the bulletin of a member, as far as this node has read it.
type bulletinCopy struct {
	head      ledgerHead
	read      uint64
	unapplied []bulletinChange // changes that are read but incomplete; they would give wrong votes
	base      *steering.Bulletin
	current   *steering.Bulletin // the last complete bulletin, perhaps of an earlier epoch; nil: none
	confirmed time.Time          // when it was last up to date
	pull      pull
}

func newBulletins(name string) *bulletins {
	return &bulletins{
		name:     name,
		requests: make(chan ledgerRequest, 64),
		wake:     make(chan struct{}, 1),
		own:      &steering.Bulletin{},
		epoch:    rand.Uint64(),
		copies:   map[string]*bulletinCopy{},
	}
}

func (s *bulletins) publish(next *steering.Bulletin) {
	s.mu.Lock()
	defer s.mu.Unlock()

	change := changeBetween(s.own, next)
	if change.isEmpty() {
		return
	}

	s.own = change.applyTo(s.own)
	if s.logSize > minLog+2*usualVote*len(s.own.Votes) {
		s.epoch, s.log, s.logSize, s.lastSent = rand.Uint64(), nil, 0, 0
		change = changeBetween(&steering.Bulletin{}, s.own)
	}

	for part := range change.parts() {
		s.log, s.logSize = append(s.log, part), s.logSize+len(part)
	}
	util.Signal(s.wake)
}

// after returns the changes that follow the given number. It stops when they have size octets or more. The caller has
// the lock.
func (s *bulletins) after(number uint64, size int) *ledgerReply {
	reply := &ledgerReply{From: ledgerHead{Name: s.name, Epoch: s.epoch, Last: uint64(len(s.log))}}
	reply.After = min(number, reply.From.Last)

	var entries strings.Builder
	for reply.UpTo = reply.After; reply.UpTo < reply.From.Last && entries.Len() < size; reply.UpTo++ {
		entries.WriteString(s.log[reply.UpTo])
	}
	reply.Entries = entries.String()
	return reply
}

// nextMessage returns the message to send to all members. It has the number of the last change, and the unsent changes
// if they fit into size octets. If all changes are sent, it returns nil unless always is true.
func (s *bulletins) nextMessage(size int, always bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	last := uint64(len(s.log))
	if last == 0 || s.lastSent == last && !always {
		return nil
	}

	msg := putLedgerReply(header(kindBulletin), s.after(s.lastSent, size))
	if s.lastSent = last; len(msg) > size {
		msg = putLedgerReply(header(kindBulletin), s.after(last, 0))
	}
	return msg
}

// answer returns the reply to a request.
func (s *bulletins) answer(request *ledgerRequest) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if request.Epoch != s.epoch {
		request.After = 0
	}
	return putLedgerReply(header(kindBulletin), s.after(request.After, 4*maxAnswered))
}

// take stores changes, and reports whether the copy has changed.
func (s *bulletins) take(reply *ledgerReply, changes []bulletinChange, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.copies[reply.From.Name]
	if c == nil {
		c = &bulletinCopy{}
		s.copies[reply.From.Name] = c
	}
	if c.base == nil || c.head.Epoch != reply.From.Epoch {
		*c = bulletinCopy{head: reply.From, base: &steering.Bulletin{}, current: c.current, confirmed: c.confirmed}
	}

	c.head.Last = max(c.head.Last, reply.From.Last)
	if reply.After <= c.read && c.read < reply.UpTo {
		c.unapplied = append(c.unapplied, changes[c.read-reply.After:]...)
		c.read, c.pull = reply.UpTo, pull{}
	}

	if c.read < c.head.Last {
		util.Signal(s.wake)
	}
	if c.read != reply.From.Last && c.read != c.head.Last { // a bulletin is complete only at these numbers
		return false
	}

	before := c.current
	if len(c.unapplied) > 0 {
		c.base, c.unapplied = combineChanges(c.unapplied).applyTo(c.base), nil
	}
	c.current, c.confirmed = c.base, now
	return c.current != before
}

// dueRequests returns the requests for missing changes. It also drops the copies of members that are gone.
func (s *bulletins) dueRequests(peers []peer, now time.Time, heartbeat time.Duration) (list []addressedRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()

	copies := make(map[string]*bulletinCopy, len(peers))
	for i := range peers {
		c := s.copies[peers[i].name]
		if c == nil {
			continue
		}
		copies[peers[i].name] = c

		if c.read < c.head.Last && c.pull.requestDue(now, 0, heartbeat) {
			request := &ledgerRequest{From: ledgerHead{Name: s.name}, Epoch: c.head.Epoch, After: c.read}
			list = append(list, peers[i].request(putLedgerRequest(header(kindBulletinRequest), request)))
		}
	}

	s.copies = copies
	return list
}

// addTo adds the bulletins to the sheets of their observers.
func (s *bulletins) addTo(sheets []steering.Heard, since time.Time) []steering.Heard {
	s.mu.Lock()
	defer s.mu.Unlock()

	for i := range sheets {
		if name := sheets[i].Sheet.Observer; name == s.name {
			sheets[i].Bulletin = s.own
		} else if c := s.copies[name]; c != nil && c.confirmed.After(since) {
			sheets[i].Bulletin = c.current
		}
	}

	return sheets
}

// export encodes the bulletin of this node for the process that replaces this one.
func (s *bulletins) export() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []byte(strings.Join(s.log, ""))
}

// resume publishes the bulletin that the previous process has exported.
func (s *bulletins) resume(exported []byte) error {
	changes, err := readChanges(exported)
	if err == nil {
		s.publish(combineChanges(changes).applyTo(&steering.Bulletin{}))
	}
	return err
}
