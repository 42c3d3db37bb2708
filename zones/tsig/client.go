package tsig

import (
	"crypto/hmac"
	"encoding/binary"
	"fmt"
	"time"
)

// maxUnsigned is the number of consecutive messages that may lack a signature (RFC 8945 section 5.3.1).
const maxUnsigned = 99

// Query is the client's side of an exchange. It verifies the responses to a query that it has signed.
type Query struct {
	chain    chain
	unsigned int // messages since the last signature
	begun    bool
}

// Ask returns a signed copy of a query.
func Ask(key *Key, msg []byte, now time.Time) (signed []byte, q *Query) {
	r := record{
		offset:    len(msg),
		name:      key.Name.Lower(),
		algorithm: key.Algorithm.wire(),
		signed:    uint64(now.Unix()),
		fudge:     Fudge,
		id:        binary.BigEndian.Uint16(msg),
	}

	request := newChain(key, nil)
	r.mac = request.sum(msg, &r, false)
	return r.append(append([]byte(nil), msg...)), &Query{chain: newChain(key, r.mac)}
}

// Verify checks the messages of a response, in the order of their arrival. The first message must be signed, and
// then at least every hundredth. Do not trust an unsigned message until Verify accepts a signed message after it, or
// Done succeeds.
//
//	TSIG record                                        result
//	malformed                                          error
//	none, in the first message or 100 in a row         error
//	none, otherwise                                    accepted for now
//	another key or algorithm                           error
//	no MAC, but an error code                          error with the code, which is not authenticated
//	MAC is wrong or truncated                          error
//	signed too long ago, or in the future              error
//	an error code                                      error with the code
//	otherwise                                          verified
func (q *Query) Verify(msg []byte, now time.Time) error {
	r, err := find(msg)
	if err != nil {
		return err
	}
	if r == nil {
		return q.skip(msg)
	}

	key := q.chain.key
	switch {
	case r.name != key.Name.Lower() || r.algorithm != key.Algorithm.wire():
		return fmt.Errorf("the response is signed with key %s (%s) instead of %s (%s)", r.name, r.algorithm, key.Name,
			key.Algorithm)
	case len(r.mac) == 0 && r.code != 0:
		return fmt.Errorf("the server refuses key %s: %s", key.Name, r.code.explanation())
	case !hmac.Equal(q.chain.sum(msg, r, true), r.mac):
		return fmt.Errorf("the response has an invalid signature (key %s)", key.Name)
	}

	q.chain.link(r.mac)
	q.begun, q.unsigned = true, 0

	switch {
	case r.code == BadTime && len(r.other) == 6:
		there := time.Unix(int64(binary.BigEndian.Uint16(r.other))<<32|int64(binary.BigEndian.Uint32(r.other[2:])), 0)
		return fmt.Errorf("the clocks differ: the server's is at %s, ours at %s", there.UTC().Format(time.RFC3339),
			now.UTC().Format(time.RFC3339))
	case !r.isTimely(now):
		there := time.Unix(int64(r.signed), 0)
		return fmt.Errorf("the clocks differ: the response was signed at %s, and our clock is at %s",
			there.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case r.code != 0:
		return fmt.Errorf("the server refuses key %s: %s", key.Name, r.code.explanation())
	}
	return nil
}

// skip accepts a message without a signature.
func (q *Query) skip(msg []byte) error {
	if !q.begun {
		return fmt.Errorf("the response is not signed")
	}
	if q.unsigned++; q.unsigned > maxUnsigned {
		return fmt.Errorf("%d consecutive messages of the response are not signed", q.unsigned)
	}

	q.chain.addUnsigned(msg)
	return nil
}

// Done returns an error unless a signature covers all messages so far. So the last message of a response
// must be signed.
func (q *Query) Done() error {
	switch {
	case !q.begun:
		return fmt.Errorf("the response is not signed")
	case q.unsigned > 0:
		return fmt.Errorf("the last message of the response is not signed")
	}
	return nil
}

// explanation returns the meaning of a code in words.
func (c Code) explanation() string {
	switch c {
	case BadSig:
		return "its secret for this key is different (BADSIG)"
	case BadKey:
		return "it has no key with this name and algorithm (BADKEY)"
	case BadTrunc:
		return "it requires longer signatures (BADTRUNC)"
	}
	return c.String()
}
