package lint

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/geo"
	"leeward/zones"
)

// checkSteered checks the addresses of steered RRsets. Without this check, nobody would notice a missing address until
// its colo is needed.
func (c *check) checkSteered(s *zones.RRset) {
	if s.Type != dns.TypeA && s.Type != dns.TypeAAAA || c.src.Network == nil || c.position(s.Owner) != own {
		return
	}

	addrs := addressesOf(s)
	_, reach := c.src.Network.Reach(addrs, nil)
	if reach == nil {
		return
	}

	if s.Signatures() != nil {
		c.addFinding(rule{"steer-signed", Warning, "a signature covers the whole RRset, so no part of it can be served",
			"leave the RRset unsigned if it should be steered"},
			s, 0, "the %s records are signed in the file, so all of them are served and none is steered",
			typeName(s.Type))
		return
	}

	served := c.servedRRset(s.Owner, s.Type)
	if served == nil || served.Reach() == nil || served.Reach().ByAddress() {
		return // its policy says to serve it as written, or names its own addresses
	}

	reach = served.Reach()
	for i, a := range addrs {
		if c.src.Network.UplinkOf(a) == steering.NoUplink {
			c.addFinding(rule{"steer-outside", Warning,
				"probably it is mistyped, or its prefix is missing in the configuration",
				"correct it, or add its prefix to an uplink"},
				s, i, "%s is in no uplink, so it is never served while the other addresses are steered", a)
		}
	}

	c.families(s, reach)
	if reach.Policy() != nil {
		return // the policy chooses the colos
	}
	c.steeredSets = append(c.steeredSets, steeredRRset{s, c.colosOf(reach)})
}

// addressesOf returns the addresses of an A or AAAA RRset.
func addressesOf(s *zones.RRset) []netip.Addr {
	addrs := make([]netip.Addr, s.Len())
	for i := range addrs {
		addrs[i], _ = netip.AddrFromSlice(s.RData(i)) // the parser checked the length
	}
	return addrs
}

// steeredRRset is a steered RRset and the colos in which it has addresses.
type steeredRRset struct {
	set   *zones.RRset
	colos colos
}

type colos map[string]bool

func (c *check) colosOf(reach *steering.Reach) colos {
	in := colos{}
	for _, run := range reach.Runs() {
		in[c.src.Network.Colos()[run.Colo].Name] = true
	}
	return in
}

// missingIn lists the colos of the receiver that others lacks, separated by commas.
func (in colos) missingIn(others colos) string {
	names := util.Filter(slices.Sorted(maps.Keys(in)), func(name string) bool { return !others[name] })
	return strings.Join(names, ", ")
}

// families compares the colos of a name's A and AAAA records.
func (c *check) families(s *zones.RRset, reach *steering.Reach) {
	other := c.servedRRset(s.Owner, dns.TypeA+dns.TypeAAAA-s.Type)
	if other == nil {
		return
	}

	theirs := colos{}
	for i := range other.Len() {
		addr, _ := netip.AddrFromSlice(other.RData(i)) // checked when it was read
		if u := c.src.Network.UplinkOf(addr); u != steering.NoUplink {
			theirs[c.src.Network.Colos()[c.src.Network.ColoOf(u)].Name] = true
		}
	}

	if more := c.colosOf(reach).missingIn(theirs); more != "" {
		c.addFinding(rule{"steer-families", Warning,
			"IPv4 and IPv6 clients are sent to different colos, and one family has fewer colos left in an outage",
			"add the missing addresses if the colo has them"},
			s, 0, "the name has %s records in %s, but no %s records there",
			typeName(s.Type), more, typeName(other.Type))
	}
}

// neighbours compares steered RRsets of the same type. If most of them have addresses in a colo, it reports
// those that do not.
func (c *check) neighbours() {
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		count, all := map[string]int{}, 0
		for _, p := range c.steeredSets {
			if p.set.Type != t {
				continue
			}

			all++
			for name := range p.colos {
				count[name]++
			}
		}

		usual := colos{}
		for name, n := range count {
			if 2*n > all && n >= 2 {
				usual[name] = true
			}
		}

		for _, p := range c.steeredSets {
			if missing := usual.missingIn(p.colos); p.set.Type == t && missing != "" {
				c.addFinding(rule{"steer-missing", Warning,
					"for this name, clients near that colo are sent to a farther one, " +
						"and the colo cannot take over in an outage",
					"add its address in that colo if it is served there"},
					p.set, 0, "the name has no %s record in %s, where most steered names have one",
					typeName(t), missing)
			}
		}
	}
}

// checkClientMap checks that the configuration and the client map have the data that steered RRsets need.
func (c *check) checkClientMap() {
	if c.zone.Steered() == 0 {
		return
	}

	for _, s := range c.draft.Sets() {
		if s.Type != dns.TypeA && s.Type != dns.TypeAAAA && !isAlias(s) {
			continue
		}
		served := c.servedRRset(s.Owner, s.Type)
		if served == nil || served.Reach() == nil {
			continue
		}

		reach := served.Reach()
		if _, asn := reach.Pins(); asn && c.beside.WithoutAS {
			c.addFinding(rule{"steer-asn", Warning,
				"without a database, the autonomous systems of clients are unknown, and the pin has no effect",
				"set steering.geo.asn, or remove the pin"}, s, 0,
				"the policy has asn=, but steering.geo.asn is not set")
		}

		c.unprobedColos(s, reach)
		c.idleSpare(s, reach)

		if c.beside.Clients == nil {
			continue
		}
		if clients := c.beside.Clients(reach.Traits()); clients != nil {
			c.unknownStates(s, reach, clients)
			c.unlocated(s, reach, clients)
		}
	}
}

// idleSpare reports a spare= that gives a spare address to no client, or only to a few.
func (c *check) idleSpare(s *zones.RRset, reach *steering.Reach) {
	if reach.Policy() == nil || reach.Policy().Spare == steering.SpareNone {
		return
	}

	of := rule{"steer-spare", Warning, "when an upstream fails, clients have no second address to try",
		"add addresses behind another upstream, list them in colos, or remove spare="}
	other := dns.TypeA + dns.TypeAAAA - s.Type
	has, nearby := reach.HasSpare()
	switch near, theirs := reach.Policy().Spare == steering.SpareNear, c.servedRRset(s.Owner, other); {
	case !near && (theirs == nil || theirs.Reach() == nil):
		of.do = "give the name addresses of both families in several uplinks, or use spare=near"
		c.addFinding(of, s, 0,
			"spare=family has no effect, because the name has no steered %s records", typeName(other))
	case !has:
		c.addFinding(of, s, 0, "spare= has no effect, because the policy uses no two uplinks without a common upstream")
	case near && !nearby:
		c.addFinding(of, s, 0, "spare=near helps only clients about midway between colos, "+
			"because those with different upstreams are more than 1,000 km apart")
	}
}

// unprobedColos reports a colo that nothing probes: the configuration gives only its addresses, and the policy
// has no check=.
func (c *check) unprobedColos(s *zones.RRset, reach *steering.Reach) {
	if p := reach.Policy(); p != nil && p.Check != "" {
		return
	}

	n := c.src.Network
	for _, run := range reach.Runs() {
		if run.Uplink == steering.NoUplink || len(n.Uplinks()[run.Uplink].Probe) > 0 {
			continue
		}

		if colo := n.Colos()[n.ColoOf(run.Uplink)]; len(colo.Addresses) > 0 {
			c.addFinding(rule{"steer-unchecked", Warning, "clients stay on a dead address until you drain it",
				"add a check to the policy, such as check=https://, or set check.type in the configuration"},
				s, 0, "nothing probes the addresses in colo %s", colo.Name)
			return
		}
	}
}

func (c *check) unknownStates(s *zones.RRset, reach *steering.Reach, clients *geo.Map) {
	if reach.ClientTraits()&steering.TraitState == 0 {
		return
	}

	for _, o := range reach.Policy().PinnedStates() {
		if !clients.HasState(o) {
			c.addFinding(rule{"steer-state", Warning, "no client counts as being there, so the pin has no effect",
				"correct the code, or set steering.geo.database to a city database"},
				s, 0, "the policy pins %s-%s, but the geo database does not have this state", o.Country, o.State)
		}
	}
}

// unlocated reports colos and addresses that are chosen by distance, but have no location. It is no mistake if all
// addresses lack a location. Then they count as one site, like backends in one data centre.
func (c *check) unlocated(s *zones.RRset, reach *steering.Reach, clients *geo.Map) {
	if !reach.Spans() {
		return
	}

	of := rule{"steer-unlocated", Warning, "without a location, it gets the wrong clients or none",
		"set colos[].location, give the location in the nets file (steering.geo.nets), or use policy=failover"}
	_, colos := clients.Colos()
	var unknown []netip.Addr
	for _, run := range reach.Runs() {
		if name := c.src.Network.ColoName(run.Uplink); slices.Contains(colos, name) {
			if reach.Host(run) != "" {
				of.do = "give the colo a location in the configuration, or use policy=failover"
				c.addFinding(of, s, 0, "colo %s has no location, and its hosts give it none", name)
			} else {
				c.addFinding(of, s, 0, "colo %s has no location, and no file locates its addresses", name)
			}
			return
		}

		if addr := reach.Address(run); addr.IsValid() && run.Uplink == steering.NoUplink &&
			clients.Site(addr).At == (steering.Point{}) {
			unknown = append(unknown, addr)
		}
	}

	if len(unknown) > 0 && len(unknown) < len(reach.Runs()) {
		c.addFinding(of, s, 0, "no file locates %s, so it answers only if all located addresses are down", unknown[0])
	}
}
