package dnsserver

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"unsafe"

	"leeward/steering"
)

// preparedAnswers keeps the records of frequent answers, so that a UDP loop copies them instead of looking them up. It
// decides nothing: the records are those that responder.respond makes ahead, as for the kernel. All else is still done
// for each query: the cookie, the rate limit, the counters and the OPT record. Only one goroutine may use it.
//
// The key of an answer is its question, and the client's region if the answer is steered. A table has a slot for each
// key. Everything is dropped when a view may give other answers, or when the memory has long been full.
type preparedAnswers struct {
	epoch   uint64 // see publishedView
	keys    int    // number of slots beyond seenOnce
	missed  int    // number of queries that found no room
	failed  bool   // the last response was an error
	seed    maphash.Seed
	octets  []byte // for each answer: a preparedAnswer, its key and its records
	clients aheadClients
	key     [maxName + 3 + 8]byte
	buckets [1 << 14][4]preparedSlot
}

const (
	preparedSize    = 2 << 20 // octets for the answers of one loop: about 35,000 with one address
	maxPreparedKeys = 3 << 14 // three quarters of the slots

	// maxMissed is how many queries must miss a full table before it begins again. If more names are frequent than
	// fit, filling it at once would cost more than it saves.
	maxMissed = 16 * maxPreparedKeys
)

func newPreparedAnswers() *preparedAnswers {
	return &preparedAnswers{seed: maphash.MakeSeed(), octets: make([]byte, firstAnswer, preparedSize)}
}

// preparedSlot has some bits of a key's hash, and its state: a constant below, or the offset of its answer. Only answers
// store their whole key, because a wrong state merely costs time.
type preparedSlot uint32

const (
	unseen      = iota
	seenOnce    // most names that come once never come again, so the second query prepares the answer
	perRegion   // ask again with the region in the key
	unprepared  // the answer varies, or is too large
	firstAnswer // the lowest offset

	stateBits = preparedSize - 1
)

// preparedAnswer is what responder.respond leaves in the responder, besides the records.
type preparedAnswer struct {
	size   uint16 // of the records
	flags  uint16
	counts [headerSize - answerSection]byte
	tally  tallyCell

	row                                        steering.Row
	rowByAddress, chose, manual, stale, scoped bool
}

const preparedHead = int(unsafe.Sizeof(preparedAnswer{}))

// respond has the same result as a.respond. p may be nil.
func (p *preparedAnswers) respond(a *responder, epoch uint64) (rcode int) {
	q := &a.query
	if p == nil || q.question == nil || q.qclass != classIN || q.edns.zoneVersion || q.edns.expire {
		return a.respond()
	}

	// Errors come in floods of random names, which must not pay for the table.
	if p.failed {
		rcode = a.respond()
	} else {
		rcode = p.respondFromTable(a, epoch)
	}
	p.failed = rcode != rcodeNoError
	return rcode
}

func (p *preparedAnswers) respondFromTable(a *responder, epoch uint64) (rcode int) {
	if p.epoch != epoch || p.missed > maxMissed {
		p.epoch, p.keys, p.missed, p.octets = epoch, 0, 0, p.octets[:firstAnswer]
		clear(p.buckets[:])
	}

	var region *steering.Region
	key, depth := p.keyOf(&a.query), 0
	slot, tag, state := p.find(key)
	if state == perRegion && a.view.Map != nil {
		region, depth = a.view.Map.Lookup(a.clientAddr())
		key[len(key)-1] |= keyHasRegion
		key = binary.BigEndian.AppendUint64(key, maphash.Comparable(p.seed, region))
		slot, tag, state = p.find(key)
	}

	if state <= seenOnce && p.isFull() {
		p.missed++
		return a.respond()
	}
	if state == seenOnce {
		state = p.prepare(a, key, region)
		*slot, p.keys = tag|preparedSlot(state), p.keys+1
	}
	if state >= firstAnswer && p.copyAnswer(a, state, key, region, depth) {
		return rcodeNoError
	}

	if rcode = a.respond(); rcode == rcodeNoError && state == unseen && slot != nil {
		*slot = tag | seenOnce
	}
	return rcode
}

func (p *preparedAnswers) isFull() bool {
	return p.keys >= maxPreparedKeys || cap(p.octets)-len(p.octets) < 2*maxUDP
}

// The bits in the last octet of a question's key.
const (
	keyHasDO = 1 << iota
	keyHasSubnet
	keyHasRegion
)

// keyOf returns the parts of a query that the records depend on. The result is valid until the next call.
func (p *preparedAnswers) keyOf(q *query) []byte {
	var bits byte
	if q.edns.do {
		bits |= keyHasDO
	}
	if q.edns.subnet.source != 0 {
		bits |= keyHasSubnet
	}
	return append(lower(p.key[:], q.name), byte(q.qtype>>8), byte(q.qtype), bits)
}

// find returns the slot of a key, and its state. For an unseen key, it returns a slot that the key may take, or nil.
func (p *preparedAnswers) find(key []byte) (slot *preparedSlot, tag preparedSlot, state int) {
	hash := maphash.Bytes(p.seed, key)
	bucket, tag := &p.buckets[hash%uint64(len(p.buckets))], preparedSlot(hash>>32)&^stateBits

	for i := range bucket {
		s := &bucket[i]
		if *s&^stateBits == tag {
			return s, tag, int(*s & stateBits)
		}
		if *s == unseen || slot == nil && *s&stateBits == seenOnce {
			slot = s
		}
	}
	return slot, tag, unseen
}

// prepare makes the answer for the clients of a region, or for all if it is nil. It returns the new state of the key.
// The first matching row applies:
//
//	the answer                                                       state
//	depends on more than the region, or clients are being moved      unprepared
//	depends on the region, which is not given                        perRegion
//	is an error, is truncated, or counts for several colos           unprepared
//	changes with the ID (rotation) or the case of letters (DNAME)    unprepared
//	otherwise                                                        its offset
func (p *preparedAnswers) prepare(a *responder, key []byte, region *steering.Region) (state int) {
	var b responder
	records, ok := p.makeAhead(&b, a, region, 0)

	switch c := &p.clients; {
	case c.differ, c.needs&^ByRegion != 0, c.needs != 0 && a.view.Verdicts.Sliced():
		return unprepared
	case c.needs != 0 && region == nil:
		return perRegion
	case !ok, c.choices > 1, c.choices == 1 && c.tally.row == 0:
		return unprepared
	}

	at := len(p.octets)
	*p.answerAt(at) = preparedAnswer{
		size:         uint16(len(records)),
		flags:        b.reply.flags & flagAA,
		counts:       [len(preparedAnswer{}.counts)]byte(b.reply.out[answerSection:]),
		tally:        p.clients.tally,
		row:          b.row,
		rowByAddress: b.rowByAddress,
		chose:        b.chose,
		manual:       b.manual,
		stale:        b.stale,
		scoped:       b.scope != 0,
	}
	grown := append(append(p.octets[:at+preparedHead], key...), records...)

	if again, _ := p.makeAhead(&b, a, region, 1); !bytes.Equal(again, grown[len(grown)-len(records):]) {
		return unprepared
	}
	p.octets = grown[:(len(grown)+3)&^3] // aligns the next answer
	return at
}

// makeAhead answers the question of a in b, behind the reply of a. With ID 1, it also swaps the case of all letters.
func (p *preparedAnswers) makeAhead(b, a *responder, region *steering.Region, id uint16) (records []byte, ok bool) {
	p.clients = aheadClients{Group: groupOf(region)}
	*b = responder{view: a.view, query: a.query, ahead: &p.clients}
	b.query.id, b.reply.out = id, a.reply.out[len(a.reply.out):]
	b.reply.begin(&b.query, maxUDP) // what fits a smaller response is the same

	question := len(b.reply.out)
	for i, c := range a.query.name {
		if id == 1 && 'a' <= fold(c) && fold(c) <= 'z' {
			b.reply.out[headerSize+i] ^= 'a' - 'A'
		}
	}

	ok = b.respondAhead() == rcodeNoError && !b.reply.truncated()
	return b.reply.out[question:], ok
}

func (p *preparedAnswers) answerAt(at int) *preparedAnswer {
	return (*preparedAnswer)(unsafe.Pointer(&p.octets[:at+preparedHead][at]))
}

// copyAnswer puts the answer at an offset into a, and counts it. It returns false if the answer is that of another key,
// or does not fit. depth is the length of the client's prefix in the client map.
func (p *preparedAnswers) copyAnswer(a *responder, at int, key []byte, region *steering.Region, depth int) bool {
	answer, r := p.answerAt(at), &a.reply
	records, ok := bytes.CutPrefix(p.octets[at+preparedHead:], key)
	if !ok || len(r.out)+int(answer.size) > r.limit {
		return false
	}

	r.out, r.flags = append(r.out, records[:answer.size]...), r.flags|answer.flags
	copy(r.out[answerSection:], answer.counts[:])
	a.row, a.rowByAddress, a.stale = answer.row, answer.rowByAddress, answer.stale
	a.chose, a.manual = answer.chose, answer.manual

	if answer.scoped {
		a.narrowScope(a.clientAddr(), depth)
	}
	if answer.tally.row != 0 {
		a.view.Tally.count(answer.tally, 1)
		a.view.Asked.add(region, 1)
	}
	return true
}
