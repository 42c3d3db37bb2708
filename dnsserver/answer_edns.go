package dnsserver

import (
	"encoding/binary"
	"time"

	"leeward/steering"
)

// beginReply starts the response. It leaves reserved octets free for a TSIG record after the OPT record.
func (a *responder) beginReply(rcode int, transport Transport, out []byte, reserved int) {
	q := &a.query
	a.limit = maxMessage
	if transport == UDP {
		a.limit = q.edns.limit(a.view.UDPSize)
	}
	a.limit -= reserved

	if a.limited {
		q.edns.keepCookie()
	}
	q.edns.drop(rcode, transport)
	if headerSize+len(q.question)+q.edns.optSize(a.view.NSID) > a.limit {
		q.edns.nsid = false // the longest name and the longest NSID do not both fit in 512 octets
	}

	a.reply.out = out
	a.reply.begin(q, a.limit-q.edns.optSize(a.view.NSID))
}

// finishReply completes the response and returns it.
func (a *responder) finishReply(rcode int) []byte {
	if a.limited {
		a.omitRecords()
	}

	var expire uint32
	expire, a.query.edns.expire = a.expire()
	return a.reply.finish(&a.query, rcode, &responseOPT{
		udpSize:   a.view.UDPSize,
		nsid:      a.view.NSID,
		keepAlive: a.view.KeepAlive,
		zone:      a.zone,
		expire:    expire,
		scope:     a.scope,
		why:       a.extendedError(rcode),
		cookie:    a.cookie,
		limit:     a.limit,
	})
}

// omitRecords truncates the response to its header and question, so that it is not larger than the query. It keeps the
// rcode.
func (a *responder) omitRecords() {
	if question := headerSize + len(a.query.question); len(a.reply.out) > question {
		a.reply.out = a.reply.out[:question]
		clear(a.reply.out[answerSection:headerSize])
		a.reply.flags |= flagTC
	}
	a.limit = 0 // omits an extended error
}

// expire returns the value of the EXPIRE option (RFC 7314 3). ok is false if the response has no such option.
//
//	query or zone                                            value
//	not requested, or not for SOA, AXFR or IXFR at the apex  none
//	the zone was transferred from another server             time until it expires here
//	any other zone                                           the expire field of its SOA
func (a *responder) expire() (seconds uint32, ok bool) {
	q := &a.query
	if !q.edns.expire || a.zone == nil || len(q.name) != len(a.zone.Origin()) ||
		q.qtype != typeSOA && q.qtype != typeAXFR && q.qtype != typeIXFR {
		return 0, false
	}

	if a.view.Expires != nil {
		if at := a.view.Expires(a.zone.Origin()); !at.IsZero() {
			return uint32(max(0, time.Until(at)/time.Second)), true
		}
	}

	soa := a.zone.SOA().RData(0)
	return binary.BigEndian.Uint32(soa[len(soa)-8:]), true
}

// extendedError returns the extended error of the response.
//
//	response                             code
//	without OPT                          none
//	error or update with a reason        code of the reason
//	SERVFAIL                             14 Not Ready: no view is published
//	REFUSED, class IN                    20 Not Authoritative
//	no colo is healthy                   0 Other: see rowTexts
//	health known only from old checks    0 Other
//	any other                            none
func (a *responder) extendedError(rcode int) extendedError {
	q := &a.query
	switch {
	case !q.edns.present:
		return extendedError{}
	case a.reason.text != "" && (rcode != rcodeNoError || q.opcode() == opcodeUpdate):
		return a.reason
	case rcode == rcodeServFail:
		return extendedError{extendedNotReady, "the server is starting"}
	case rcode == rcodeRefused && q.qclass == classIN:
		return extendedError{extendedNotAuthoritative, "no zone of this server contains the name"}
	case a.rowByAddress && addressRowTexts[a.row] != "":
		return extendedError{extendedOther, addressRowTexts[a.row]}
	case rowTexts[a.row] != "":
		return extendedError{extendedOther, rowTexts[a.row]}
	case a.stale:
		return extendedError{extendedOther, "based on the last known health: there are no recent checks"}
	default:
		return extendedError{}
	}
}

// rowTexts has the texts of the extended errors for answers without a healthy colo. The index is the steering.Row that
// chose the answer.
var rowTexts = [1 + steering.Rows]string{
	steering.RowFailOpen: "last resort: no colo that has this name is healthy",
	steering.RowNearest:  "last resort: no colo that has this name is healthy",
	steering.RowFallback: "fallback of the policy: no colo that has this name is healthy",
	steering.RowClosed:   "no address because of the policy: no colo that has this name is healthy",
}

// addressRowTexts replace rowTexts for names that are steered by address.
var addressRowTexts = [1 + steering.Rows]string{
	steering.RowFailOpen: "last resort: no address of this name is healthy",
	steering.RowNearest:  "last resort: no address of this name is healthy",
	steering.RowFallback: "fallback of the policy: no address of this name is healthy",
	steering.RowClosed:   "no address because of the policy: none that you may get is healthy",
}
