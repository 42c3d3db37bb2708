package geodns

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/migrate"
	"leeward/steering"
)

// The keys that a label may have: first those for records, then also those for settings.
var (
	records = []string{"a", "aaaa", "alias", "cname", "mx", "ns", "txt", "spf", "srv", "ptr"}
	types   = append([]string{"max_hosts", "closest", "ttl", "health"}, records...)
)

// label converts a label. This includes labels with a target, because geodns also answers queries for these names. It omits labels
// whose target is an IP address.
func (z *zone) label(label string) error {
	n := z.labels[label]
	if !migrate.IsName(z.absoluteName(label)) {
		return n.at.Errorf("label %q is not a domain name", label)
	}
	for _, m := range n.members {
		if !slices.Contains(types, m.key) {
			z.noteIgnored(quote(label)+": record type "+quote(m.key), m, types)
		}
	}
	if name, t, targeted := z.split(label); targeted {
		z.convertTargeted(label, name, t, n)
		if t.kind == "ip" {
			return nil
		}
	}
	of, err := z.followAliases(label, n)
	if err != nil {
		return err
	}
	ttl, err := n.get("ttl").number("ttl", z.ttl, 1<<31-1)
	if err != nil {
		return err
	}
	if err := z.convertPlain(label, of, ttl); err != nil {
		return err
	}
	if err := z.addresses(label, of, ttl); err != nil {
		return err
	}
	if !z.Exists(z.absoluteName(label)) {
		z.site.Lose(n.at, quote(label)+": no records", "the name exists without records", "it does not exist, unless there is a name below it")
	}
	return nil
}

// convertTargeted converts a label that is only for the clients of a target, such as a country. It keeps only the addresses, and notes
// that other records are lost, because in Leeward only addresses can depend on the client.
func (z *zone) convertTargeted(label, name string, t target, n *node) {
	for _, m := range n.members {
		switch m.key {
		case "a", "aaaa", "ttl", "max_hosts":
		default:
			z.site.Lose(m.at, fmt.Sprintf("%s: %s", label, m.key), fmt.Sprintf("clients of %s %s get other records at %s",
				t.kind, t.of, z.Relative(z.absoluteName(name))),
				"only addresses are steered: all clients get the records without a target")
		}
	}
}

// followAliases follows the aliases of a label to the label with the records.
func (z *zone) followAliases(label string, n *node) (string, error) {
	within := []string{label}
	for {
		alias := n.get("alias")
		if alias == nil {
			return label, nil
		}
		label = strings.ToLower(strings.TrimSuffix(alias.text(), "."))
		to := z.labels[label]
		if to == nil {
			return "", alias.at.Errorf("alias: unknown label %q%s", label, steering.Hint(label, z.order))
		}
		if slices.Contains(within, label) {
			return "", alias.at.Errorf("alias: %q refers to itself", label)
		}
		within, n = append(within, label), to
	}
}

// convertPlain converts records other than addresses.
func (z *zone) convertPlain(label, of string, ttl int) error {
	n := z.labels[of]
	names, err := z.servers(n)
	if err != nil {
		return err
	}
	if len(names) > 0 && z.wouldHide(label) {
		z.site.Lose(n.get("ns").at, quote(label)+": ns", "geodns gives these NS records beside the other data at the label and below it",
			"they are left out, because they would delegate the name and hide that data")
	} else if of == label { // an alias has no name servers
		nsTTL, err := n.get("ttl").number("ttl", 86400, 1<<31-1)
		if err != nil {
			return err
		}
		for _, name := range names {
			z.Record(&dns.NS{Hdr: z.header(label, dns.TypeNS, nsTTL), Ns: name}, "", n.get("ns").at)
		}
	}
	for _, m := range n.members {
		var make func(string, int, *node) (dns.RR, error)
		switch m.key {
		case "cname":
			if err := z.cname(label, m, ttl); err != nil {
				return err
			}
			continue
		case "mx":
			make = z.mx
		case "txt", "spf":
			make = z.text(m.key)
		case "srv":
			make = z.srv
		case "ptr":
			make = z.ptr
		default:
			continue
		}
		weights := map[string]bool{}
		for _, item := range m.list() {
			rr, err := make(label, ttl, item)
			if err != nil {
				return err
			}
			if rr == nil {
				continue
			}
			weights[item.get("weight").text()] = true
			z.Record(rr, "", item.at)
		}
		if len(weights) > 1 {
			z.site.Lose(m.at, fmt.Sprintf("%s: %s: weights", z.Relative(z.absoluteName(label)), m.key),
				"an answer has some of the records, by weight", "an answer has all of them")
		}
	}
	return nil
}

// wouldHide reports whether NS records at a label would hide other data of the zone. In Leeward they are a delegation, but not in
// geodns.
func (z *zone) wouldHide(label string) bool {
	return label != "" && (z.parents[label] || slices.ContainsFunc(z.labels[label].members, func(m member) bool {
		return m.key != "ns" && slices.Contains(records, m.key)
	}))
}

// cname converts a CNAME. The value is a name, [name, weight], {cname, weight}, or a list of these. From a list, cname takes the name
// with the greatest weight.
func (z *zone) cname(label string, m member, ttl int) error {
	best, most, several := (*node)(nil), -1, len(m.list()) > 1
	list := m.list()
	if m.kind == isArray && len(m.items) == 2 && m.items[0].kind == isScalar && m.items[1].kind == isScalar && z.isNumber(m.items[1]) {
		list, several = []*node{m.node}, false
	}
	for _, item := range list {
		target, weight, err := item.splitWeight("cname")
		if err != nil {
			return err
		}
		if weight > most {
			best, most = target, weight
		}
	}
	if best == nil {
		return nil
	}
	name, err := z.name(best, true)
	if err != nil {
		return err
	}
	if several {
		z.site.Lose(m.at, z.Relative(z.absoluteName(label))+": cname: weights", "an answer has one of the CNAMEs, by weight",
			"a name can have one CNAME, now to "+name+", the heaviest; steer the addresses of the target instead")
	}
	z.Record(&dns.CNAME{Hdr: z.header(label, dns.TypeCNAME, ttl), Target: name}, "", m.at)
	return nil
}

func (z *zone) isNumber(n *node) bool {
	_, err := strconv.Atoi(n.text())
	return err == nil
}
