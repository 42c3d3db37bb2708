package benchmark

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// nanosecondsOf repeats some work for a moment, and returns the mean time of one run.
func nanosecondsOf(work func() error) (float64, error) {
	if err := work(); err != nil { // the first run is slower
		return 0, err
	}

	began, runs := time.Now(), 0
	for ; time.Since(began) < maxRunTime; runs++ {
		if err := work(); err != nil {
			return 0, err
		}
	}
	return float64(time.Since(began).Nanoseconds()) / float64(runs), nil
}

// libraryAnswer reads a query and writes a response with one address, as a server that uses miekg/dns does.
func libraryAnswer() error {
	const packed = "\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03www\x07example\x03com\x00\x00\x01\x00\x01"
	query := new(dns.Msg)
	if err := query.Unpack([]byte(packed)); err != nil {
		return err
	}

	head := dns.RR_Header{Name: query.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 300}
	response := new(dns.Msg).SetReply(query)
	response.Compress = true
	response.Answer = []dns.RR{&dns.A{Hdr: head, A: net.IPv4(192, 0, 2, 1)}}
	_, err := response.Pack()
	return err
}

// libraryZone returns a function that parses a zone of 100,000 names with miekg/dns.
func libraryZone() func() error {
	text := sync.OnceValue(func() string {
		var zone strings.Builder
		for i := range 100_000 {
			fmt.Fprintf(&zone, "h%d 300 A 192.0.2.1\n", i)
		}
		return zone.String()
	})

	return func() error {
		parser := dns.NewZoneParser(strings.NewReader(text()), "example.com.", "")
		for more := true; more; {
			_, more = parser.Next()
		}
		return parser.Err()
	}
}
