package transfer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/miekg/dns"

	"leeward/zones"
	"leeward/zones/internal/rdata"
)

// query is a request to a primary.
type query struct {
	id     uint16
	origin zones.Name
	qtype  uint16
	opcode int
	msg    []byte
}

// newQuery returns a query for the apex.
func newQuery(origin zones.Name, qtype uint16) *query {
	q := &query{id: dns.Id(), origin: origin, qtype: qtype}
	q.msg = binary.BigEndian.AppendUint16(make([]byte, 0, 512), q.id)
	q.msg = append(q.msg, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0) // no flags, and one question
	q.msg = append(q.msg, origin...)
	q.msg = binary.BigEndian.AppendUint16(q.msg, qtype)
	q.msg = binary.BigEndian.AppendUint16(q.msg, dns.ClassINET)
	return q
}

// newTransfer returns a request for the changes since a version (IXFR, RFC 1995 section 3). Without a version, it
// requests the whole zone (AXFR).
func newTransfer(origin zones.Name, have *zones.Zone) *query {
	if have == nil {
		return newQuery(origin, dns.TypeAXFR)
	}
	q := newQuery(origin, dns.TypeIXFR)
	q.msg = appendSOA(q.msg, have)
	q.msg[9] = 1 // NSCOUNT
	return q
}

// appendSOA appends the SOA record in service, without compression.
func appendSOA(msg []byte, z *zones.Zone) []byte {
	soa := z.SOA()
	return rdata.AppendRecord(msg, soa.Owner, dns.TypeSOA, dns.ClassINET, soa.TTL, soa.RData(0))
}

// withEDNS adds an OPT record with options in wire form. Only then may an answer have an extended error (RFC 8914).
func (q *query) withEDNS(options ...byte) *query {
	const size = 1232 // octets that pass every network over UDP
	q.msg = append(q.msg, 0, 0, byte(dns.TypeOPT), size>>8, size&0xFF, 0, 0, 0, 0, 0, byte(len(options)))
	q.msg = append(q.msg, options...)
	q.msg[11]++ // ARCOUNT
	return q
}

// check returns why a message does not match the query. Later messages of a transfer may omit the question (RFC 5936
// section 2.2.1).
func (q *query) check(m *message, first bool) error {
	switch {
	case m.id != q.id:
		return errors.New("an answer to another query")
	case !m.response:
		return errors.New("not a response")
	case m.opcode != q.opcode:
		return fmt.Errorf("a response with opcode %d", m.opcode)
	case m.rcode != dns.RcodeSuccess:
		return &rcodeError{m.rcode, m.extended}
	case len(m.questions) == 0 && (!first || q.opcode == dns.OpcodeNotify):
		return nil
	case len(m.questions) != 1 || m.questions[0] != question{q.origin, q.qtype, dns.ClassINET}:
		return errors.New("an answer to another question")
	}
	return nil
}

// rcodeError is an answer with an error code.
type rcodeError struct {
	rcode    int
	extended string // see message.extended
}

func (r *rcodeError) Error() string {
	if r.extended == "" {
		return "it answers " + rcodeName(r.rcode)
	}
	return fmt.Sprintf("it answers %s (%s)", rcodeName(r.rcode), r.extended)
}

// RcodeOf returns the error code with which a primary has answered, if that is the cause of an error.
func RcodeOf(err error) (rcode int, ok bool) {
	if r, is := errors.AsType[*rcodeError](err); is {
		return r.rcode, true
	}
	return 0, false
}

// extendedError describes the option of RFC 8914. It quotes the text, which goes to logs and terminals.
func extendedError(option []byte) string {
	code := binary.BigEndian.Uint16(option)
	name := cmp.Or(dns.ExtendedErrorCodeToString[code], fmt.Sprint("extended error ", code))
	if text := bytes.TrimRight(option[2:], "\x00"); len(text) > 0 {
		return fmt.Sprintf("%s: %.200q", name, text)
	}
	return name
}

// headerSize is the size of a message header (RFC 1035 section 4.1.1).
const headerSize = 12

// message has the parts of a response that transfers need.
type message struct {
	id            uint16
	response      bool
	opcode        int
	authoritative bool // AA
	truncated     bool // TC
	rcode         int
	questions     []question
	answer        []record
	expire        *uint32 // seconds until the zone expires at the sender (RFC 7314); nil: not reported
	extended      string  // the first extended error, in words; "": none
}

type record struct {
	zones.Record
	class uint16
}

type question struct {
	name  zones.Name // in lower case
	qtype uint16
	class uint16
}

// parse parses a message. It rejects truncated messages, and data after the last record.
func parse(msg []byte) (*message, error) {
	if len(msg) < headerSize {
		return nil, errors.New("truncated message")
	}

	field := func(at int) uint16 { return binary.BigEndian.Uint16(msg[at:]) }
	flags := field(2)
	m := &message{
		id:            field(0),
		response:      flags&(1<<15) != 0,
		opcode:        int(flags >> 11 & 0xF),
		authoritative: flags&(1<<10) != 0,
		truncated:     flags&(1<<9) != 0,
		rcode:         int(flags & 0xF),
	}

	at := headerSize
	for range field(4) {
		name, size := rdata.UnpackName(msg, at)
		if at += size; size < 0 || at+4 > len(msg) {
			return nil, errors.New("invalid question")
		}
		m.questions = append(m.questions, question{zones.Name(name).Lower(), field(at), field(at + 2)})
		at += 4
	}

	var err error
	if m.answer, at, err = records(msg, at, field(6)); err != nil {
		return nil, err
	}
	if _, at, err = records(msg, at, field(8)); err != nil {
		return nil, err
	}
	additional, at, err := records(msg, at, field(10))
	if err != nil {
		return nil, err
	}

	if at != len(msg) {
		return nil, errors.New("data after the last record")
	}

	m.options(additional)
	return m, nil
}

// records parses the records of one section, and returns where they end.
func records(msg []byte, at int, count uint16) (all []record, end int, err error) {
	for range count {
		if at >= len(msg) {
			return nil, at, errors.New("truncated message")
		}

		r, class, next, err := zones.Unpack(msg, at)
		if err != nil && r.Type == zones.TypeALIAS && next <= len(msg) {
			r.RData, err = "", nil // the type is for private use, so the primary may have other data in it
		}
		if err != nil {
			return nil, at, fmt.Errorf("invalid record: %w", err)
		}

		all, at = append(all, record{r, class}), next
	}
	return all, at, nil
}

// options reads EDNS: the upper bits of the rcode (RFC 6891 section 6.1.3), the expiry, and extended errors.
func (m *message) options(additional []record) {
	for _, r := range additional {
		if r.Type != dns.TypeOPT {
			continue
		}

		m.rcode |= int(r.TTL>>24) << 4
		for options := []byte(r.RData); len(options) >= 4; {
			code, size := binary.BigEndian.Uint16(options), int(binary.BigEndian.Uint16(options[2:]))
			if options = options[4:]; size > len(options) {
				break
			}

			if code == dns.EDNS0EXPIRE && size == 4 {
				m.expire = new(binary.BigEndian.Uint32(options))
			}
			if code == dns.EDNS0EDE && size >= 2 && m.extended == "" {
				m.extended = extendedError(options[:size])
			}
			options = options[size:]
		}
	}
}

// rcodeName returns the mnemonic of an rcode.
func rcodeName(rcode int) string {
	return cmp.Or(dns.RcodeToString[rcode], fmt.Sprintf("rcode %d", rcode))
}

// format is the format of the answer to a transfer request.
type format uint8

const (
	unknown    format = iota // no record yet, or only the first
	upToDate                 // a single SOA: there is nothing newer
	whole                    // all records of the zone
	difference               // difference sequences (RFC 1995 section 4)
)

func (f format) String() string {
	return [...]string{"nothing", "nothing newer", "whole zone", "changes"}[f]
}

// stream reads the records of a transfer in order, and builds the zone or its changes.
//
//	so far       record                                             result
//	nothing      SOA of the zone, IXFR was requested, not newer     up to date; end
//	nothing      SOA of the zone                                    the first SOA
//	nothing      any other                                          error
//	first SOA    SOA of the current version, IXFR was requested     differences: start of removed records
//	first SOA    any other                                          whole zone, as below
//	whole zone   SOA of the zone, same serial                       end
//	whole zone   SOA of the zone, other serial                      error
//	removed      SOA of the zone                                    start of added records
//	added        SOA that this difference leads to, the first SOA   end
//	added        SOA that this difference leads to, any other       start of the next removed records
//	added        SOA of the zone, any other                         error
//	end          any                                                error, except after "up to date"
//	any          outside the zone                                   ignored, and counted
//	any          ALIAS without a valid target                       ignored
//	any          any other                                          added
type stream struct {
	origin  zones.Name
	current *zones.Zone // the version whose changes were requested; nil: the whole zone was requested
	records int         // number of records read so far
	outside int         // number of records ignored because they are outside the zone

	badAlias zones.Name // owner of the last ALIAS that was ignored; "": none

	format         format
	first          *zones.Record // the SOA at the start of the answer
	ended          bool
	assembly       *zones.Assembly
	removed, added []zones.Record // records of the current difference; each list starts with its SOA
	changes        []*zones.Change
}

// add reads the next record.
func (s *stream) add(r record) error {
	s.records++
	if s.ended {
		if s.format == upToDate {
			return nil
		}
		return errors.New("data after the last SOA")
	}

	if r.class != dns.ClassINET {
		return fmt.Errorf("a record of class %s", dns.Class(r.class))
	}

	if r.Type == dns.TypeSOA && r.Owner.Lower() != s.origin {
		return fmt.Errorf("an SOA of %s", r.Owner)
	}

	soa := r.Type == dns.TypeSOA
	switch {
	case s.first == nil:
		return s.begin(r.Record)
	case s.format == unknown:
		return s.readSecond(r)
	case soa && s.format == whole:
		return s.end(r.Record)
	case soa:
		return s.differenceSOA(r.Record)
	case !r.Owner.Within(s.origin):
		s.outside++
		return nil
	case r.Type == zones.TypeALIAS && r.RData == "":
		s.badAlias = r.Owner
		return nil
	}
	return s.put(r.Record)
}

func (s *stream) begin(r zones.Record) error {
	if r.Type != dns.TypeSOA {
		return errors.New("the transfer does not start with the SOA")
	}

	s.first = &r
	if s.current != nil && !zones.Ahead(r.Serial(), s.current.Serial()) {
		s.format, s.ended = upToDate, true
	}
	return nil
}

// readSecond handles the second record. It shows which format the transfer has (RFC 1995 section 4).
func (s *stream) readSecond(r record) error {
	if r.Type == dns.TypeSOA && s.current != nil && r.Serial() == s.current.Serial() {
		s.format, s.removed = difference, []zones.Record{r.Record}
		return nil
	}

	s.format, s.assembly = whole, zones.Assemble(s.origin).TolerateAliases()
	if err := s.assembly.Put(*s.first); err != nil {
		return err
	}

	s.records--
	return s.add(r)
}

// end handles the SOA at the end of a whole zone.
func (s *stream) end(soa zones.Record) error {
	if soa.Serial() != s.first.Serial() {
		return fmt.Errorf("the transfer starts with serial %d and ends with %d", s.first.Serial(), soa.Serial())
	}
	s.ended = true
	return nil
}

// differenceSOA handles an SOA between or after differences.
func (s *stream) differenceSOA(soa zones.Record) error {
	if s.added == nil {
		s.added = []zones.Record{soa}
		return nil
	}

	reached := s.added[0].Serial()
	change, err := zones.ChangeOf(s.origin, s.removed, s.added)
	if err != nil {
		return err
	}
	s.changes = append(s.changes, change)

	if soa.Serial() != reached {
		return fmt.Errorf("one change ends at serial %d, but the next starts at serial %d", reached, soa.Serial())
	}
	s.ended = soa.Serial() == s.first.Serial()
	s.removed, s.added = []zones.Record{soa}, nil
	return nil
}

func (s *stream) put(r zones.Record) error {
	switch {
	case s.format == whole:
		return s.assembly.Put(r)
	case s.added != nil:
		s.added = append(s.added, r)
	default:
		s.removed = append(s.removed, r)
	}
	return nil
}
