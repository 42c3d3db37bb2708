package evidence

import (
	"encoding/binary"
	"math"

	"leeward/steering"
)

// A packet has a version, a digest of 8 octets, the sender's time, and items. Numbers are varints, except for tags and
// ids. Times in items are milliseconds before the sender's time.
//
//	votes       1, subject, number, and for each: tag, time, class, value
//	decision    2, subject, repeats, flags, share, failed, tried, value, confirmed, since, and 0 or 1 and ended
//	sighting    3, id, resolver
//	overload    4, colo
//	subject     kind, owner, nearest, index
const (
	version = 1

	itemVotes    = 1
	itemDecision = 2
	itemSighting = 3
	itemOverload = 4
)

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendSubject(b []byte, item byte, s subject) []byte {
	return appendNumbers(append(b, item), uint64(s.kind), uint64(s.owner), uint64(s.nearest), uint64(s.index))
}

func appendVotes(b []byte, s subject, votes []vote, now instant) []byte {
	b = append(appendSubject(b, itemVotes, s), byte(len(votes)))
	for _, v := range votes {
		b = binary.AppendVarint(binary.BigEndian.AppendUint16(b, v.tag), int64(now-v.at))
		b = appendNumbers(b, uint64(v.class), uint64(v.value))
	}
	return b
}

func appendDecision(b []byte, d *decision, now instant) []byte {
	b = appendSubject(b, itemDecision, d.subject)
	b = appendNumbers(b, uint64(d.repeats), d.flags(), uint64(d.share), uint64(d.failed), uint64(d.tried), d.value)
	b = binary.AppendVarint(binary.AppendVarint(b, int64(now-d.confirmed)), int64(now-d.since))
	if d.ended == 0 {
		return append(b, 0)
	}
	return binary.AppendVarint(append(b, 1), int64(now-d.ended))
}

func appendSighting(b []byte, s sighting) []byte {
	return appendNumbers(binary.BigEndian.AppendUint64(append(b, itemSighting), s.id), uint64(s.resolver))
}

// reader decodes a packet. After the first error, invalid is set and all results are meaningless.
type reader struct {
	rest           []byte
	colos, uplinks int // numbers of colos and uplinks, to check indexes
	sent           instant
	invalid        bool
}

func (r *reader) require(ok bool) { r.invalid = r.invalid || !ok }

func (r *reader) octets(n int) []byte {
	if r.require(len(r.rest) >= n); r.invalid {
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) number(most uint64) uint64 {
	value, n := binary.Uvarint(r.rest)
	if r.require(n > 0 && value <= most); r.invalid {
		return 0
	}
	r.rest = r.rest[n:]
	return value
}

func (r *reader) time() instant {
	age, n := binary.Varint(r.rest)
	if r.require(n > 0 && age >= -2*MaxSkew.Milliseconds() && age < int64(r.sent)); r.invalid {
		return 0
	}
	r.rest = r.rest[n:]
	return r.sent - instant(age)
}

func (r *reader) resolver() owner {
	o := owner(r.number(math.MaxUint64))
	r.require(subnetCode(o.subnet()) == o)
	return o
}

func (r *reader) subject() (s subject) {
	if s.kind = kind(r.number(uint64(kindSize))); s.kind == kindResolver {
		s.owner = r.resolver()
	} else {
		s.owner = owner(r.number(math.MaxUint64))
		r.require(s.owner.isNetwork())
	}
	s.nearest, s.index = steering.ColoIndex(r.number(math.MaxUint16)), uint16(r.number(math.MaxUint16))

	switch s.kind {
	case kindLatency:
		r.require(int(s.nearest) < r.colos && int(s.index) < r.colos && uint16(s.nearest) != s.index)
	case kindResolver, kindSize:
		r.require(s.nearest == 0 && s.index == 0)
	default:
		r.require(s.nearest == 0 && int(s.index) < r.uplinks)
	}
	return s
}

func (r *reader) vote(k kind) (v vote) {
	v.tag, v.at = binary.BigEndian.Uint16(r.octets(2)), r.time()
	v.class, v.value = uint8(r.number(math.MaxUint8)), uint32(r.number(math.MaxUint32))
	if k == kindResolver {
		r.require(owner(v.network()).isNetwork())
	} else {
		r.require(Outcome(v.class) <= Failed)
	}
	return v
}

func (r *reader) decision() (d decision) {
	d.subject, d.repeats = r.subject(), uint8(r.number(math.MaxUint8))
	flags := r.number(uint64(Outpost)<<1 | 1)
	d.source, d.lossy, d.share = Source(flags>>1), flags&1 != 0, uint32(r.number(million))
	d.failed, d.tried = uint32(r.number(math.MaxInt32)), uint32(r.number(math.MaxInt32))
	d.value, d.confirmed, d.since = r.number(math.MaxInt64), r.time(), r.time()
	if r.number(1) == 1 {
		d.ended = r.time()
	}

	tie := d.kind == kindResolver && (d.value == 0 || owner(d.value).isNetwork())
	r.require(d.kind == kindScript || d.kind == kindLatency || tie)
	return d
}
