package probe

import (
	"crypto/x509"
	"testing"
	"time"
)

// An issuer that expires first ends the chain, unless the server has another chain.
func TestValidityOfChains(t *testing.T) {
	until := func(end int64) *x509.Certificate {
		return &x509.Certificate{NotBefore: time.Unix(0, 0), NotAfter: time.Unix(end, 0)}
	}
	short, long := []*x509.Certificate{until(90), until(10), until(900)}, []*x509.Certificate{until(90), until(900)}
	for want, chains := range map[int64][][]*x509.Certificate{10: {short}, 90: {short, long}} {
		if got := validityOf(chains); got.until.Unix() != want || got.life != 90*time.Second {
			t.Errorf("got %v, want a life of 90 s until %d", got, want)
		}
	}
}
