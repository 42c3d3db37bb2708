package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"leeward/internal/nameserver"
	"leeward/internal/util"
)

// Origin is the zone that all nodes serve. Clients resolve Name, a steered name in it.
const (
	Origin = "example.com"
	Name   = "www.example.com."
)

// Zone returns the text of the zone with some steered names.
func (w World) Zone(ttl int, names []Steered) string {
	var b strings.Builder
	b.WriteString("$TTL 3600\n@ IN SOA ns1 hostmaster 1 3600 600 604800 5\n")
	for i := range w.Colos {
		fmt.Fprintf(&b, "@ IN NS ns%d\n", i+1)
	}
	for i, c := range w.Colos {
		for _, u := range w.Of(c.Name) {
			fmt.Fprintf(&b, "ns%d IN A %s\n", i+1, w.Server(u))
		}
	}
	for _, name := range names {
		for _, u := range w.Uplinks() {
			fmt.Fprintf(&b, "%s %d IN A %-9s ; %s\n", name.Name, ttl, w.Web(u), u)
			if w.V6 && name.Name == Name {
				fmt.Fprintf(&b, "%s %d IN AAAA %s\n", name.Name, ttl, V6(w.Web(u)))
			}
		}
		if name.Policy != "" {
			fmt.Fprintf(&b, "_steer.%s IN TXT \"v=steer1; %s\"\n", name.Name, name.Policy)
		}
	}
	if w.Visited {
		b.WriteString(w.visitedRecords(ttl))
	}
	return b.String()
}

// Nets returns the text of the nets file, which locates the clients.
func (w World) Nets() string {
	var b strings.Builder
	for _, e := range w.Eyeballs {
		fmt.Fprintf(&b, "%s @%g,%g\n", e.Prefix, e.Lat, e.Lon)
	}
	for _, c := range w.Colos {
		fmt.Fprintf(&b, "%s @%g,%g\n", w.ClientPrefix(c.Name), c.Lat, c.Lon)
	}
	for _, p := range Crowd() {
		fmt.Fprintf(&b, "%s @%g,%g\n", p, crowdLocation.Lat, crowdLocation.Lon)
	}
	return b.String()
}

// Settings change the configuration of a node for a scenario.
type Settings struct {
	MissingColo string        // colo that is left out of the configuration
	Ramp        time.Duration // value of steering.ramp
	Recovery    time.Duration // value of steering.hold; 0: 10 minutes
	Kernel      bool          // the kernel answers, too, at all uplinks and without rate limit
	Beacon      bool          // evidence from clients moves them; needs CertificateFiles
	QuietPort   bool          // the node also answers on QuietPort
	NSID        string        // value of dns.nsid
	Zones       string        // keys of the group zones; "": only the directory
	Voters      []string      // colos whose nodes must store dynamic records; empty: there are none
	DiskSize    int           // size in MiB of a file system for the state of this node only; 0: the state is on the disk of the host
}

// QuietPort is the port of name servers that floods do not reach. There the laboratory notices changed answers without delay.
const QuietPort = 5353

// Configuration returns the text of leeward.yaml for the node in a colo.
func (w World) Configuration(colo string, set Settings) string {
	var b strings.Builder
	fmt.Fprintf(&b, "node: {name: %s, colo: %s}\n", w.NodeName(colo), colo)
	listen := "\"0.0.0.0:53\""
	if set.QuietPort {
		listen += fmt.Sprintf(", \"0.0.0.0:%d\"", QuietPort)
	}
	kernel := ""
	if set.Kernel {
		kernel = fmt.Sprintf(", xdp: {interfaces: [%s]}, limit: {mode: \"off\"}", strings.Join(w.Colo(colo).Upstreams, ", "))
	}
	fmt.Fprintf(&b, "dns: {listen: [%s], nsid: %q%s}\nzones: {%s}\n", listen, set.NSID, kernel, cmp.Or(set.Zones, "directory: zones"))
	fmt.Fprintf(&b, "cluster:\n  listen: 0.0.0.0:7946\n  key_file: gossip.key\n  advertise: [%s]\n  join: [%s]\n",
		list(w.servers(w.Of(colo))), list(w.servers(w.Uplinks())))
	if len(set.Voters) > 0 {
		fmt.Fprintf(&b, "  voters: [%s]\n", strings.Join(w.nodeNames(set.Voters), ", "))
	}
	if set.Beacon {
		fmt.Fprintf(&b, "beacon: {%s, listen: \"0.0.0.0:8443\", tls: {certificate: %s, key: %s}}\n",
			beaconKeys, CertificateFile, KeyFile)
	}
	return b.String() + w.commonKeys(set)
}

// commonKeys returns the part of leeward.yaml that does not depend on where a node runs.
func (w World) commonKeys(set Settings) string {
	var b strings.Builder
	b.WriteString(ProcessKeys)
	b.WriteString("check: {type: http, port: 80, path: /healthz, slow: 0s}\n")
	b.WriteString("checks: [{check: site, type: http, port: 80, path: /healthz}]\n")
	fmt.Fprintf(&b, "steering:\n  ramp: %s\n  hold: %s\n  geo: {nets: nets.txt}\n  witnesses:\n", set.Ramp, cmp.Or(set.Recovery, 10*time.Minute))
	for _, upstream := range w.Upstreams {
		witness, _ := w.Witness(upstream)
		if slices.ContainsFunc(w.Uplinks(), func(u Uplink) bool { return u.Upstream == upstream && u.Colo != set.MissingColo }) {
			fmt.Fprintf(&b, "    - {upstream: %s, address: \"%s:80\"}\n", upstream, witness)
		}
	}
	b.WriteString("colos:\n")
	for _, c := range w.Colos {
		if c.Name == set.MissingColo {
			continue
		}
		fmt.Fprintf(&b, "  - name: %s\n    location: {lat: %g, lon: %g}\n    uplinks:\n", c.Name, c.Lat, c.Lon)
		for _, u := range w.Of(c.Name) {
			prefixes, probe := w.Prefix(u).String(), w.Web(u).String()
			if w.V6 {
				prefixes, probe = prefixes+", \""+V6Text(prefixes)+"\"", probe+", \""+V6Text(probe)+"\""
			}
			fmt.Fprintf(&b, "      - {upstreams: [%s], prefixes: [%s], probe: [%s]", u.Upstream, prefixes, probe)
			if set.Beacon {
				fmt.Fprintf(&b, ", beacon: \"https://%s:8443/ping\"", pingHost(u))
			}
			b.WriteString("}\n")
		}
	}
	return b.String()
}

// The key that signs dynamic updates in scenarios that configure it: its name, and its secret in base64.
const (
	UpdateKey    = "acme.example.net."
	UpdateSecret = "c2l4dGVlbiBvY3RldHMhIQ=="
)

// Resolver returns the resolver for an address. Only ResolverHost sends client subnets.
func (w World) Resolver(addr netip.Addr) nameserver.Program {
	options := []string{"outgoing-interface: " + addr.String(), "do-ip6: no", "qname-minimisation: no",
		"cache-min-ttl: 0", "prefetch: no", "serve-expired: no"}
	for _, e := range w.Eyeballs {
		options = append(options, fmt.Sprintf("access-control: %s allow", e.Prefix))
	}
	if addr.As4()[3] == ResolverHost {
		options = append(options, `module-config: "subnetcache iterator"`,
			"send-client-subnet: 10.0.0.0/8", "client-subnet-always-forward: yes")
	} else {
		options = append(options, `module-config: "iterator"`)
	}

	zone := w.zoneFromNodes("stub-prime: no", "stub-no-cache: no")
	return nameserver.Unbound(nameserver.Config{Options: options, Zones: []nameserver.Zone{zone}})
}

// zoneFromNodes returns the zone for another name server, which gets it from all nodes.
func (w World) zoneFromNodes(options ...string) nameserver.Zone {
	return nameserver.Zone{Name: Origin, From: util.Map(w.servers(w.Uplinks()), Port53), Options: options}
}

// Port53 returns where a name server with an address listens.
func Port53(addr netip.Addr) netip.AddrPort { return netip.AddrPortFrom(addr, 53) }

func (w World) servers(uplinks []Uplink) []netip.Addr {
	return util.Map(uplinks, w.Server)
}

func list(addrs []netip.Addr) string {
	return strings.Join(util.Map(addrs, netip.Addr.String), ", ")
}

// In scenarios without colos, each colo of the world is only a rented host, and its upstream is the hoster. The nodes
// know nothing of either.

// Healthy is a text in the health page of a web server that works.
const Healthy = "is healthy"

// ASFile is the name of the database of autonomous systems in a node's directory.
const ASFile = "asn.mmdb"

// Host returns the only uplink of a host.
func (w World) Host(colo string) Uplink { return w.Of(colo)[0] }

// HostConfiguration returns the text of a leeward.yaml without colos, for all nodes.
func (w World) HostConfiguration() string {
	return w.configurationWithoutColos("", fmt.Sprintf("geo: {asn: %s}", ASFile))
}

func (w World) configurationWithoutColos(zones, steering string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "zones: {directory: zones%s}\ncluster:\n  key_file: gossip.key\n  nodes:\n", zones)
	for _, colo := range w.Names() {
		fmt.Fprintf(&b, "    - {name: %s, addresses: %s}\n", w.NodeName(colo), w.Server(w.Host(colo)))
	}

	fmt.Fprintf(&b, "steering: {ramp: 0s, hold: 0s, %s}\n", steering)
	return b.String() + ProcessKeys
}

// ProcessKeys is the part of leeward.yaml that keeps a node in its directory, and makes its log readable as JSON.
const ProcessKeys = `admin: {listen: "", socket: admin.sock}
state: {directory: state}
log: {level: info, format: json}
process: {grace: 0s, user: ""}
`

// FailoverZone returns a zone in which each primary has a name that fails over to the standby. The first is Name.
func (w World) FailoverZone(check string, primaries []netip.Addr, standby netip.Addr) string {
	zone := w.Zone(0, nil)
	for i, primary := range primaries {
		name := Name
		if i > 0 {
			name = fmt.Sprintf("customer%d", i)
		}
		zone += fmt.Sprintf("%s 30 IN A %s\n%[1]s 30 IN A %[3]s\n", name, primary, standby)
		zone += fmt.Sprintf("_steer.%s IN TXT \"v=steer1; check=%s; policy=failover; order=%s,%s\"\n",
			name, check, primary, standby)
	}
	return zone
}

// Customers returns the addresses of many further web servers on an uplink.
func (w World) Customers(u Uplink) (list []netip.Addr) {
	for i := range byte(100) {
		list = append(list, w.on(u, 100+i))
	}
	return list
}

// AS returns the number of an upstream's autonomous system, from the range for documentation (RFC 5398).
func (w World) AS(upstream string) uint32 { return 64496 + uint32(w.upstream(upstream)) }

// ASDatabase returns a database in which each uplink is in the autonomous system of its upstream.
func (w World) ASDatabase() (string, error) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{
		DatabaseType:            "GeoLite2-ASN",
		IncludeReservedNetworks: true,
		BuildEpoch:              1,
	})
	if err != nil {
		return "", err
	}

	for _, u := range w.Uplinks() {
		p := w.Prefix(u)
		err := tree.Insert(&net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), 32)}, mmdbtype.Map{
			"autonomous_system_number":       mmdbtype.Uint32(w.AS(u.Upstream)),
			"autonomous_system_organization": mmdbtype.String(u.Upstream),
		})
		if err != nil {
			return "", err
		}
	}

	var b bytes.Buffer
	_, err = tree.WriteTo(&b)
	return b.String(), err
}
