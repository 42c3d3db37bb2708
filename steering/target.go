package steering

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// TargetID is a hash of colo, upstreams, address and check. So all nodes compute the same ID for a target.
type TargetID uint64

func (t TargetID) String() string { return fmt.Sprintf("%016x", uint64(t)) }

// Target is an address and the check that probes it.
type Target struct {
	ID     TargetID
	Uplink UplinkIndex // NoUplink for a service outside all colos
	Addr   netip.Addr
	Check  string // name of the check, see Network.CheckOf; "": the check of all uplinks, or none for a service
	Host   string // of a service that is a host, as ParseHost returns it; then Addr is zero
}

// Label returns the host or the address of a target.
func (t *Target) Label() string { return t.endpoint().String() }

// family returns the family of the address. A host counts as IPv4.
func (t *Target) family() family {
	if t.Host != "" {
		return ipv4
	}
	return familyOf(t.Addr)
}

func (t *Target) endpoint() endpoint { return endpoint{t.Addr.Unmap(), t.Host} }

// CheckType is the protocol of a probe.
type CheckType string

// Check types, as written in the configuration.
const (
	CheckTCP   CheckType = "tcp"
	CheckHTTP  CheckType = "http"
	CheckHTTPS CheckType = "https"
	CheckDNS   CheckType = "dns"
	CheckICMP  CheckType = "icmp"
	CheckExec  CheckType = "exec"
)

// Check configures how an address is probed, and how many probes change a vote.
type Check struct {
	Type CheckType
	Port uint16

	Interval time.Duration // between regular probes
	Timeout  time.Duration // of one probe
	Fall     int           // consecutive failures before the vote becomes down
	Rise     int           // consecutive successes before it becomes up
	Slow     time.Duration // slower answers count towards the state lossy, but never towards down; 0: off

	Path   string // http, https: request target
	Host   string // http, https: Host header and TLS server name; "": the address
	Status []int  // http, https: status codes that count as success
	Expect string // http, https: text that the body must contain; "": any body
	Verify bool   // https: verify the certificate

	Headers []string // http, https: "Name: value", where {file:PATH} stands for a secret
	Secrets Secrets  `json:"-" mapstructure:"-"` // of Headers; while one is missing, this node does not probe

	Name  string // dns: name to query
	Qtype string // dns: type to query, such as SOA

	Command []string // exec: the program and its arguments
}

// Secrets has the contents of the files that headers name, by their paths as written. It is never printed, and is no
// part of any ID or digest.
type Secrets map[string]string

// Format hides the secrets.
func (Secrets) Format(f fmt.State, _ rune) { fmt.Fprint(f, "(hidden)") }

// ExpandHeader replaces each {file:PATH} in a header by what secret returns for the path.
func ExpandHeader(header string, secret func(path string) string) string {
	before, rest, _ := strings.Cut(header, "{file:")
	path, after, found := strings.Cut(rest, "}")
	if !found {
		return header
	}
	return before + secret(path) + ExpandHeader(after, secret)
}

// Confidential reports whether a check may give something away to the address: a secret, or a run of a program.
func (c Check) Confidential() bool { return len(c.Headers) > 0 || c.Type == CheckExec }

// request describes in one line what a probe sends and expects. It omits the timing, so that nodes still vote on the same target while
// a new timing is deployed.
func (c Check) request() string {
	switch c.Type {
	case CheckHTTP, CheckHTTPS:
		status := slices.Clone(c.Status)
		slices.Sort(status)
		line := fmt.Sprintf("%s %d %q %q %v %v", c.Type, c.Port, c.Host, c.Path, slices.Compact(status), c.Verify)
		if c.Expect != "" || len(c.Headers) > 0 { // other checks have the IDs that earlier releases give them
			line += fmt.Sprintf(" %q %q", c.Expect, c.Headers)
		}
		return line
	case CheckExec:
		return fmt.Sprintf("%s %q", c.Type, c.Command)
	case CheckDNS:
		return fmt.Sprintf("%s %d %q %s", c.Type, c.Port, c.Name, c.Qtype)
	default:
		return fmt.Sprintf("%s %d", c.Type, c.Port)
	}
}

func (n *Network) newTargetID(u UplinkIndex, addr netip.Addr, check Check) TargetID {
	upstreams := slices.Sorted(slices.Values(n.uplinks[u].Upstreams))
	sum := sha256.Sum256(fmt.Appendf(nil, "target\x00%s\x00%s\x00%s\x00%s",
		n.colos[n.coloOf[u]].Name, strings.Join(upstreams, "+"), addr, check.request()))
	return hashToID(sum)
}

// hashToID makes the ID of a target that is no service.
func hashToID(sum [32]byte) TargetID { return TargetID(binary.BigEndian.Uint64(sum[:])) &^ serviceBit }

// Witness is an address outside the network. A node that reaches neither a witness nor another colo is blind: it cannot tell whether
// others have failed.
type Witness struct {
	ID       TargetID // as used in votes; equal on all nodes
	Upstream string
	Addr     netip.AddrPort // TCP; any reply shows that the witness is reachable, even a refusal
}

// NewWitness returns a witness behind an upstream.
func NewWitness(upstream string, addr netip.AddrPort) Witness {
	sum := sha256.Sum256(fmt.Appendf(nil, "witness\x00%s\x00%s", upstream, addr))
	return Witness{hashToID(sum), upstream, addr}
}

func (n *Network) isWitness(id TargetID) bool {
	for i := range n.witnesses {
		if n.witnesses[i].ID == id {
			return true
		}
	}
	return false
}
