package tsig

import (
	"crypto/hmac"
	"encoding/binary"
	"fmt"
	"time"

	"leeward/zones"
)

// Code is the error code of a TSIG record (RFC 8945 section 3).
type Code uint16

// The TSIG error codes.
const (
	BadSig   Code = 16
	BadKey   Code = 17
	BadTime  Code = 18
	BadTrunc Code = 22
)

func (c Code) String() string {
	switch c {
	case BadSig:
		return "BADSIG"
	case BadKey:
		return "BADKEY"
	case BadTime:
		return "BADTIME"
	case BadTrunc:
		return "BADTRUNC"
	}
	return fmt.Sprintf("TSIG error %d", uint16(c))
}

// The rcodes that Open returns.
const (
	rcodeNoError = 0
	rcodeFormErr = 1
	rcodeNotAuth = 9
)

// leastMAC is the minimum length of a truncated MAC in octets (RFC 8945 section 5.2.2.1).
const leastMAC = 10

// Fudge is the allowed difference between the clocks of two servers in seconds (RFC 8945 section 10).
const Fudge = 300

// Session is the server's side of an exchange. It signs the responses to a signed query.
type Session struct {
	record record // fields of the query's TSIG record that responses repeat
	chain  chain  // computes the MACs of responses; without a key, they get none
	key    *Key   // nil unless the query's signature is valid
}

// Open verifies the TSIG record of a query. It returns the message without that record, and a session for the
// responses.
//
//	TSIG record                                         session    rcode                  responses
//	none                                                none       NOERROR                -
//	malformed, not last, or not the only one            none       FORMERR                -
//	unknown key name or algorithm                       yes        NOTAUTH, BADKEY        not signed
//	MAC longer than the hash, or shorter than
//	10 octets or half the hash                          none       FORMERR                -
//	wrong MAC                                           yes        NOTAUTH, BADSIG        not signed
//	signed too long ago, or in the future               yes        NOTAUTH, BADTIME       signed, with the server's time
//	truncated MAC                                       yes        NOTAUTH, BADTRUNC      signed
//	otherwise                                           yes        NOERROR                signed
//
// The checks follow the order in RFC 8945 section 5.2. Truncated MACs are refused, as other servers do by default. The
// message itself is not changed.
func Open(msg []byte, keys Keys, now time.Time) (bare []byte, s *Session, rcode int) {
	r, err := find(msg)
	switch {
	case err != nil:
		return msg, nil, rcodeFormErr
	case r == nil:
		return msg, nil, rcodeNoError
	}

	bare = append([]byte(nil), msg[:r.offset]...)
	binary.BigEndian.PutUint16(bare[10:], binary.BigEndian.Uint16(bare[10:])-1)
	s = &Session{record: record{name: r.name, algorithm: r.algorithm, signed: r.signed, fudge: r.fudge, id: r.id}}

	key := keys.Key(r.name)
	if key == nil || key.Algorithm.wire() != r.algorithm {
		s.record.code = BadKey
		return bare, s, rcodeNotAuth
	}

	whole := key.Algorithm.size()
	if len(r.mac) > whole || len(r.mac) < max(leastMAC, whole/2) {
		return bare, nil, rcodeFormErr
	}

	request := newChain(key, nil)
	if !hmac.Equal(request.sum(msg, r, true)[:len(r.mac)], r.mac) {
		s.record.code = BadSig
		return bare, s, rcodeNotAuth
	}

	s.chain = newChain(key, r.mac)
	switch {
	case !r.isTimely(now):
		s.record.code = BadTime
		s.record.other = append48(nil, uint64(now.Unix()))
		return bare, s, rcodeNotAuth
	case len(r.mac) < whole:
		s.record.code = BadTrunc
		return bare, s, rcodeNotAuth
	}

	s.key = key
	return bare, s, rcodeNoError
}

// Key returns the key that signed the query, or nil if the signature is invalid. It may be called on a nil session.
func (s *Session) Key() *Key {
	if s == nil {
		return nil
	}
	return s.key
}

// KeyName returns the name of the key that the query claims to use, in lower case.
func (s *Session) KeyName() zones.Name { return s.record.name }

// Code returns the error in the query's signature, or 0.
func (s *Session) Code() Code { return s.record.code }

// Size returns the number of octets that Sign adds to a message.
func (s *Session) Size() int {
	mac := 0
	if s.chain.key != nil {
		mac = s.chain.key.Algorithm.size()
	}
	return s.record.size(mac, len(s.record.other))
}

// Sign appends the TSIG record to a response. The MAC of the first response covers that of the request. Each later MAC
// covers the previous one (RFC 8945 section 5.3.1). If the query's key or MAC was invalid, there is no MAC. After
// BADTIME, the response repeats the client's time, so that the client can verify it (RFC 8945 section 5.2.3).
func (s *Session) Sign(response []byte, now time.Time) []byte {
	r := s.record
	r.offset = len(response)
	r.id = binary.BigEndian.Uint16(response)
	if r.code != BadTime {
		r.signed, r.fudge = uint64(now.Unix()), Fudge
	}

	if s.chain.key != nil {
		r.mac = s.chain.sum(response, &r, false)
		s.chain.link(r.mac)
	}
	return r.append(response)
}
