package colos

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"leeward/cmd/internal/tool"
	"leeward/cmd/leeward-bench/internal/workload"
	"leeward/internal/util"
)

// Nodes is the number of nodes, and of colos.
const Nodes = 6

const (
	origin  = "example.com"
	site    = "www." + origin + "."
	webPort = 443
	pager   = "127.0.0.1:80" // each host has its own
)

// upstream is a transit provider with a /24.
type upstream struct {
	name    string
	network [3]byte
}

func upstreams() []upstream {
	return []upstream{
		{"northway", [3]byte{192, 0, 2}},
		{"eastlink", [3]byte{198, 51, 100}},
		{"transpac", [3]byte{203, 0, 113}},
	}
}

func (u upstream) addr(host byte) netip.Addr {
	return netip.AddrFrom4([4]byte{u.network[0], u.network[1], u.network[2], host})
}

func (u upstream) witness() netip.Addr { return u.addr(254) }

// uplink is a /27 of an upstream.
type uplink struct {
	upstream
	first byte
}

func (u uplink) nameServer() netip.Addr { return u.addr(u.first + 5) }
func (u uplink) webServer() netip.Addr  { return u.addr(u.first + 10) }

// addresses returns those of the name servers, and then those of the web servers.
func addresses(uplinks []uplink) []netip.Addr {
	return append(util.Map(uplinks, uplink.nameServer), util.Map(uplinks, uplink.webServer)...)
}

type colo struct {
	name     string
	lat, lon float64
	uplinks  []uplink
	visitors netip.Addr // a /24 near it
}

func layout() (list []colo) {
	add := func(name string, lat, lon float64, via ...upstream) {
		number := byte(len(list))
		uplinks := util.Map(via, func(u upstream) uplink { return uplink{u, 32 * number} })
		list = append(list, colo{name, lat, lon, uplinks, netip.AddrFrom4([4]byte{100, 64 + number})})
	}

	all := upstreams()
	northway, eastlink, transpac := all[0], all[1], all[2]
	add("ams", 52.31, 4.76, northway)
	add("fra", 50.03, 8.57, northway, eastlink)
	add("iad", 38.94, -77.46, eastlink)
	add("sjc", 37.36, -121.93, northway)
	add("sin", 1.36, 103.99, transpac)
	add("gru", -23.43, -46.47, transpac, eastlink)
	return list
}

// roundTrip returns the time between two hosts: the colos, and then the host of the witnesses.
func (o Options) roundTrip(a, b int) time.Duration {
	if o.Nearby {
		return 0
	}

	milliseconds := [Nodes + 1][Nodes + 1]int{
		{},
		{8},
		{80, 88},
		{140, 148, 62},
		{160, 155, 220, 170},
		{190, 200, 118, 175, 330},
		{}, // witnesses are near to all
	}
	return time.Duration(milliseconds[max(a, b)][min(a, b)]) * time.Millisecond
}

// writeFiles writes the files of a node. Only the first colo has the zone, and the others follow it.
func (c colo) writeFiles(dir string, opts Options) error {
	nets := ""
	for _, c := range layout() {
		nets += fmt.Sprintf("%s/24 @%g,%g\n", c.visitors, c.lat, c.lon)
	}

	zones := filepath.Join(dir, "zones")
	err := errors.Join(
		os.MkdirAll(zones, 0o755),
		workload.TinyDatabase(filepath.Join(dir, "tiny.mmdb")),
		tool.WriteFile(filepath.Join(dir, "gossip.key"), strings.Repeat("A", 43)+"=\n", 0o600),
		tool.WriteFile(filepath.Join(dir, "nets.txt"), nets, 0o600),
		tool.WriteFile(filepath.Join(dir, "leeward.yaml"), configuration(opts), 0o600))
	if err != nil || c.name != layout()[0].name {
		return err
	}
	return tool.WriteFile(filepath.Join(zones, origin+".zone"), zone(), 0o644)
}

func zone() string {
	text := "$TTL 3600\n@ SOA ns-ams hostmaster 1 14400 3600 604800 300\n"
	for _, c := range layout() {
		text += fmt.Sprintf("@ NS ns-%s\n", c.name)
		for _, u := range c.uplinks {
			text += fmt.Sprintf("ns-%s A %s\nwww 30 A %s\n", c.name, u.nameServer(), u.webServer())
		}
	}
	return text
}

// configuration returns the leeward.yaml of all nodes. Gossip and checks have their default settings.
func configuration(opts Options) string {
	var b strings.Builder
	fmt.Fprintf(&b, `zones: {directory: zones, follow: [ns-ams]}
admin: {socket: admin.sock}
state: {directory: state}
process: {grace: 0s, user: ""}
check: {type: tcp, port: %d}
incidents: {webhooks: [{name: pager, url: "http://%s/"}]}
`, webPort, pager)

	b.WriteString("cluster:\n  key_file: gossip.key\n  nodes:\n")
	for _, c := range layout() {
		addrs := util.Map(c.uplinks, func(u uplink) string { return u.nameServer().String() })
		fmt.Fprintf(&b, "  - {name: ns-%s, colo: %[1]s, addresses: [%s]}\n", c.name, strings.Join(addrs, ", "))
	}

	b.WriteString("colos:\n")
	for _, c := range layout() {
		fmt.Fprintf(&b, "- name: %s\n  location: {lat: %g, lon: %g}\n  uplinks:\n", c.name, c.lat, c.lon)
		for _, u := range c.uplinks {
			fmt.Fprintf(&b, "  - {upstreams: [%s], prefixes: [%s/27], probe: [%s]}\n",
				u.name, u.addr(u.first), u.webServer())
		}
	}

	b.WriteString("steering:\n  geo: {nets: nets.txt, database: tiny.mmdb}\n  witnesses:\n")
	for _, u := range upstreams() {
		fmt.Fprintf(&b, "  - {upstream: %s, address: %s}\n", u.name, u.witness())
	}
	b.WriteString("  resolvers: 127.0.0.1:5353\n") // closed, so that nothing depends on the resolver of this machine
	if opts.QuickReturn {
		b.WriteString("  ramp: 0s\n  hold: 0s\n")
	}
	return b.String()
}
