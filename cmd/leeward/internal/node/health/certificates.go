package health

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"leeward/cluster/probe"
	"leeward/cmd/leeward/internal/api"
)

// mostExpiring is how many certificates get a line of their own.
const mostExpiring = 5

func (m *Monitor) expiring() []probe.Expiring {
	if p := m.running.Load(); p != nil {
		return p.Expiring()
	}
	return nil
}

// Expiring returns the addresses with a certificate that has less than a sixth of its life left, and when the first one
// expires. Any goroutine may call it.
func (m *Monitor) Expiring() map[netip.Addr]time.Time {
	first := map[netip.Addr]time.Time{}
	for _, c := range slices.Backward(m.expiring()) {
		first[c.Target.Addr] = c.Until
	}
	return first
}

// reportExpiring warns once of each certificate at each address.
func reportExpiring(f *api.Findings, list []probe.Expiring, now time.Time) {
	list = slices.CompactFunc(list, func(a, b probe.Expiring) bool {
		return a.Target.Addr == b.Target.Addr && a.Host == b.Host && a.Until.Equal(b.Until)
	})

	for _, c := range list[:min(len(list), mostExpiring)] {
		verb := "expires"
		if c.Until.Before(now) {
			verb = "expired"
		}
		f.Warn("the certificate for %s on %s %s on %s UTC", cmp.Or(c.Host, "the address"), c.Target.Addr, verb,
			c.Until.UTC().Format("2006-01-02 at 15:04")).
			Do("renew the certificate on that server; a standby needs a DNS challenge (see docs/guides/acme.md)")
	}
	if more := len(list) - mostExpiring; more > 0 {
		f.Warn("other certificates expire soon, too: %d more", more)
	}
}
