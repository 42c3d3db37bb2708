package delegations

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

// A step has the servers that the hoster gives, those that the node gives, and those that are down. It takes a minute.
func TestFlattening(t *testing.T) {
	addrs := func(servers string) (list []netip.Addr) {
		for _, server := range []byte(servers) {
			list = append(list, netip.AddrFrom4([4]byte{192, 0, 2, server}))
		}
		return list
	}

	const shown = "a/a/ b/b/a a/a/ "
	for steps, want := range map[string]bool{
		"a/a/ a/a/":                         false,
		"a/a/ a/b/a a/a/":                   false,
		"a/ab/ b/ab/":                       false, // the owner has changed an A record
		"a/a/ a/b/a b/b/a":                  true,
		shown + "a/b/a a/b/a":               true,
		shown + "a/b/a a/b/a a/b/a":         false,
		shown + strings.Repeat("b/a/ ", 10): true,
		shown + strings.Repeat("b/a/ ", 61): false,
	} {
		var f flattening
		now := time.Now()
		for step := range strings.FieldsSeq(steps) {
			parts := strings.Split(step, "/")
			now = now.Add(time.Minute)
			f = f.after(addrs(parts[0]), offer{addrs(parts[1]), addrs(parts[2])}, now)
		}
		if f.isShown != want {
			t.Errorf("%s: %t", steps, f.isShown)
		}
	}
}
