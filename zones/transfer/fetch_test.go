package transfer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"leeward/zones"
)

// zoneWithSerial9 is a whole zone as AXFR returns it.
const zoneWithSerial9 = "SOA 9; @ NS ns; ns A 192.0.2.1; www A 192.0.2.9; SOA 9"

// Each row has the answers of a primary, and the result. The current version has serial 7.
func TestFetch(t *testing.T) {
	seven := smallZone(t, 7, "www A 192.0.2.7")
	soa := func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, "SOA 9")} }
	// The script transfers gives correct answers to SOA and AXFR queries, and leaves IXFR to another script.
	transfers := func(ixfr script) script {
		return func(q *dns.Msg, wire []byte, tcp bool) [][]byte {
			switch q.Question[0].Qtype {
			case dns.TypeSOA:
				return soa(q)
			case dns.TypeIXFR:
				return ixfr(q, wire, tcp)
			}
			return [][]byte{reply(t, q, zoneWithSerial9)}
		}
	}
	// axfr answers SOA queries correctly, and calls a function for all other queries.
	axfr := func(say func(q *dns.Msg) [][]byte) script {
		return func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			if q.Question[0].Qtype == dns.TypeSOA {
				return soa(q)
			}
			return say(q)
		}
	}
	const changes = "SOA 9; SOA 7; www A 192.0.2.7; SOA 9; www A 192.0.2.9; SOA 9"
	for _, row := range []struct {
		name  string
		have  *zones.Zone
		say   script
		want  string // serial, or the error
		asked string
	}{
		{"whole", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, zoneWithSerial9)} }), "9", "SOA UDP, AXFR TCP"},
		{"a message for each record, the question in the first", nil, axfr(func(q *dns.Msg) (all [][]byte) {
			for i, rr := range rrs(t, zoneWithSerial9) {
				all = append(all, reply(t, q, "", func(m *dns.Msg) {
					m.Answer = []dns.RR{rr}
					if i > 0 {
						m.Question = nil
					}
				}))
			}
			return all
		}), "9", "SOA UDP, AXFR TCP"},
		{"changes", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, changes)} }), "9", "SOA UDP, IXFR TCP"},
		{"whole zone for changes", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, zoneWithSerial9)} }), "9", "SOA UDP, IXFR TCP"},
		{"nothing newer after all", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, "SOA 7")} }), "none", "SOA UDP, IXFR TCP"},
		{"no IXFR: NOTIMP", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{reply(t, q, "", rcode(dns.RcodeNotImplemented))}
		}), "9", "SOA UDP, IXFR TCP, IXFR TCP, AXFR TCP"},
		{"no IXFR: FORMERR", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{reply(t, q, "", rcode(dns.RcodeFormatError))}
		}), "9", "SOA UDP, IXFR TCP, IXFR TCP, AXFR TCP"},
		{"no IXFR: closed", seven, transfers(func(*dns.Msg, []byte, bool) [][]byte { return nil }), "9", "SOA UDP, IXFR TCP, AXFR TCP"},
		{"changes that do not fit", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{reply(t, q, "SOA 9; SOA 7; www A 192.0.2.77; SOA 9; SOA 9")}
		}), "9", "SOA UDP, IXFR TCP, AXFR TCP"},
		{"a lone SOA for changes", seven, transfers(func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{reply(t, q, "SOA 9"), hang}
		}), "9", "SOA UDP, IXFR TCP, AXFR TCP"},
		{"same serial", seven, func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, "SOA 7")} }, "none", "SOA UDP"},
		{"behind", seven, func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, "SOA 6")} }, "none", "SOA UDP"},
		{"the SOA over TCP: TC", seven, func(q *dns.Msg, _ []byte, tcp bool) [][]byte {
			return [][]byte{reply(t, q, "SOA 7", func(m *dns.Msg) { m.Truncated = !tcp })}
		}, "none", "SOA UDP, SOA TCP"},
		{"the SOA over TCP: silence", seven, func(q *dns.Msg, _ []byte, tcp bool) [][]byte {
			if !tcp {
				return nil
			}
			return [][]byte{reply(t, q, "SOA 7")}
		}, "none", "SOA UDP, SOA UDP, SOA UDP, SOA TCP"},
		{"no EDNS", seven, func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			if q.IsEdns0() != nil {
				return [][]byte{reply(t, q, "", rcode(dns.RcodeFormatError))}
			}
			return [][]byte{reply(t, q, "SOA 7")}
		}, "none", "SOA UDP, SOA UDP"},
		{"noise before the answer", seven, func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{{1}, reply(t, q, "SOA 99", func(m *dns.Msg) { m.Id++ }), reply(t, q, "SOA 7")}
		}, "none", "SOA UDP"},
		{"REFUSED", nil, func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, "", rcode(dns.RcodeRefused))} },
			"PRIMARY: it answers REFUSED", "SOA UDP, SOA TCP"},
		{"REFUSED over UDP alone", seven, func(q *dns.Msg, _ []byte, tcp bool) [][]byte {
			if !tcp {
				return [][]byte{reply(t, q, "", rcode(dns.RcodeRefused))}
			}
			return [][]byte{reply(t, q, "SOA 7")}
		}, "none", "SOA UDP, SOA TCP"},
		{"without authority", nil, func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			return [][]byte{reply(t, q, "SOA 9", func(m *dns.Msg) { m.Authoritative = false })}
		}, "PRIMARY: it is not authoritative for the zone", "SOA UDP"},
		{"no SOA", nil, func(q *dns.Msg, _ []byte, _ bool) [][]byte { return [][]byte{reply(t, q, "@ NS ns")} },
			"PRIMARY: its answer has no SOA", "SOA UDP"},
		{"garbage", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{[]byte(strings.Repeat("garbage ", 100))} }),
			"PRIMARY: invalid question", "SOA UDP, AXFR TCP"},
		{"fewer records than said", nil, axfr(func(q *dns.Msg) [][]byte {
			m := reply(t, q, zoneWithSerial9)
			m[7]++
			return [][]byte{m}
		}), "PRIMARY: truncated message", "SOA UDP, AXFR TCP"},
		{"more than the records said", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{append(reply(t, q, zoneWithSerial9), 0)} }),
			"PRIMARY: data after the last record", "SOA UDP, AXFR TCP"},
		{"another ID", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, zoneWithSerial9, func(m *dns.Msg) { m.Id++ })} }),
			"PRIMARY: an answer to another query", "SOA UDP, AXFR TCP"},
		{"another question", nil, axfr(func(q *dns.Msg) [][]byte {
			return [][]byte{reply(t, q, zoneWithSerial9, func(m *dns.Msg) { m.Question[0].Name = "example.net." })}
		}), "PRIMARY: an answer to another question", "SOA UDP, AXFR TCP"},
		{"no question in the first message", nil, axfr(func(q *dns.Msg) [][]byte {
			return [][]byte{reply(t, q, zoneWithSerial9, func(m *dns.Msg) { m.Question = nil })}
		}), "PRIMARY: an answer to another question", "SOA UDP, AXFR TCP"},
		{"a message without records", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, "")} }),
			"PRIMARY: a message without records", "SOA UDP, AXFR TCP"},
		{"only padding in the middle", nil, axfr(func(q *dns.Msg) [][]byte {
			return [][]byte{reply(t, q, "SOA 9; @ NS ns"), reply(t, q, ""), reply(t, q, "SOA 9")}
		}), "9", "SOA UDP, AXFR TCP"},
		{"an rcode in the middle", nil, axfr(func(q *dns.Msg) [][]byte {
			return [][]byte{reply(t, q, "SOA 9; @ NS ns"), reply(t, q, "", rcode(dns.RcodeServerFailure))}
		}), "PRIMARY: it answers SERVFAIL", "SOA UDP, AXFR TCP"},
		{"closed in the middle", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, "SOA 9; @ NS ns")} }),
			"PRIMARY: the connection was closed during the transfer", "SOA UDP, AXFR TCP"},
		{"stalls in the middle", nil, axfr(func(q *dns.Msg) [][]byte { return [][]byte{reply(t, q, "SOA 9; @ NS ns"), hang} }),
			"PRIMARY: no data for 1s", "SOA UDP, AXFR TCP"},
		{"never ends", nil, axfr(func(q *dns.Msg) (all [][]byte) {
			all = append(all, reply(t, q, "SOA 9"))
			for i := range 1000 {
				all = append(all, reply(t, q, fmt.Sprintf("n%d A 192.0.2.1", i)))
			}
			return all
		}), "PRIMARY: more than 500 records", "SOA UDP, AXFR TCP"},
		{"too many octets", nil, axfr(func(q *dns.Msg) (all [][]byte) {
			all = append(all, reply(t, q, "SOA 9"))
			for i := range 100 {
				all = append(all, reply(t, q, fmt.Sprintf("n%d TXT %s", i, strings.Repeat(strings.Repeat("x", 255)+" ", 10))))
			}
			return all
		}), "PRIMARY: more than 100000 octets", "SOA UDP, AXFR TCP"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			p := start(t, row.say)
			f := &fetch{
				origin: name(t, "example.com"), current: row.have, last: row.have, primaries: []Primary{{Addr: p.addr}},
				limits: Limits{Answer: time.Second, Stall: time.Second, Whole: time.Minute, Octets: 100_000, Records: 500},
				log:    slog.New(slog.DiscardHandler),
			}
			result := f.run(t.Context())
			if got := strings.ReplaceAll(fetchText(result), p.addr.String(), "PRIMARY"); got != row.want {
				t.Errorf("%s, want %s", got, row.want)
			}
			if result.zone != nil && row.have != nil && result.zone.History()[0].At.IsZero() {
				t.Error("the change has no time")
			}
			if got := p.receivedQueries(); got != row.asked {
				t.Errorf("asked %s, want %s", got, row.asked)
			}
		})
	}
}

// fetchText formats the result of a fetch: the serial, the word none, or the error.
func fetchText(f fetchResult) string {
	switch {
	case f.err != nil:
		return f.err.Error()
	case f.zone == nil && f.answered:
		return "none"
	case f.zone == nil:
		return "neither good nor bad"
	}
	return fmt.Sprint(f.zone.Serial())
}

// Each row has the serials of several primaries, and the primary from which the zone is fetched.
func TestFetchFromSeveral(t *testing.T) {
	having := func(serial int) script {
		return func(q *dns.Msg, _ []byte, _ bool) [][]byte {
			if q.Question[0].Qtype == dns.TypeSOA {
				return [][]byte{reply(t, q, fmt.Sprintf("SOA %d", serial))}
			}
			return [][]byte{reply(t, q, fmt.Sprintf("SOA %d; @ NS ns; ns A 192.0.2.1; SOA %[1]d", serial))}
		}
	}
	broken := func(q *dns.Msg, _ []byte, _ bool) [][]byte {
		return [][]byte{reply(t, q, "", rcode(dns.RcodeServerFailure))}
	}
	for _, row := range []struct {
		primaries []script
		serial    uint32 // 0: none
		from      int
		good      bool
		failed    int
	}{
		{[]script{having(7), having(9)}, 9, 1, true, 0},
		{[]script{having(8), having(9)}, 8, 0, true, 0},
		{[]script{having(6), having(7)}, 0, 0, true, 0},
		{[]script{broken, having(9)}, 9, 1, true, 1},
		{[]script{broken, having(7)}, 0, 1, true, 1},
		{[]script{having(7), broken}, 0, 0, true, 1},
		{[]script{broken, broken}, 0, 0, false, 2},
	} {
		f := &fetch{origin: name(t, "example.com"), current: smallZone(t, 7, ""), limits: Limits{Answer: time.Second}.withDefaults(), log: slog.New(slog.DiscardHandler)}
		f.last = f.current
		for _, say := range row.primaries {
			f.primaries = append(f.primaries, Primary{Addr: start(t, say).addr})
		}
		got := f.run(t.Context())
		var serial uint32
		if got.zone != nil {
			serial = got.zone.Serial()
		}
		from := slices.IndexFunc(f.primaries, func(p Primary) bool { return p.Addr == got.from.Addr })
		if serial != row.serial || got.answered != row.good || len(got.failed) != row.failed || row.good && from != row.from ||
			(got.err != nil) != (row.failed > 0) {
			t.Errorf("%+v:\n got %d from %d, good %t, %d failed: %v", row, serial, from, got.answered, len(got.failed), got.err)
		}
	}
}

// Each row says after how many milliseconds each primary replies, and when the replies arrive. A negative number is an error. If the first
// reply is enough, the others are not waited for.
func TestInquiry(t *testing.T) {
	for _, row := range []struct {
		name    string
		replies []int
		failed  int    // the primary that failed last time; -1: none
		arrive  string // "PRIMARY at MILLISECONDS"
		silent  int    // number of primaries without a reply after the first one
		unasked int
	}{
		{"all answer", []int{10, 10, 10}, -1, "0 at 10, 1 at 20, 2 at 30, end at 30", 0, 2},
		{"the first fails", []int{-10, 10}, -1, "0 at 10, 1 at 20, end at 20", 0, 1},
		{"the first is silent", []int{8000, 10, 10}, -1, "1 at 260, 2 at 270, 0 at 8000, end at 8000", 1, 1},
		{"the first is slow", []int{300, 100}, -1, "0 at 300, 1 at 350, end at 350", 1, 0},
		{"all are silent", []int{-8000, -8000}, 1, "0 at 8000, 1 at 8250, end at 8250", 1, 0},
		{"the last is silent", []int{10, -8000}, -1, "0 at 10, 1 at 8010, end at 8010", 0, 1},
		{"the last is silent again", []int{10, -8000}, 1, "0 at 10, end at 2260", 0, 1},
	} {
		for _, all := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				q, begun := inquiry{patience: 2 * time.Second}, time.Now()
				for i := range row.replies {
					q.unasked = append(q.unasked, Primary{Addr: netip.AddrPortFrom(one.Addr(), uint16(i))})
					if i == row.failed {
						q.failed = []netip.AddrPort{q.unasked[i].Addr}
					}
				}
				q.ask = func(ctx context.Context, p Primary) (*soaAnswer, error) {
					after := time.Duration(row.replies[p.Addr.Port()]) * time.Millisecond
					select {
					case <-ctx.Done():
						return nil, ctx.Err()
					case <-time.After(after.Abs()):
					}
					if after < 0 {
						return nil, errors.New("it failed")
					}
					return &soaAnswer{}, nil
				}
				var arrived []string
				for r := range q.replies(t.Context()) {
					if arrived = append(arrived, fmt.Sprintf("%d at %d", r.from.Addr.Port(), time.Since(begun).Milliseconds())); !all {
						break
					}
				}
				want := row.arrive
				if all {
					arrived = append(arrived, fmt.Sprintf("end at %d", time.Since(begun).Milliseconds()))
				} else {
					want, _, _ = strings.Cut(row.arrive, ",")
					if len(q.silent) != row.silent || len(q.unasked) != row.unasked {
						t.Errorf("%s: after the first reply, %d are silent, and %d not queried", row.name, len(q.silent), len(q.unasked))
					}
				}
				if got := strings.Join(arrived, ", "); got != want {
					t.Errorf("%s: %s; want %s", row.name, got, want)
				}
			})
		}
	}
}
