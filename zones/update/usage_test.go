package update

import (
	"math/rand/v2"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

// State.Usage is the reference.
func TestMeter(t *testing.T) {
	s, server := &State{}, Server{Files: &zones.Set{}, Network: testNetwork(t), Now: epoch}
	origins := []string{"z.", "a.z.", "b.z.", "a.b.z.", "*.z.", "y."}
	scopes := []Scope{nil, {}, {name(t, "*.")}, {name(t, "z.")}, {name(t, "*.z.")}, {name(t, "y."), name(t, "*.b.z.")}}

	var meter Meter
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 500 {
		origin := origins[random.IntN(len(origins))]
		create := request(t, "+"+origin+" 60 SOA ns.example. host.z. 1 2 3 4 5", "+"+origin+" 60 NS ns.example.")
		create.Order = Create
		note := Note{name(t, origin), dns.TypeNS, Comments, make([]string, random.IntN(3))}
		r := []Request{
			create, {Order: Delete}, {Order: Restore}, {Notes: []Note{note}}, request(t, "+"+origin+" 60 A 192.0.2.1"),
		}[random.IntN(5)]
		r.Zone, r.Strict = name(t, origin), true

		server.Now = server.Now.Add(KeepDeleted / 20)
		entry, _ := server.Evaluate(s, []Request{r})
		s = s.With(entry)
		for _, scope := range scopes {
			if got, want := meter.Usage(s, scope, server.Files), s.Usage(scope, server.Files); got != want {
				t.Fatalf("step %d: %q uses %+v, want %+v", step, scope, got, want)
			}
		}
	}
}
