package plan

import (
	"fmt"
	"net/netip"
	"strings"

	"leeward/internal/nameserver"
)

// Provider runs load balancers or a CDN, with a name server of its own. All providers are in the first eyeball network.
type Provider byte

// The providers.
const (
	First Provider = iota
	Second
	Third
	CDN
	Providers = iota // their number
)

// ProviderTTL is the TTL of the providers' answers in seconds.
const ProviderTTL = 5

// Zone returns the provider's zone. All names in it have the same addresses.
func (p Provider) Zone() string { return [...]string{"one", "two", "three", "cdn"}[p] + ".example." }

// Host returns the name of the provider's balancer.
func (p Provider) Host() string { return "lb." + p.Zone() }

// Server returns the address of the provider's name server.
func (p Provider) Server() netip.Addr { return europe.Host(20 + byte(p)) }

// ProviderWebs is the number of web servers of each provider.
const ProviderWebs = 4

// Web returns the address of one of the provider's web servers, from 0.
func (p Provider) Web(i int) netip.Addr { return europe.Host(100 + 10*byte(p) + byte(i)) }

// Usual returns the addresses that the provider gives to a resolver. The CDN has another one for each colo.
func (p Provider) Usual(resolver netip.Addr) []netip.Addr {
	switch {
	case p != CDN:
		return []netip.Addr{p.Web(0), p.Web(1)}
	case colosPrefix.Contains(resolver):
		return []netip.Addr{p.Web(int(resolver.As4()[1]))}
	}
	return []netip.Addr{p.Web(0)}
}

// Silence drops all packets from the colos to some addresses.
func (w World) Silence(addrs ...netip.Addr) Fault {
	fault := Fault{}
	for _, u := range w.Uplinks() {
		fault[u.Upstream] = []string{fmt.Sprintf("ip daddr { %s } %s", list(addrs), drop)}
	}
	return fault
}

// The names in ProviderZone, besides Name.
const (
	Apex      = Origin + "."      // an ALIAS to Name, which fails over among the balancers, and then to the CDN
	Shop      = "shop." + Apex    // an ALIAS to the first provider, without a policy
	ByAddress = "address." + Apex // fails over from an address of the first provider to one of the second
	Edge      = "edge." + Apex    // fails over from the CDN to the second provider
	FlatEdge  = "flat." + Apex    // an ALIAS to Edge
)

// ProviderZone returns a zone whose names lead to the providers.
func (w World) ProviderZone() string {
	const policy = `IN TXT "v=steer1; check=http:///healthz; policy=failover; `
	return w.Zone(0, nil) + strings.Join([]string{
		"$TTL 5",
		fmt.Sprintf("%s IN CNAME %s", Name, First.Host()),
		fmt.Sprintf(`_steer.%s %shosts=%s,%s,%s; fallback=%s"`,
			Name, policy, First.Host(), Second.Host(), Third.Host(), CDN.Host()),
		fmt.Sprintf("%s IN ALIAS %s", Apex, Name),
		fmt.Sprintf("%s IN ALIAS shops.%s", Shop, First.Zone()),
		fmt.Sprintf("%s IN A %s\n%[1]s IN A %[3]s", ByAddress, First.Web(0), Second.Web(0)),
		fmt.Sprintf(`_steer.%s %sorder=%s,%s"`, ByAddress, policy, First.Web(0), Second.Web(0)),
		fmt.Sprintf("%s IN CNAME %s", Edge, CDN.Host()),
		fmt.Sprintf(`_steer.%s %shosts=%s,%s"`, Edge, policy, CDN.Host(), Second.Host()),
		fmt.Sprintf("%s IN ALIAS %s\n", FlatEdge, Edge),
	}, "\n")
}

// OwnResolver is where a node finds the resolver on its host.
var OwnResolver = netip.MustParseAddrPort("127.0.0.1:5300")

// ProviderConfiguration returns the text of a leeward.yaml for nodes that resolve the names of providers. zones has
// more keys of that group, each with a comma before it.
func (w World) ProviderConfiguration(zones string) string {
	steering := fmt.Sprintf(`resolvers: ["%s"], allow_targets: [%s, 127.0.0.0/8]`, OwnResolver, europe.Prefix)
	return w.configurationWithoutColos(zones, steering)
}

// Keys for ProviderConfiguration.
var (
	Signed      = ", signing: [{secret_file: " + SigningKey + "}]"
	Transferred = ", transfer: [{prefixes: [0.0.0.0/0]}]"
)

// ProviderResolver returns a resolver for an address that knows the providers. If it gets the key of the zone, it
// validates the zone, and caches so briefly that clients see nearly every answer of the nodes.
func (w World) ProviderResolver(addr netip.Addr, key string) nameserver.Program {
	options := []string{
		"access-control: 0.0.0.0/0 allow", "do-ip6: no", "qname-minimisation: no", "val-log-level: 2",
		"infra-host-ttl: 2", // or it would avoid a server that was silent for a quarter of an hour
	}
	if key != "" {
		options = append(options,
			"outgoing-interface: "+addr.String(), fmt.Sprintf("trust-anchor: %q", key), "cache-max-ttl: 1")
	}

	zones := []nameserver.Zone{w.zoneFromNodes()}
	for p := range Provider(Providers) {
		zones = append(zones, nameserver.Zone{Name: p.Zone(), From: []netip.AddrPort{Port53(p.Server())}})
	}
	return nameserver.Unbound(nameserver.Config{Options: options, Zones: zones})
}
