package health

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"leeward/cluster/probe"
	"leeward/cmd/leeward/internal/api"
	"leeward/steering"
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

// renewAdvice says what to do about a certificate that expires.
const renewAdvice = "renew the certificate on that server; a standby needs a DNS challenge, because HTTP reaches " +
	"only the primary"

// distinct removes repetitions of a certificate for one host at one address.
func distinct(list []probe.Expiring) []probe.Expiring {
	return slices.CompactFunc(list, func(a, b probe.Expiring) bool {
		return a.Target.Addr == b.Target.Addr && a.Host == b.Host && a.Until.Equal(b.Until)
	})
}

func describeExpiring(c probe.Expiring, now time.Time) string {
	verb := "expires"
	if c.Until.Before(now) {
		verb = "expired"
	}
	return fmt.Sprintf("the certificate for %s on %s %s at %s", cmp.Or(c.Host, "the address"), c.Target.Addr, verb,
		c.Until.UTC().Format("2006-01-02 15:04 UTC"))
}

// Warnings calls warn() for the certificates that expire next. The key is the same on all nodes. Any goroutine may
// call it.
func (m *Monitor) Warnings(omit func(steering.TargetID) bool, warn func(key, text, do string)) {
	list := slices.DeleteFunc(m.expiring(), func(c probe.Expiring) bool { return omit(c.Target.ID) })
	warnExpiring(list, time.Now(), warn)
}

// warnExpiring warns once of all certificates that end at one time, which are usually copies. It omits expired ones,
// because their checks fail.
func warnExpiring(list []probe.Expiring, now time.Time, warn func(key, text, do string)) {
	list = slices.DeleteFunc(distinct(list), func(c probe.Expiring) bool { return c.Until.Before(now) })
	for n := 0; n < mostExpiring && len(list) > 0; n++ {
		first, copies := list[0], 1
		for copies < len(list) && list[copies].Until.Equal(first.Until) {
			copies++
		}
		list = list[copies:]

		text := describeExpiring(first, now)
		if copies > 1 {
			text += fmt.Sprintf(", like %d more", copies-1)
		}
		warn(fmt.Sprint("certificate-", first.Until.Unix()), text, renewAdvice)
	}
}

// reportExpiring warns once of each certificate at each address.
func reportExpiring(f *api.Findings, list []probe.Expiring, now time.Time) {
	list = distinct(list)
	for _, c := range list[:min(len(list), mostExpiring)] {
		f.Warn("%s", describeExpiring(c, now)).Do(renewAdvice)
	}
	if more := len(list) - mostExpiring; more > 0 {
		f.Warn("other certificates expire soon, too: %d more", more)
	}
}
