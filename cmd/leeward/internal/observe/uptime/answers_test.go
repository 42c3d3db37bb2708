package uptime

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"leeward/dnsserver"
	"leeward/steering/geo"
)

// asker returns a function that sends queries for a name to a server with the present view.
func (w *world) asker() func(label string, qtype uint16, times int) {
	view, server := *w.view, dnsserver.New()
	view.Tally, view.UDPSize = dnsserver.NewTally(w.network), 1232
	nets, err := geo.ParseNets("198.18.0.0/16 ams lhr\n", "nets", w.network)
	must(w.t, err)
	view.Map, err = geo.Compile(geo.Options{Network: w.network, Nets: nets})
	must(w.t, err)
	server.Publish(&view)

	return func(label string, qtype uint16, times int) {
		query, err := new(dns.Msg).SetQuestion(label+".example.com.", qtype).Pack()
		must(w.t, err)
		for range times {
			server.Answer(query, netip.MustParseAddr("198.18.0.1"), dnsserver.UDP, nil)
		}
	}
}

// expectAnswers checks the sum of each target in all spans.
func (w *world) expectAnswers(label, want string) {
	w.t.Helper()
	for _, span := range []Span{Hour, Day, Month} {
		var sums []uint64
		for i, target := range w.history(label, span).Targets {
			sums = append(sums, 0)
			for _, n := range target.Answers {
				sums[i] += n
			}
		}
		if got := fmt.Sprint(sums); got != want {
			w.t.Errorf("%s in %d s: got %s, want %s", label, span, got, want)
		}
	}
}

// Names that share a policy and its targets have their own counts, which survive a restart.
func TestAnswers(t *testing.T) {
	w := newWorld(t, records+`
_steer.app TXT "v=steer1; check=tcp://:80; policy=failover; order=203.0.113.1,203.0.113.2"
a.app A 203.0.113.1
a.app A 203.0.113.2
b.app A 203.0.113.1
b.app A 203.0.113.2
cdn CNAME one.example.net.
_steer.cdn TXT "v=steer1; policy=failover; hosts=one.example.net.,203.0.113.7"
own CNAME one.example.net.
_steer.own TXT "v=steer1; policy=failover; hosts=203.0.113.7,one.example.net."
`)
	w.view.Given = new(dnsserver.Given)
	ask := w.asker()
	ask("a.app", dns.TypeA, 3)
	ask("a.app", dns.TypeAAAA, 9)
	ask("b.app", dns.TypeA, 1)
	ask("www", dns.TypeA, 2)
	ask("geo", dns.TypeA, 4)
	ask("cdn", dns.TypeA, 5)
	ask("own", dns.TypeA, 6)
	ask("own", dns.TypeAAAA, 9)
	w.pass(70)
	w.save()

	w.fail("203.0.113.1")
	w.asker()("a.app", dns.TypeA, 7)
	w.pass(10)
	w.save()
	w.view.Given = new(dnsserver.Given)
	w.restart()

	for label, want := range map[string]string{
		"a.app": "[3 7]", "b.app": "[1 0]", "www": "[2 2]", "geo": "[4 0]", "cdn": "[5 0]", "own": "[6 0]",
	} {
		w.expectAnswers(label, want)
	}
}

// A name for which no counter is left has no figures, and not zeros.
func TestAnswersBeyondTheLimit(t *testing.T) {
	text := records
	for i := range 4000 {
		text += fmt.Sprintf("n%d A 192.0.2.10\nn%[1]d A 198.51.100.10\n", i)
	}
	w := newWorld(t, text)
	w.view.Given = new(dnsserver.Given)
	ask := w.asker()
	for i := range 4000 {
		ask(fmt.Sprint("n", i), dns.TypeA, 1)
	}
	ask("www", dns.TypeA, 1)
	w.pass(1)

	w.expectAnswers("n0", "[1 0]")
	if got := w.history("www", Hour).Targets[0].Answers; got != nil {
		t.Errorf("got %v", got)
	}
}

// A target without fresh votes has no data, and keeps the verdict that the status shows.
func TestStaleTarget(t *testing.T) {
	w := newWorld(t, records)
	w.facts.Sheets[0].Age = time.Hour
	w.publish()

	if got := w.SteeredName(nameOf("geo")[0], seesAll).Targets[0]; got.State != "no-data" || got.Stale != "up" {
		t.Errorf("got %+v", got)
	}
}
