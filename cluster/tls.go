package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"slices"
	"strings"
)

var errOtherKey = errors.New("the gossip keys differ (cluster.key_file)")

// isOtherKey reports whether this node or its peer refused the other's key.
func isOtherKey(err error) bool {
	// crypto/tls exports no type for the peer's refusal.
	return errors.Is(err, errOtherKey) || strings.HasSuffix(err.Error(), "remote error: tls: bad certificate")
}

// tlsConfig returns the TLS configuration for both ends of a stream between nodes. All nodes derive the same key pair
// from a gossip key. A node authenticates with the pair of the gossip key that it encrypts with. It accepts the pair of
// any gossip key that it has. Certificates only carry the public key: their names and times do not matter.
//
// Without a gossip key, the pair is well known. This is safe, because gossip then uses only loopback.
func (n *Node) tlsConfig(protocols ...string) *tls.Config {
	seeds := n.Derive("streams")
	if len(seeds) == 0 {
		seeds = [][]byte{make([]byte, ed25519.SeedSize)}
	}

	var accepted []ed25519.PublicKey
	for _, seed := range seeds {
		accepted = append(accepted, ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
	}

	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		Certificates:           []tls.Certificate{selfSigned(ed25519.NewKeyFromSeed(seeds[0]))},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection checks the key
		SessionTicketsDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			isPeers := func(k ed25519.PublicKey) bool { return k.Equal(s.PeerCertificates[0].PublicKey) }
			if !slices.ContainsFunc(accepted, isPeers) {
				return errOtherKey
			}
			return nil
		},
	}
}

// selfSigned returns a certificate for a key.
func selfSigned(key ed25519.PrivateKey) tls.Certificate {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err) // fails only for an invalid template
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// memberStream is an encrypted stream between two nodes. It begins with the name of each node. The accepting node sends
// its name when it has accepted the stream.
type memberStream struct {
	*tls.Conn
	self, peer memberAddr
}

// forDNS is the protocol (ALPN) of streams with DNS messages. Other streams do not name a protocol.
const forDNS = "dot"

// dnsStream is an accepted stream with DNS messages. It reports the TCP addresses of its connection, which access rules
// and logs need.
type dnsStream struct{ *tls.Conn }

// Close closes the connection without a TLS alert, because sending the alert could block. The peer can tell from the
// DNS messages themselves whether they are complete.
func (s dnsStream) Close() error { return s.NetConn().Close() }

func (s *memberStream) isForDNS() bool { return s.ConnectionState().NegotiatedProtocol == forDNS }

// memberAddr is the name of a node, as the address of a stream.
type memberAddr string

func (memberAddr) Network() string { return "leeward" }

func (a memberAddr) String() string { return string(a) }

func (s *memberStream) LocalAddr() net.Addr { return s.self }

func (s *memberStream) RemoteAddr() net.Addr { return s.peer }

func (s *memberStream) sendName() error {
	_, err := s.Write(append([]byte{byte(len(s.self))}, s.self...))
	return err
}

func (s *memberStream) readName() error {
	size := make([]byte, 1)
	if _, err := io.ReadFull(s, size); err != nil {
		return err
	}

	name := make([]byte, size[0])
	_, err := io.ReadFull(s, name)
	s.peer = memberAddr(name)
	return err
}
