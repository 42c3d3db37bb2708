package incidents

import (
	"slices"
	"testing"
	"time"

	"leeward/cmd/leeward/internal/incidents/notification"
	"leeward/dnsserver"
	"leeward/internal/util"
)

// ages returns for how many seconds each part of the newest incident has been in trouble.
func (h *hosting) ages() []int {
	s := &Snapshot{View: &dnsserver.View{Network: h.network, Verdicts: h.verdicts}}
	parts := s.parts(shown(&h.log.Incidents[0]), nil, situation{now: h.now, log: h.log})
	ages := util.Map(parts, func(p notification.Part) int { return int(h.now.Sub(p.Since).Seconds()) })
	slices.Sort(ages)
	return ages
}

// Each of many addresses has its own clock, and an address with an incident of its own is not among them.
func TestPartsOfManyAddresses(t *testing.T) {
	h := newHosting(t)
	ids := h.customers(20, 40)
	h.set(ids[:1], "status 503", 1)
	h.run(5 * time.Minute)

	h.set(ids[1:10], "status 503", 3)
	h.run(7 * time.Second)
	h.expect(2, "many addresses", "10.20.0.0 is down")
	if got, want := h.ages(), []int{8, 8, 8, 9, 9, 9, 10, 10, 10}; !slices.Equal(got, want) {
		t.Errorf("the ages are %v, want %v", got, want)
	}
}
