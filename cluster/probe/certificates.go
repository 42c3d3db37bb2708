package probe

import (
	"cmp"
	"crypto/x509"
	"slices"
	"time"

	"leeward/steering"
)

// validity is the time in which a certificate is valid.
type validity struct {
	until time.Time
	life  time.Duration // of the server's own certificate, even if an issuer ends it early
}

// validityOf returns the time in which a server's certificate can be verified: until its longest-lived chain breaks.
// It returns nil without a chain.
func validityOf(chains [][]*x509.Certificate) (v *validity) {
	for _, chain := range chains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if v == nil || first.NotAfter.After(v.until) {
			v = &validity{first.NotAfter, chain[0].NotAfter.Sub(chain[0].NotBefore)}
		}
	}
	return v
}

// Expiring is a certificate that has less than a sixth of its life left. ACME clients renew when a third is left, so
// their renewal has been failing for a while.
type Expiring struct {
	Target steering.Target
	Host   string // that the check asks for; "": the address
	Until  time.Time
}

// Expiring returns the expiring certificates that HTTPS checks have seen last, the most urgent first. It omits checks
// that do not verify certificates, because these keep passing.
func (p *Prober) Expiring() (list []Expiring) {
	p.mu.Lock()
	watches := p.watches
	p.mu.Unlock()

	now := p.now()
	for _, w := range watches {
		if v := w.validity.Load(); v != nil && v.until.Sub(now) < v.life/6 {
			list = append(list, Expiring{w.target, withoutPort(w.check.Host), v.until})
		}
	}

	slices.SortFunc(list, func(a, b Expiring) int {
		return cmp.Or(a.Until.Compare(b.Until), a.Target.Addr.Compare(b.Target.Addr), cmp.Compare(a.Host, b.Host))
	})
	return list
}
