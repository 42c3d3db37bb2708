package dnsserver

import "leeward/steering"

// Ahead makes responses before their queries arrive. Later it counts the queries that got them. Only one goroutine may use it.
type Ahead struct {
	server    *Server
	view      *View
	responder responder // of the last response
}

// MayDiffer reports whether responses from another view may differ from those that s makes.
func (s *Ahead) MayDiffer(v *View) bool {
	w := s.view
	return v.Zones != w.Zones || v.Network != w.Network || v.Map != w.Map || !v.Verdicts.ChoosesLike(w.Verdicts) ||
		v.TTL != w.TTL || v.Preempt != w.Preempt || v.UDPSize != w.UDPSize || (v.Cookies == nil) != (w.Cookies == nil) ||
		v.Incomplete != w.Incomplete || v.Lacks != w.Lacks || v.Hosts != w.Hosts
}

// Audience says which clients get the same response.
type Audience int

// The audiences.
const (
	Nobody     Audience = iota // the response is an error or truncated, or depends on more than the region of the client
	SameRegion                 // clients of the region for which the response was made
	Everybody
)

// ResponseAhead is a response to a query over UDP.
type ResponseAhead struct {
	Audience Audience
	Message  []byte
	Options  int // offset of the options in the OPT record, if the response has one. The cookie is zero
}

// Answer writes the response for clients of a region to out, which must have length 0. Without a region, it finds out whether the
// response depends on it. If the query has a client subnet, the scope in the response is 1 if only clients of the region may get it, or 0.
func (s *Ahead) Answer(msg []byte, region *steering.Region, out []byte) (r ResponseAhead) {
	clients := regionClients{region: region}
	a, rcode := s.respond(msg, &clients, out)
	switch {
	case a == nil:
		return r
	case region == nil && a.row != 0:
		return ResponseAhead{Audience: SameRegion}
	case rcode != rcodeNoError || a.reply.truncated() || clients.differ:
		return r
	case a.row != 0:
		r.Audience = SameRegion
	default:
		r.Audience = Everybody
	}
	r.Options = len(a.reply.out) + optHead
	r.Message = a.finishReply(rcode)
	return r
}

// Count counts n queries over UDP that got the response of Answer. Without a region, the response was not steered.
func (s *Ahead) Count(msg []byte, region *steering.Region, n uint64) {
	if region != nil {
		s.respond(msg, &regionClients{region: region, queries: n}, nil) // counts for the colo and the region
	}
	var q query
	q.parse(msg)
	s.server.counts.queries[UDP][q.counter()].Add(n)
	s.server.counts.responses[UDP][rcodeNoError].Add(n)
}

// CountCookies counts queries with only a client cookie, and those with a valid server cookie.
func (s *Ahead) CountCookies(first, good uint64) {
	s.server.counts.cookies[cookieFirst].Add(first)
	s.server.counts.cookies[cookieGood].Add(good)
}

// respond makes a response. The result is nil if the query cannot be answered ahead.
func (s *Ahead) respond(msg []byte, clients *regionClients, out []byte) (a *responder, rcode int) {
	defer func() {
		if recover() != nil { // the query has also reached a socket, where the same bug was logged
			a = nil
		}
	}()
	a = &s.responder
	*a = responder{view: s.view, ahead: clients} // without a client: hidden zones are refused
	rcode, respond := a.query.parse(msg)
	if !respond || rcode != rcodeNoError || a.query.needsSlowPath() || a.query.qclass != classIN {
		return nil, 0
	}
	if a.query.qtype == typeRRSIG { // there is one more when the ZONEMD is made, which needs no new view
		return nil, 0
	}
	if s.view.Cookies == nil {
		a.query.edns.cookie = nil
	}
	a.beginReply(rcode, UDP, out, 0)
	return a, a.respond()
}
