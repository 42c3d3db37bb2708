package health

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"leeward/cluster/probe"
	"leeward/steering"
)

func TestWarnOnceOfCopies(t *testing.T) {
	at := func(addr string, until int64) probe.Expiring {
		target := steering.Target{Addr: netip.MustParseAddr(addr)}
		return probe.Expiring{Target: target, Host: "a", Until: time.Unix(until, 0)}
	}
	list := []probe.Expiring{at("::1", 0), at("::2", 60), at("::2", 60), at("::3", 60), at("::4", 120)}

	var got []string
	warnExpiring(list, time.Unix(1, 0), func(key, text, _ string) { got = append(got, key+": "+text) })
	want := []string{
		"certificate-60: the certificate for a on ::2 expires at 1970-01-01 00:01 UTC, like 1 more",
		"certificate-120: the certificate for a on ::4 expires at 1970-01-01 00:02 UTC",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
