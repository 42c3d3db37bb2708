package cluster

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"leeward/steering"
)

// ticks is the number of times per heartbeat interval that a node checks for missing data.
const ticks = 5

// pull tracks the requests for one kind of data that this node lacks: a sheet, the overrides or the notes. The zero
// value means that nothing is missing.
type pull struct {
	since   time.Time
	asked   time.Time
	tries   int
	digests [2]steering.Digest // for overrides and notes: the digests of this node and of the peer
}

// requestDue reports whether to send a request now. If so, it counts the request.
//
//	requested before    time that has passed                             request
//	no                  less than grace since the difference was seen    no: the broadcast may be on its way
//	no                  grace or more                                    yes
//	yes                 less than the pause since the last request       no
//	yes                 the pause or more                                yes
//
// The first pause is half a heartbeat interval. Each further request doubles the pause, up to 16 intervals.
func (w *pull) requestDue(now time.Time, grace, heartbeat time.Duration) bool {
	if w.since.IsZero() {
		w.since = now
	}
	if w.tries == 0 && now.Sub(w.since) < grace {
		return false
	}
	if w.tries > 0 && now.Sub(w.asked) < heartbeat/2<<min(w.tries-1, 5) {
		return false
	}

	w.asked = now
	w.tries++
	return true
}

// addressedRequest is a request and its receiver.
type addressedRequest struct {
	to   netip.AddrPort
	name string
	msg  []byte
}

func (p *peer) request(msg []byte) addressedRequest { return addressedRequest{p.addrs[0], p.name, msg} }

// dueRequests returns the requests to send now. It requests a sheet alternately from its origin and from another living
// member, because the origin may be unreachable. It requests overrides and notes from one node at a time.
func (f *facts) dueRequests(now time.Time) []addressedRequest {
	f.mu.Lock()
	defer f.mu.Unlock()

	var list []addressedRequest
	for _, p := range f.peers {
		if !p.gone.IsZero() || !p.lacksSheet() {
			continue
		}

		grace := f.heartbeat / 4
		if p.beat.Large {
			grace = 0
		}
		if p.sheetPull.requestDue(now, grace, f.heartbeat) {
			of := p
			if p.sheetPull.tries%2 == 0 {
				of = f.anotherMember(p)
			}
			a := request{From: f.name, Origin: p.name, Incarnation: p.beat.Incarnation, Number: p.beat.Number}
			list = append(list, of.request(putRequest(header(kindRequest), &a)))
		}
	}
	if p := f.peerToAsk(now, f.overrides.digest, &f.askedOverrides, (*peer).overrides); p != nil {
		list = append(list, p.request(putRequest(header(kindRequest), &request{From: f.name})))
	}
	if p := f.peerToAsk(now, f.notes.digest(), &f.askedNotes, (*peer).notes); p != nil {
		list = append(list, p.request(putNoteRequest(header(kindNoteRequest), &noteRequest{f.name, f.notes.buckets})))
	}
	return list
}

// overrides returns the digest of a peer's overrides, and the state of the requests for them.
func (p *peer) overrides() (steering.Digest, *pull) { return p.beat.Overrides, &p.overridesPull }

// notes returns the digest of a peer's notes, and the state of the requests for them.
func (p *peer) notes() (steering.Digest, *pull) { return p.beat.Notes, &p.notesPull }

// anotherMember returns a random living member other than the origin, or the origin if there is none.
func (f *facts) anotherMember(origin *peer) *peer {
	picked, n := origin, 0
	for _, p := range f.peers {
		if p != origin && p.gone.IsZero() {
			if n++; rand.IntN(n) == 0 {
				picked = p
			}
		}
	}
	return picked
}

// peerToAsk returns a peer from which to request overrides or notes now, or nil. It chooses only peers whose last
// heartbeat has a digest other than own.
func (f *facts) peerToAsk(
	now time.Time, own steering.Digest, asked *time.Time, of func(*peer) (steering.Digest, *pull),
) *peer {
	for _, p := range f.peers {
		theirs, w := of(p)
		if !p.gone.IsZero() || p.beat.Counter == 0 || theirs == own {
			*w = pull{}
			continue
		}

		if about := [2]steering.Digest{own, theirs}; w.digests != about {
			// Keep the start of the wait. Otherwise data that changes all the time would never be requested.
			*w = pull{digests: about, since: w.since}
		}

		if now.Sub(*asked) < f.heartbeat/2 {
			continue
		}
		if w.requestDue(now, f.heartbeat/2, f.heartbeat) {
			*asked = now
			return p
		}
	}
	return nil
}

// answer returns the reply to a request, or nil if this node does not have the requested sheet.
func (f *facts) answer(a request, now time.Time) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()

	if a.Origin == "" {
		f.overrides.forget(f.clusterTime(now))
		return putOverrides(header(kindOverridesReply), f.overrides.list)
	}

	sheet := f.sheet
	if a.Origin != f.name {
		p, ok := f.peers[a.Origin]
		if !ok || p.sheet == nil {
			return nil
		}
		sheet = p.sheet
	}

	if sheet.Incarnation != a.Incarnation || sheet.Number < a.Number || sheet.Number == 0 {
		return nil
	}
	return putSheet(header(kindSheetReply), sheet)
}

// heardStranger reports whether an unknown or lost node has sent a heartbeat since the given time. If so, this node may
// have missed the join of that node.
func (f *facts) heardStranger(since time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.strangerHeard.After(since)
}

// answerers is the number of replies that may be sent at the same time.
const answerers = 4

// answer replies to requests of members.
func (n *Node) answer(ctx context.Context, m *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case a := <-n.requests:
			n.reply(m, a.From, func() []byte { return n.facts.answer(a, n.now()) })
		case a := <-n.noteRequests:
			n.reply(m, a.From, func() []byte { return n.facts.answerNotes(&a, n.now()) })
		case a := <-n.ledger.requests:
			n.reply(m, a.From.Name, func() []byte { return n.ledger.answer(&a) })
		case a := <-n.bulletins.requests:
			n.reply(m, a.From.Name, func() []byte { return n.bulletins.answer(&a) })
		}
	}
}

// reply calls answer(), and sends the result to a member. If the result is nil, it sends nothing.
func (n *Node) reply(m *memberlist.Memberlist, name string, answer func() []byte) {
	to, ok := n.facts.livingAddr(name)
	if !ok {
		return
	}
	if msg := answer(); msg != nil {
		if err := m.SendReliable(recipient(name, to), msg); err != nil {
			n.logger.Debug("cannot send reply", "member", name, "error", err)
		}
	}
}

// agedBeat is a heartbeat in a snapshot. It carries its age, so that a dead node does not look alive to the receiver.
type agedBeat struct {
	Beat beat
	Age  time.Duration // to the millisecond
}

const maxAge = 365 * 24 * time.Hour

func putAgedBeat(b []byte, v *agedBeat) []byte {
	b = putBeat(b, &v.Beat)
	return binary.AppendUvarint(b, uint64(min(max(v.Age, 0), maxAge)/time.Millisecond))
}

func (r *reader) agedBeat() agedBeat {
	return agedBeat{Beat: r.beat(), Age: r.duration(maxAge)}
}

// snapshot has all data of a node. Two nodes exchange snapshots when one joins the other, and regularly after that.
type snapshot struct {
	Beats     []agedBeat
	Sheets    []*steering.Sheet
	Overrides []steering.Override
	Notes     []Note
}

// maxSnapshot limits the size of all sheets in a snapshot, in octets. The receiver requests the missing sheets later.
const maxSnapshot = 1 << 20

func putSnapshot(b []byte, s *snapshot) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.Beats)))
	for i := range s.Beats {
		b = putAgedBeat(b, &s.Beats[i])
	}

	b = putOverrides(b, s.Overrides)
	b = binary.AppendUvarint(b, uint64(len(s.Sheets)))
	for _, sheet := range s.Sheets {
		b = putSheet(b, sheet)
	}
	return putNotes(b, s.Notes)
}

const minSheet = 1 + 1 + 8 + 1 + 1 // octets

func (r *reader) snapshot() *snapshot {
	s := &snapshot{}
	for range r.count(maxPeers+1, minBeat+1) {
		s.Beats = append(s.Beats, r.agedBeat())
	}

	s.Overrides = r.overrides()
	for range r.count(maxPeers+1, minSheet) {
		s.Sheets = append(s.Sheets, r.sheet())
	}
	s.Notes = r.notes()
	return s
}

// snapshot returns everything that this node knows.
func (f *facts) snapshot(now time.Time) *snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overrides.forget(f.clusterTime(now))
	f.forgetNotes(now)
	s := &snapshot{Overrides: f.overrides.list, Notes: f.notes.newestNotes()}
	s.Beats = append(s.Beats, agedBeat{Beat: f.currentBeat(now)})

	size := 0
	add := func(sheet *steering.Sheet) {
		if size += len(putSheet(nil, sheet)); size <= maxSnapshot {
			s.Sheets = append(s.Sheets, sheet)
		}
	}
	if f.sheet.Number > 0 {
		add(f.sheet)
	}

	for _, p := range f.sorted() {
		if !p.gone.IsZero() || p.heard.IsZero() {
			continue
		}
		s.Beats = append(s.Beats, agedBeat{Beat: p.beat, Age: now.Sub(p.heard)})
		if p.sheet != nil {
			add(p.sheet)
		}
	}
	return s
}

// mergeSnapshot merges another node's snapshot.
func (f *facts) mergeSnapshot(s *snapshot, now time.Time) {
	for i := range s.Beats {
		f.receiveBeat(&s.Beats[i].Beat, s.Beats[i].Age, now)
	}
	for _, sheet := range s.Sheets {
		f.receiveSheet(sheet)
	}
	f.mergeOverrides(s.Overrides, now)
	f.mergeNotes(s.Notes, now)
}
