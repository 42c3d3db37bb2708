package main

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// setup is a domain with the servers that init prepares for it.
type setup struct {
	domain string      // in lower-case ASCII, without the final dot
	hosts  []setupHost // in the order of the failover
	notify string      // URL to notify of outages; "": none
}

// setupHost is a web server that is also a name server.
type setupHost struct {
	name   string
	v4, v6 netip.Addr // at least one is set
	local  netip.Addr // its address behind NAT
}

func (h setupHost) addresses() []netip.Addr {
	return util.Filter([]netip.Addr{h.v4, h.v6}, netip.Addr.IsValid)
}

func (h setupHost) hasV4() bool { return h.v4.IsValid() }
func (h setupHost) hasV6() bool { return h.v6.IsValid() }

// all reports whether all hosts have a property.
func (s setup) all(has func(setupHost) bool) bool { return util.Count(s.hosts, has) == len(s.hosts) }

// mostHosts is the number of name servers that registries accept for a domain.
const mostHosts = 13

func parseSetup(domain string, hosts []string) (s setup, err error) {
	if s.domain, err = parseDomain(domain); err != nil {
		return s, err
	}
	if len(hosts) > mostHosts {
		return s, fmt.Errorf("a domain can have at most %d name servers: add the other web servers to the zone later",
			mostHosts)
	}

	var seen []netip.Addr
	for i, word := range hosts {
		h, err := parseHost(word)
		if err != nil {
			return s, err
		}
		for _, a := range h.addresses() {
			if slices.Contains(seen, a) {
				return s, fmt.Errorf("%s is given twice: each server needs an address of its own", a)
			}
			seen = append(seen, a)
		}
		h.name = fmt.Sprintf("ns%d", i+1)
		s.hosts = append(s.hosts, h)
	}

	if !s.all(setupHost.hasV4) && !s.all(setupHost.hasV6) {
		return s, errors.New("a server with only IPv4 and one with only IPv6 cannot replace each other. " +
			"Join the addresses of one server with a comma, as in 192.0.2.10,2001:db8::10")
	}
	return s, nil
}

// longestDomain leaves room for the longest name that the zone has.
const longestDomain = 253 - len("_steer.www.")

// parseDomain accepts a domain in any case, in Unicode, and as the URL of its home page.
func parseDomain(word string) (string, error) {
	text := strings.ToLower(word)
	for _, scheme := range []string{"http://", "https://"} {
		text = strings.TrimPrefix(text, scheme)
	}
	text = strings.TrimSuffix(strings.TrimSuffix(text, "/"), ".")
	if _, err := parseHost(text); err == nil {
		return "", fmt.Errorf("%s is an address, but the domain comes first: leeward init example.com %[1]s", text)
	}

	domain, err := zones.ALabels(text)
	if err != nil {
		return "", err
	}
	labels := strings.Split(domain, ".")
	switch {
	case len(labels) < 2 || len(domain) > longestDomain || slices.ContainsFunc(labels, isBadLabel),
		strings.Trim(labels[len(labels)-1], "0123456789") == "":
		return "", fmt.Errorf("%q is not a domain (example: example.com)", util.Cut(word))
	case labels[0] == "www" && len(labels) > 2:
		return "", fmt.Errorf("give the domain without www, as you have registered it: %s",
			strings.TrimPrefix(text, "www."))
	}
	return domain, nil
}

// isBadLabel reports whether a label cannot be part of a host name (RFC 1123 section 2.1).
func isBadLabel(label string) bool {
	return label == "" || len(label) > 63 || label != strings.Trim(label, "-") ||
		strings.ContainsFunc(label, func(r rune) bool { return r != '-' && !isLetterOrDigit(r) })
}

func isLetterOrDigit(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

// parseHost parses the addresses of one server. A private address beside a public one is its address behind NAT.
func parseHost(word string) (h setupHost, err error) {
	var addrs []netip.Addr
	for text := range strings.SplitSeq(strings.ReplaceAll(word, "+", ","), ",") {
		if _, err := steering.ParseHost(text); err == nil {
			return h, fmt.Errorf("%q is a host name: give the IP addresses of your name servers. "+
				"To steer to a cloud balancer or CDN, see hosts= in docs/guides/hosts.md", util.Cut(text))
		}

		a, err := netip.ParseAddr(strings.Trim(text, "[] "))
		if err != nil || a.Zone() != "" {
			return h, fmt.Errorf("%q is not an IP address (examples: 192.0.2.10, 2001:db8::10)", util.Cut(word))
		}
		if a = a.Unmap(); !a.IsGlobalUnicast() && !a.IsLoopback() {
			return h, fmt.Errorf("%s cannot be the address of a server", a)
		}
		addrs = append(addrs, a)
	}

	hasPublic := util.Count(addrs, isInternal) < len(addrs)
	for _, a := range addrs {
		place := &h.v6
		if hasPublic && isInternal(a) {
			place = &h.local
		} else if a.Is4() {
			place = &h.v4
		}
		if place.IsValid() {
			return h, fmt.Errorf("%s and %s cannot be one server: put a space between servers, not a comma or +", *place, a)
		}
		*place = a
	}
	return h, nil
}

// isInternal reports whether the Internet cannot reach an address. 100.64.0.0/10 is for the NAT of providers.
func isInternal(a netip.Addr) bool {
	return a.IsPrivate() || a.IsLoopback() || netip.MustParsePrefix("100.64.0.0/10").Contains(a)
}

// nameServers returns the hosts, and a single host under two names, because registrars ask for two.
func (s setup) nameServers() []setupHost {
	if len(s.hosts) > 1 {
		return s.hosts
	}
	second := s.hosts[0]
	second.name = "ns2"
	return []setupHost{s.hosts[0], second}
}

// addresses returns the addresses of all hosts, IPv4 first.
func (s setup) addresses() (list []netip.Addr) {
	for _, h := range s.hosts {
		list = append(list, h.addresses()...)
	}
	slices.SortStableFunc(list, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return list
}

func (s setup) warnings() []string {
	list := []string{fmt.Sprintf("the zone has no mail records. If %s is in use, copy its MX, TXT and all other records "+
		"into %s before you change the name servers, or its mail stops", s.domain, s.zoneFile())}

	if internal := util.Filter(s.addresses(), isInternal); len(internal) > 0 {
		list = append(list,
			fmt.Sprintf("%s is a private address, which the Internet cannot reach and registrars refuse. "+
				"For a server behind NAT, give both addresses: PUBLIC,%[1]s", internal[0]))
	}
	if len(s.hosts) == 1 {
		list = append(list,
			"with one server there is no failover, and some registries refuse two name servers with one address")
	} else if util.Count(s.hosts, setupHost.hasV4) == 1 || util.Count(s.hosts, setupHost.hasV6) == 1 {
		list = append(list, "only one server has both IPv4 and IPv6, so there is failover for only one of the two")
	}
	return list
}
