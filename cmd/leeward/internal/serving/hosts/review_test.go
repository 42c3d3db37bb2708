package hosts

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestNewResolversAreAskedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, nil, giving("192.0.2.1"))
		n.Review()
		n.serve("@ ALIAS lb.example.")
		n.pass(time.Second)

		n.set(giving("192.0.2.2"))
		n.Review()
		n.pass(time.Second)
		n.expect("lb.example", "[192.0.2.1]")

		synctest.Wait()
		n.Resolver.mu.Lock()
		n.Resolvers = func() []netip.AddrPort { return []netip.AddrPort{{}, {}} }
		n.Resolver.mu.Unlock()
		n.Review()
		n.pass(time.Second)
		n.expect("lb.example", "[192.0.2.2]")
	})
}

func TestKeptAddressesEndOnAnotherDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, nil, giving("192.0.2.1"))
		n.serve("@ ALIAS lb.example.")
		n.pass(time.Second)
		n.set(failing)
		n.pass(2 * time.Minute)
		n.expectProblem("kept until 2000-01-02 00:00:00")
	})
}
