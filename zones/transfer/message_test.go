package transfer

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// Each row has the records of a transfer, and the result: the format, the serial and the number of records, or the error. If changes
// are requested, the current version has serial 7, and www at 192.0.2.7.
func TestStream(t *testing.T) {
	const full = "SOA 9; @ NS ns; ns A 192.0.2.1; "
	for _, row := range []struct{ asked, records, want string }{
		{"AXFR", full + "SOA 9", "whole zone 9, 3 records"},
		{"AXFR", full + "www A 192.0.2.2; www A 192.0.2.2; SOA 9", "whole zone 9, 4 records"},
		{"AXFR", full + "other.example.net. A 192.0.2.2; SOA 9", "whole zone 9, 3 records, 1 left out"},
		{"AXFR", full + "SOA 10", "the transfer starts with serial 9 and ends with 10"},
		{"AXFR", full + "SOA 9; www A 192.0.2.2", "data after the last SOA"},
		{"AXFR", full, "not at its end"},
		{"AXFR", "@ NS ns; SOA 9", "the transfer does not start with the SOA"},
		{"AXFR", "www SOA ns host 9 1 1 1 1", "an SOA of www.example.com."},
		{"AXFR", full + "www SOA ns host 9 1 1 1 1", "an SOA of www.example.com."},
		{"AXFR", "SOA 9; SOA 9", "zone example.com: \"@\": no NS record at the apex"},
		{"AXFR", "SOA 9; www CH A 192.0.2.1", "a record of class CH"},
		{"AXFR", full + "www CNAME ns; www A 192.0.2.1", `zone example.com: "www": CNAME beside other data`},
		{"IXFR", "SOA 7", "nothing newer"},
		{"IXFR", "SOA 6; @ NS ns", "nothing newer"},
		{"IXFR", full + "SOA 9", "whole zone 9, 3 records"},
		{"IXFR", "SOA 9; SOA 7; SOA 9; SOA 9", "changes 9, 4 records"},
		{"IXFR", "SOA 8; SOA 7; www A 192.0.2.7; SOA 8; www A 192.0.2.8; SOA 8", "changes 8, 4 records"},
		{"IXFR", "SOA 9; SOA 7; www A 192.0.2.7; SOA 8; www A 192.0.2.8; SOA 8; www A 192.0.2.8; SOA 9; SOA 9", "changes 9, 3 records"},
		{"IXFR", "SOA 9; SOA 7; SOA 8; SOA 9; SOA 9", "one change ends at serial 8, but the next starts at serial 9"},
		{"IXFR", "SOA 9; SOA 7; SOA 8; SOA 8; SOA 9", "not at its end"},
		{"IXFR", "SOA 9; SOA 7; www A 192.0.2.9; SOA 9; SOA 9",
			"zone example.com: a change from serial 7 to 9: it removes www A, which does not exist"},
		{"IXFR", "SOA 9; SOA 7; @ NS ns; SOA 9; SOA 9", "zone example.com: a change from serial 7 to 9: \"@\": no NS record at the apex"},
		{"IXFR", "SOA 9", "not at its end"},
		{"IXFR", "SOA 9; SOA 7", "not at its end"},
		{"IXFR", "SOA 9; SOA 7; SOA 9; SOA 9; SOA 9", "data after the last SOA"},
	} {
		s := &stream{origin: name(t, "example.com")}
		if row.asked == "IXFR" {
			s.current = smallZone(t, 7, "www A 192.0.2.7")
		}
		if got := outcome(t, s, row.records); got != row.want {
			t.Errorf("%s: %s:\n got %s\nwant %s", row.asked, row.records, got, row.want)
		}
	}
}

func outcome(t *testing.T, s *stream, records string) string {
	for _, rr := range rrs(t, records) {
		if err := s.add(recordOf(t, rr)); err != nil {
			return err.Error()
		}
	}
	if !s.ended {
		return "not at its end"
	}
	f := &fetch{origin: s.origin, current: s.current, last: s.current}
	z, err := f.build(s)
	switch {
	case err != nil:
		return err.Error()
	case z == nil:
		return s.format.String()
	case s.outside > 0:
		return fmt.Sprintf("%s %d, %d records, %d left out", s.format, z.Serial(), z.Records(), s.outside)
	}
	return fmt.Sprintf("%s %d, %d records", s.format, z.Serial(), z.Records())
}

// After many changes a zone has the content of the last version.
func TestChangesEndEqual(t *testing.T) {
	versions := []*zones.Zone{smallZone(t, 1, "")}
	text := ""
	for i := 2; i <= 50; i++ {
		versions = append(versions, smallZone(t, i, fmt.Sprintf("www A 192.0.2.%d; n%d TXT x", i, i%7)))
	}
	last := versions[len(versions)-1]
	text = "SOA 50;"
	for i, v := range versions[1:] {
		c := zones.Between(versions[i], v)
		text += fmt.Sprintf("SOA %d;%sSOA %d;%s", c.From(), texts(c.Removed), c.To(), texts(c.Added))
	}
	s := &stream{origin: name(t, "example.com"), current: versions[0]}
	if got := outcome(t, s, text+"SOA 50"); got != "changes 50, 5 records" {
		t.Fatal(got)
	}
	z, err := (&fetch{current: versions[0]}).build(s)
	if err != nil || z.Digest() != last.Digest() || z.Serial() != last.Serial() {
		t.Errorf("content %s, want %s; %v", z.Digest(), last.Digest(), err)
	}
	if c, known := z.Since(1); !known || c.To() != 50 {
		t.Error("the change is not in the history")
	}
}

// FuzzTransfer reads random octets as messages of a transfer over TCP. The result must be an error, or a newer zone than the current
// one.
func FuzzTransfer(f *testing.F) {
	q := new(dns.Msg).SetQuestion("example.com.", dns.TypeAXFR)
	for _, records := range []string{zoneWithSerial9, "SOA 9; SOA 7; www A 192.0.2.7; SOA 9; www A 192.0.2.9; SOA 9", "SOA 7"} {
		m := reply(f, q, records)
		seed := append(binary.BigEndian.AppendUint16(nil, uint16(len(m))), m...)
		f.Add(seed, true)
		f.Add(append(seed, seed...), false)
	}
	seven := smallZone(f, 7, "www A 192.0.2.7")
	f.Fuzz(func(t *testing.T, octets []byte, changes bool) {
		s := &stream{origin: name(t, "example.com")}
		if changes {
			s.current = seven
		}
		for len(octets) >= 2 && !s.ended {
			size := min(int(binary.BigEndian.Uint16(octets)), len(octets)-2)
			m, err := parse(octets[2 : 2+size])
			if err != nil {
				return
			}
			for _, r := range m.answer {
				if s.add(r) != nil {
					return
				}
			}
			octets = octets[2+size:]
		}
		if !s.ended {
			return
		}
		z, err := (&fetch{origin: s.origin, current: s.current, last: s.current}).build(s)
		if err != nil || z == nil {
			return
		}
		if z.Serial() != s.first.Serial() || changes && !zones.Ahead(z.Serial(), seven.Serial()) {
			t.Errorf("serial %d of a transfer to %d", z.Serial(), s.first.Serial())
		}
	})
}
