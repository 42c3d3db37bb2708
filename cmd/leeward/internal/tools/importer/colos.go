package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"leeward/steering"
)

// network contains the colos of a site, and their addresses.
type network struct {
	colos   []steering.Colo
	coloOf  map[netip.Addr]string // name of the colo of an address; "": none
	renamed map[string]string     // names of colos, by their names on the peer

	coloOfHost map[string]string   // by Group.hostWord
	hostsIn    map[string][]string // by colo
}

// layout makes the colos. Most addresses need none, because a policy can name them.
//
//	the address                                           its colo
//	is in a place of the peer, such as a datacenter       the first of these places
//	must be in one answer with others, and not with all   set-ADDRESS, with the addresses that are in the same groups
//	is one of several in a group, beside hosts            likewise
//	belongs to a name with too many for policies          likewise
//	any other                                             none
func (s *Site) layout() *network {
	n := &network{coloOf: map[netip.Addr]string{}, renamed: map[string]string{}, coloOfHost: map[string]string{},
		hostsIn: map[string][]string{}}
	taken, members := map[string]bool{}, map[string][]netip.Addr{}
	for _, c := range s.Colos {
		n.renamed[c.Name] = freeName(c.Name, taken)
	}

	for w := range s.eachPolicy() {
		for _, g := range w.Groups {
			colo := n.renamed[g.Colo]
			if colo != "" && g.Host != "" {
				if before := n.placeHost(g, colo); before != "" && before != colo {
					s.Lose(w.At, fmt.Sprintf("%s: %s in %s", w.Was, g.Host, g.Colo), "the host is also in "+before,
						"a host can be in one colo only, so clients may get other hosts or shares: "+
							"use a second name for it there, such as a CNAME of your own, and import again")
				}
			}
			for _, a := range g.Addrs {
				switch before := n.coloOf[a]; {
				case colo == "" || before == colo:
				case before == "":
					n.coloOf[a], members[colo] = colo, append(members[colo], a)
				default:
					s.Lose(w.At, fmt.Sprintf("%s: %s in %s", w.Was, a, g.Colo), "the address is also in "+before,
						"an address can be in one colo only: use different addresses, or merge the colos")
				}
			}
		}
	}

	for _, c := range s.Colos {
		if c.Name = n.renamed[c.Name]; len(members[c.Name])+len(n.hostsIn[c.Name]) > 0 {
			n.add(c, members[c.Name])
		}
	}
	for _, set := range s.sets(n) {
		n.add(Colo{Name: freeName("set-"+set[0].String(), taken)}, set)
	}
	return n
}

// eachPolicy iterates over the policies of all names, by zone and owner.
func (s *Site) eachPolicy() func(yield func(*Want) bool) {
	return func(yield func(*Want) bool) {
		for _, z := range s.Zones {
			for _, owner := range slices.Sorted(maps.Keys(z.wants)) {
				if !yield(z.wants[owner]) {
					return
				}
			}
		}
	}
}

// add adds a colo with one uplink, which is not probed: the policies have the checks.
func (n *network) add(c Colo, addrs []netip.Addr) {
	uplink := steering.Uplink{Upstreams: []string{cmp.Or(ColoName(c.Place), c.Name)}, Hosts: n.hostsIn[c.Name]}
	for _, a := range addrs {
		n.coloOf[a], uplink.Prefixes = c.Name, append(uplink.Prefixes, netip.PrefixFrom(a, a.BitLen()))
	}

	colo := steering.Colo{Name: c.Name, Unlocated: c.Location == nil, Uplinks: []steering.Uplink{uplink}}
	if c.Location != nil {
		colo.Location = *c.Location
	}
	n.colos = append(n.colos, colo)
}

// sets returns the addresses that need a colo and have none yet. Those in the same groups form one set.
func (s *Site) sets(n *network) (sets [][]netip.Addr) {
	var order []netip.Addr
	groupsOf, forced, number := map[netip.Addr][]int{}, map[netip.Addr]bool{}, 0
	for w := range s.eachPolicy() {
		large, givesAll := w.isLarge(), w.Kind == steering.PolicyNone || w.Kind == steering.PolicyAll && !w.hasAside()
		hasHosts := w.HasHosts()
		for _, g := range w.Groups {
			number++
			large := large || hasHosts && len(g.Addrs) > 1 // beside hosts, the families are not steered separately
			// The policy nearest takes a colo for one place, so each of its groups divides the sets.
			if !large && (givesAll || perFamily(g.Addrs) < 2 && w.Kind != steering.PolicyNearest) {
				continue
			}
			for _, a := range g.Addrs {
				if groupsOf[a] == nil && n.coloOf[a] == "" {
					order = append(order, a)
				}
				groupsOf[a], forced[a] = append(groupsOf[a], number), forced[a] || large
			}
		}
	}

	byGroups := map[string]int{}
	for _, a := range order {
		key := fmt.Sprint(groupsOf[a])
		if _, known := byGroups[key]; !known {
			byGroups[key], sets = len(sets), append(sets, nil)
		}
		sets[byGroups[key]] = append(sets[byGroups[key]], a)
	}
	return slices.DeleteFunc(sets, func(set []netip.Addr) bool { return perFamily(set) < 2 && !forced[set[0]] })
}

// ColoName returns a valid name for a colo: it replaces odd characters, and shortens long names.
func ColoName(name string) string {
	const longest = 100
	return strings.Map(func(r rune) rune {
		if r < 0x80 && strings.ContainsRune("-._0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", r) {
			return r
		}
		return '-'
	}, name[:min(len(name), longest)])
}

// freeName takes a clean name that is not taken yet.
func freeName(name string, taken map[string]bool) string {
	name = cmp.Or(ColoName(name), "colo")
	free := name
	for i := 2; taken[free]; i++ {
		free = fmt.Sprintf("%s-%d", name, i)
	}
	taken[free] = true
	return free
}
