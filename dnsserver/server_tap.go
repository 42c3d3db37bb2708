package dnsserver

import (
	"net/netip"
	"time"

	"leeward/zones"
)

// Exchange is a query and its response.
type Exchange struct {
	Query     []byte
	Response  []byte         // empty: none was sent. Responses to transfers and dynamic updates are not recorded
	Client    netip.AddrPort // port 0: unknown, because a proxy sent the query
	Server    netip.AddrPort // address that received the query
	Transport Transport
	View      *View // view that answered; nil: unknown, because the view was replaced meanwhile
	Taken     time.Time
	Answered  time.Time // UDP: when the response was passed to the system; TCP: when it was ready
}

// Question is the question of a query, with its client.
type Question struct {
	Opcode int
	Name   zones.Name // name as sent; "": the question is malformed
	Type   uint16
	Class  uint16
	Asker  Asker
}

// Question parses the query of an exchange. ok is false if the query was malformed and got no answer.
func (e *Exchange) Question() (asked Question, ok bool) {
	var q query
	if _, ok := q.parse(e.Query); !ok {
		return Question{}, false
	}

	asked = Question{
		Opcode: q.opcode(),
		Name:   zones.Name(q.name),
		Type:   q.qtype,
		Class:  q.qclass,
		Asker:  Asker{Resolver: e.Client.Addr()},
	}
	if addr, ok := q.edns.subnet.addr(); ok {
		asked.Asker.Subnet = netip.PrefixFrom(addr, int(q.edns.subnet.source))
	}
	return asked, true
}

// Zone returns the zone that answered, or nil if there was none or the view is unknown.
func (e *Exchange) Zone(asked Question) *zones.Zone {
	if e.View == nil || e.View.Zones == nil || asked.Name == "" {
		return nil
	}
	return e.View.Zones.Find([]byte(asked.Name.Lower()), asked.Type)
}

// Rcode returns the rcode in the header of the response, or -1 without a response.
func (e *Exchange) Rcode() int {
	if len(e.Response) < headerSize {
		return -1
	}
	return int(e.Response[3] & 15)
}

// Tap is a function that receives exchanges. Exchanges over UDP come in batches. They are valid only until the
// function returns. The function must not block.
type Tap func([]Exchange)

// Asker is the source of a question: a resolver, and the subnet of its client if the resolver sends it (RFC 7871).
type Asker struct {
	Resolver netip.Addr
	Subnet   netip.Prefix // zero value: the resolver sent none
}
