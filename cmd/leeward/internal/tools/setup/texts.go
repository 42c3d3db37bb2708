package setup

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
)

// notifyFile has the URL to notify, which is secret.
const notifyFile = "notify.url"

// sharedFiles returns the files that all hosts have. The first is the configuration.
func (s Plan) sharedFiles() []file {
	files := []file{{configName, s.configuration(), public}, {keyName, s.key, secret}}
	if s.notify != "" {
		files = append(files, file{notifyFile, s.notify + "\n", secret})
	}
	return files
}

// primaryFiles returns all files of the primary.
func (s Plan) primaryFiles(isNew bool) []file {
	files := append(s.sharedFiles(), s.zoneFiles()...)
	if isNew && len(s.hosts) > 1 {
		files = append(files, file{state.NewFile, state.NewText(), public})
	}
	return files
}

// configuration returns the text of leeward.yaml.
func (s Plan) configuration() string {
	var b strings.Builder
	b.WriteString("# Configuration of the Leeward DNS server, the same on all hosts. All keys: leeward.yaml(5).\n\n")
	b.WriteString("zones:\n  directory: zones\n")
	if len(s.hosts) > 1 {
		b.WriteString("  # The file of a zone is on one host, and the others follow it. Keep this line when you add others.\n")
		fmt.Fprintf(&b, "  follow: [%s]\n", hostNames(s.hosts))
	}

	fmt.Fprintf(&b, `
cluster:
  key_file: gossip.key
  # The token for the console. To revoke it, remove this line on all hosts, and run: leeward reload --config-too
  first_token_sha256: "%s"
  # Changes in the console need more than half of these hosts.
  voters: [%s]
`, s.tokenHash, hostNames(s.voters()))
	if !s.all(host.hasV4) || s.all(host.hasV6) { // with both families, the nodes hear each other if one fails
		b.WriteString("  listen: \"[::]:7946\"\n")
	}

	b.WriteString("  # Each host finds its entry by its own address. Behind NAT, add that address to the entry, as in local: 10.0.0.5.\n")
	b.WriteString("  nodes:\n")
	for _, h := range s.hosts {
		quoted := util.Map(h.addresses(), func(a netip.Addr) string { return `"` + a.String() + `"` })
		fmt.Fprintf(&b, "    - {name: %s, addresses: [%s]", h.name, strings.Join(quoted, ", "))
		if h.local.IsValid() {
			fmt.Fprintf(&b, `, local: "%s"`, h.local)
		}
		b.WriteString("}\n")
	}

	b.WriteString(s.witnessKeys())
	if s.notify != "" {
		keys := ""
		if strings.HasPrefix(s.notify, "https://hooks.slack.com/") {
			keys = ", format: slack"
		}
		if !s.asIn05 {
			keys += ", delay: 20s"
		}
		fmt.Fprintf(&b, "\nincidents:\n  webhooks:\n    - {url_file: %s%s}\n", notifyFile, keys)
	}
	return b.String()
}

func hostNames(hosts []host) string {
	return strings.Join(util.Map(hosts, func(h host) string { return h.name }), ", ")
}

// zoneText builds a zone file.
type zoneText struct{ strings.Builder }

func (z *zoneText) record(owner, ttl, kind string, data any) {
	fmt.Fprintf(z, "%-10s %2s IN %-5s %v\n", owner, ttl, kind, data)
}

func (z *zoneText) addresses(owner, ttl string, list []netip.Addr) {
	for _, a := range list {
		z.record(owner, ttl, addressType(a), a)
	}
}

func (z *zoneText) file(origin string) file {
	return file{"zones/" + origin + ".zone", z.String(), public}
}

func addressType(a netip.Addr) string {
	if a.Is4() {
		return "A"
	}
	return "AAAA"
}

// zoneFiles returns the zones. The first has the policy.
func (s Plan) zoneFiles() []file {
	z := s.newZone(s.origin())
	if !s.keepsHoster() {
		// A policy at the apex would also apply to all names that are added later.
		fmt.Fprintf(z, "\n; The web site. %s has the same addresses as www.\n", s.name)
		z.record("@", s.siteTTL(), "ALIAS", "www")
		s.writeSite(z, "www")
		z.WriteString(s.otherRecords())
		return []file{z.file(s.name)}
	}

	fmt.Fprintf(z, "\n; The web site. At the DNS hoster, %s is a CNAME to this name.\n", s.name)
	s.writeSite(z, s.labels())
	if !s.hasOwnZone() {
		return []file{z.file(s.origin())}
	}

	own := s.newZone(s.name)
	fmt.Fprintf(own, "\n; Clients use this zone only if the DNS hoster has NS records for %s.\n", s.name)
	own.record("@", s.siteTTL(), "ALIAS", s.target()+".")
	own.record("www", s.siteTTL(), "ALIAS", s.target()+".")
	return []file{z.file(s.origin()), own.file(s.name)}
}

// newZone begins a zone with its SOA record and its name servers.
func (s Plan) newZone(origin string) *zoneText {
	servers := util.Map(s.nameServers(), func(h host) string {
		if s.keepsHoster() {
			return s.outsideName(h) + "."
		}
		return h.name
	})

	z := new(zoneText)
	fmt.Fprintf(z, "; Keep this file on one host. All hosts serve an edit a moment later.\n$ORIGIN %s.\n$TTL 3600\n", origin)
	z.record("@", "", "SOA", servers[0]+" hostmaster 1 14400 3600 604800 300")
	for _, server := range servers {
		z.record("@", "", "NS", server)
	}
	if origin == s.name {
		for _, h := range s.nameServers() {
			z.addresses(h.name, "", h.addresses())
		}
	}
	return z
}

// writeSite writes the addresses and the policy of the site. By default the check uses HTTP, because a new site gets
// its certificate only after the delegation.
func (s Plan) writeSite(z *zoneText, owner string) {
	z.addresses(owner, s.siteTTL(), s.addresses())
	if len(s.hosts) == 1 {
		return
	}

	z.WriteString("\n; Clients get the first server in order= that answers the check with status 200 to 399.\n")
	if !s.https {
		z.WriteString("; When all servers have a certificate, change http to https: this notices more faults.\n")
	}
	z.record("_steer."+owner, "", "TXT", quoteTXT(fmt.Sprintf("v=steer1; check=%s; policy=failover; order=%s",
		s.checkURL()+s.checkSettings(), strings.Join(util.Map(s.hosts, host.server), ","))))
}

// siteTTL returns the TTL of the site's records. Without a failover, a short one gains nothing.
func (s Plan) siteTTL() string {
	if s.asIn05 || len(s.hosts) == 1 {
		return "30"
	}
	return "10"
}

// checkSettings returns what follows the URL of the check. docs/guides/checks.md has the reasons.
func (s Plan) checkSettings() string {
	if s.asIn05 {
		return ""
	}
	return "; interval=5s; timeout=8s; redirects=follow"
}

func (s Plan) checkURL() string {
	scheme := "http://"
	if s.https {
		scheme = "https://"
	}
	if s.keepsHoster() {
		return scheme + s.name + "/"
	}
	return scheme + "www." + s.name + "/"
}

// quoteTXT returns a text as the strings of a TXT record, each of which has at most 255 octets.
func quoteTXT(text string) string {
	var parts []string
	for part := range slices.Chunk([]byte(text), 255) {
		parts = append(parts, `"`+string(part)+`"`)
	}
	return strings.Join(parts, " ")
}

// server returns the entry of a host in order=.
func (h host) server() string { return strings.Join(util.Map(h.addresses(), bracketed), "+") }

// bracketed returns an address, in brackets if it is IPv6.
func bracketed(a netip.Addr) string {
	if a.Is6() {
		return "[" + a.String() + "]"
	}
	return a.String()
}
