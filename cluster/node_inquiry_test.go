package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
)

// withStreams runs a node that accepts all kinds of streams.
func withStreams(t *testing.T, key []byte, r Removed) *Node {
	n := run(t, Options{Name: "a", Listen: netip.MustParseAddrPort("127.0.0.1:0"), Keys: oneKey(key)})
	n.SetRemoved(r, false)
	<-n.Ready()

	for _, l := range []net.Listener{n.Streams(), n.DNSStreams(), n.SetupStreams()} {
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				conn.Close()
			}
		}()
	}
	go func() {
		for in, err := n.AcceptInquiry(); err == nil; in, err = n.AcceptInquiry() {
			_, _ = in.Write(in.Key[:])
			in.Close()
		}
	}()
	return n
}

// opens returns the protocol of a stream that a node accepts.
func opens(ctx context.Context, n *Node, key []byte, protocols ...string) (string, error) {
	config := tlsConfigOf(oneKey(key), protocols...)
	config.ServerName = serverNameOf(key)
	s, err := streamTo{self: "b", member: "a", addr: n.Addr(), config: config}.open(ctx)
	if err != nil {
		return "", err
	}
	defer s.Close()
	return s.ConnectionState().NegotiatedProtocol, nil
}

// The log, followed zones and settings use streams. Challenges and drains use gossip.
func TestRemovedServerOpensOnlyInquiries(t *testing.T) {
	old, present := bytes.Repeat([]byte{1}, keySize), bytes.Repeat([]byte{2}, keySize)
	here := []netip.Addr{netip.MustParseAddr("127.0.0.1")}

	for name, n := range map[string]*Node{
		"its key was replaced":  withStreams(t, present, Removed{Addrs: here, Keys: oneKey(old)}),
		"its address is barred": withStreams(t, old, Removed{Addrs: here, Keys: oneKey(old), Barred: here}),
	} {
		t.Run(name, func(t *testing.T) {
			for _, protocols := range [][]string{nil, {forDNS}, {forCallback}, {forSetup}} {
				if _, err := opens(t.Context(), n, old, protocols...); err == nil {
					t.Errorf("it opens a stream for %q", protocols)
				}
			}
			if got, err := opens(t.Context(), n, old, forSetup, forDNS, forInquiry); got != forInquiry {
				t.Errorf("of several protocols it gets %q, %v", got, err)
			}

			listen, join := netip.MustParseAddrPort("127.0.0.1:0"), []string{n.Addr().String()}
			b := run(t, Options{Name: "b", Listen: listen, Keys: oneKey(old), Join: join, Established: true})
			<-b.Ready()
			if len(n.Members()) != 1 || len(b.Members()) != 1 || len(n.Sighted()) != 1 {
				t.Errorf("the members are %v, or it was not sighted", n.Members())
			}
		})
	}
}

func TestInquiryFindsCommonKey(t *testing.T) {
	key := func(octet byte) []byte { return bytes.Repeat([]byte{octet}, keySize) }
	n := withStreams(t, key(2), Removed{Keys: oneKey(key(1))})
	if _, err := opens(t.Context(), n, key(2), forSetup); err != nil {
		t.Fatal(err)
	}

	in, err := Inquire(t.Context(), nil, n.Addr(), [][]byte{key(3), key(1), key(2)})
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	var theirs Fingerprint
	if _, err := in.Read(theirs[:]); in.Key != FingerprintOf(key(1)) || theirs != in.Key {
		t.Errorf("the keys are %s and %s, %v", in.Key, theirs, err)
	}

	if _, err := Inquire(t.Context(), nil, n.Addr(), oneKey(key(3))); !errors.Is(err, errOtherKey) {
		t.Errorf("with an unknown key: %v", err)
	}
}
