package dnstap

import (
	"net/netip"
	"time"

	dnstap "github.com/dnstap/golang-dnstap"
	"google.golang.org/protobuf/proto"

	"leeward/dnsserver"
)

// encoder encodes messages as payloads of frames. It reuses its memory, and is not safe for concurrent use.
type encoder struct {
	frame  dnstap.Dnstap
	out    []byte
	family dnstap.SocketFamily
	proto  dnstap.SocketProtocol
	kind   dnstap.Message_Type

	clientPort, serverPort, querySub, responseSub uint32
	querySec, responseSec                         uint64
}

var protocols = [...]dnstap.SocketProtocol{
	dnsserver.UDP: dnstap.SocketProtocol_UDP,
	dnsserver.TCP: dnstap.SocketProtocol_TCP,
	dnsserver.TLS: dnstap.SocketProtocol_DOT,
}

func newEncoder(identity, version string) *encoder {
	e := &encoder{}
	e.frame.Type = dnstap.Dnstap_MESSAGE.Enum()
	e.frame.Message = &dnstap.Message{Type: &e.kind, SocketFamily: &e.family, SocketProtocol: &e.proto}
	if identity != "" {
		e.frame.Identity = []byte(identity)
	}
	if version != "" {
		e.frame.Version = []byte(version)
	}
	return e
}

// fillCommon fills in the fields that the query and the response of an exchange have in common.
func (e *encoder) fillCommon(x *dnsserver.Exchange) {
	m := e.frame.Message
	e.family = dnstap.SocketFamily_INET
	if x.Client.Addr().Is6() {
		e.family = dnstap.SocketFamily_INET6
	}
	e.proto = protocols[x.Transport]
	m.QueryAddress, m.ResponseAddress = x.Client.Addr().AsSlice(), sameFamily(x.Server.Addr(), x.Client.Addr())
	m.QueryPort, m.ResponsePort = nil, &e.serverPort
	if e.clientPort, e.serverPort = uint32(x.Client.Port()), uint32(x.Server.Port()); e.clientPort != 0 {
		m.QueryPort = &e.clientPort
	}
	e.querySec, e.querySub = split(x.Taken)
	m.QueryTimeSec, m.QueryTimeNsec = &e.querySec, &e.querySub
	m.QueryZone = nil
	if asked, ok := x.Question(); ok {
		if zone := x.Zone(asked); zone != nil {
			m.QueryZone = []byte(zone.Origin())
		}
	}
}

// sameFamily returns the address of the server if it has the same address family as the client, otherwise nil. Behind a proxy the
// families may differ, but a dnstap message has only one.
func sameFamily(server, client netip.Addr) []byte {
	if server.Is4() != client.Is4() {
		return nil
	}
	return server.AsSlice()
}

// query returns the payload for the query of an exchange. Call fillCommon first. The next call of query or response overwrites
// the payload.
func (e *encoder) query(x *dnsserver.Exchange) ([]byte, error) {
	m := e.frame.Message
	e.kind, _ = kindsOf(x)
	m.QueryMessage, m.ResponseMessage, m.ResponseTimeSec, m.ResponseTimeNsec = x.Query, nil, nil, nil
	return e.marshal()
}

// response returns the payload for the response of an exchange.
func (e *encoder) response(x *dnsserver.Exchange) ([]byte, error) {
	m := e.frame.Message
	_, e.kind = kindsOf(x)
	e.responseSec, e.responseSub = split(x.Answered)
	m.QueryMessage, m.ResponseMessage, m.ResponseTimeSec, m.ResponseTimeNsec = nil, x.Response, &e.responseSec, &e.responseSub
	return e.marshal()
}

func (e *encoder) marshal() (payload []byte, err error) {
	e.out, err = proto.MarshalOptions{}.MarshalAppend(e.out[:0], &e.frame)
	return e.out, err
}

// kindsOf returns the types of the two messages of an exchange.
func kindsOf(x *dnsserver.Exchange) (query, response dnstap.Message_Type) {
	const update = 5 // opcode (RFC 2136)
	if x.Query[2]>>3&15 == update {
		return dnstap.Message_UPDATE_QUERY, dnstap.Message_UPDATE_RESPONSE
	}
	return dnstap.Message_AUTH_QUERY, dnstap.Message_AUTH_RESPONSE
}

func split(t time.Time) (sec uint64, nsec uint32) { return uint64(t.Unix()), uint32(t.Nanosecond()) }
