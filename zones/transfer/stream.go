package transfer

import (
	"errors"
	"fmt"

	"github.com/miekg/dns"

	"leeward/zones"
)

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
