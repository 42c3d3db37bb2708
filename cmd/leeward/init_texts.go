package main

import (
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"leeward/internal/util"
)

func (s setup) zoneFile() string { return "zones/" + s.domain + ".zone" }

// notifyFile has the URL to notify, which is secret.
const notifyFile = "notify.url"

// secretFiles returns the names of the files that only the server may read.
func (s setup) secretFiles() []string {
	if s.notify == "" {
		return []string{"gossip.key"}
	}
	return []string{"gossip.key", notifyFile}
}

// configuration returns the text of leeward.yaml.
func (s setup) configuration() string {
	var b strings.Builder
	b.WriteString(`# Configuration of the Leeward DNS server, the same on all hosts. All keys: leeward.yaml(5).

zones: {directory: zones}

cluster:
  key_file: gossip.key
`)
	if !s.all(setupHost.hasV4) || s.all(setupHost.hasV6) { // with both families, the nodes hear each other if one fails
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

	if s.notify != "" {
		format := ""
		if strings.HasPrefix(s.notify, "https://hooks.slack.com/") {
			format = ", format: slack"
		}
		fmt.Fprintf(&b, "\nincidents:\n  webhooks:\n    - {url_file: %s%s}\n", notifyFile, format)
	}
	return b.String()
}

// zone returns the text of the zone file. The policy is at www, because one at the apex would also apply to all names
// that are added later. The check uses HTTP, because a new site gets its certificate only after the delegation.
func (s setup) zone() string {
	var b strings.Builder
	record := func(owner, ttl, kind string, data any) {
		fmt.Fprintf(&b, "%-10s %2s IN %-5s %v\n", owner, ttl, kind, data)
	}
	addresses := func(owner, ttl string, list []netip.Addr) {
		for _, a := range list {
			if a.Is4() {
				record(owner, ttl, "A", a)
			} else {
				record(owner, ttl, "AAAA", a)
			}
		}
	}

	fmt.Fprintf(&b, "; After an edit, copy this file to all hosts. They serve it a moment later.\n$ORIGIN %s.\n$TTL 3600\n", s.domain)
	record("@", "", "SOA", "ns1 hostmaster 1 14400 3600 604800 300")
	for _, h := range s.nameServers() {
		record("@", "", "NS", h.name)
	}
	for _, h := range s.nameServers() {
		addresses(h.name, "", h.addresses())
	}

	fmt.Fprintf(&b, "\n; The web site. %s has the same addresses as www.\n", s.domain)
	record("@", "30", "ALIAS", "www")
	addresses("www", "30", s.addresses())
	if len(s.hosts) > 1 {
		b.WriteString("\n; Clients get the first server in order= that answers the check with status 200 to 399.\n")
		b.WriteString("; When all servers have a certificate, change http to https: this notices more faults.\n")
		record("_steer.www", "", "TXT", quoteTXT(fmt.Sprintf("v=steer1; check=%s; policy=failover; order=%s",
			s.checkURL(), strings.Join(util.Map(s.hosts, setupHost.server), ","))))
	}

	b.WriteString("\n; Add the records for mail (MX, and TXT for SPF, DKIM and DMARC) and all others here.\n")
	return b.String()
}

func (s setup) checkURL() string { return "http://www." + s.domain + "/" }

// quoteTXT returns a text as the strings of a TXT record, each of which has at most 255 octets.
func quoteTXT(text string) string {
	var parts []string
	for part := range slices.Chunk([]byte(text), 255) {
		parts = append(parts, `"`+string(part)+`"`)
	}
	return strings.Join(parts, " ")
}

// server returns the entry of a host in order=.
func (h setupHost) server() string { return strings.Join(util.Map(h.addresses(), bracketed), "+") }

// bracketed returns an address, in brackets if it is IPv6.
func bracketed(a netip.Addr) string {
	if a.Is6() {
		return "[" + a.String() + "]"
	}
	return a.String()
}

// printSteps prints what to do with the files in dir. own has the addresses of this host.
func (s setup) printSteps(out io.Writer, dir string, own []netip.Addr) {
	fmt.Fprint(out,
		"\n1. Install Leeward on each server. Copy the files there; they replace the example configuration:\n\n")
	names := slices.Concat([]string{"leeward.yaml"}, s.secretFiles(), []string{"zones"})
	files := strings.Join(util.Map(names, func(name string) string {
		return shellWord(filepath.Join(dir, name))
	}), " ")
	for _, h := range s.hosts {
		here := slices.ContainsFunc(append(h.addresses(), h.local), func(a netip.Addr) bool {
			return slices.Contains(own, a)
		})
		switch {
		case here && isConfigDirectory(dir):
			fmt.Fprintf(out, "     # %s is this host, and has them\n", h.addresses()[0])
		case here:
			fmt.Fprintf(out, "     cp -pr %s /etc/leeward/\n", files)
		default:
			fmt.Fprintf(out, "     scp -pr %s %s\n",
				files, shellWord("root@"+bracketed(h.addresses()[0])+":/etc/leeward/"))
		}
	}

	fmt.Fprint(out, `
2. In the firewall, open port 53 for everybody, and port 7946 for these servers, both for UDP and TCP.
`)
	if s.all(setupHost.hasV4) && s.all(setupHost.hasV6) {
		fmt.Fprintln(out, "   Open them for IPv4 and IPv6, so that the servers still hear each other if one of the two fails.")
	}

	fmt.Fprint(out, "\n3. On each server, as root:\n\n")
	for _, name := range s.secretFiles() {
		fmt.Fprintf(out, "     chgrp leeward /etc/leeward/%s && chmod 640 /etc/leeward/%[1]s\n", name)
	}
	notifyTest := ""
	if s.notify != "" {
		notifyTest = "\n     leeward notify test"
	}
	fmt.Fprintf(out, `     systemctl stop leeward && rm -f /etc/leeward/zones/example.zone
     leeward check && systemctl start leeward && leeward reload

4. Test it, on one of the servers:

     leeward status%s
     leeward check --delegation %s --undelegated

   Each server also has a console, at http://127.0.0.1:9353/.
`, notifyTest, s.domain)
	if len(s.hosts) > 1 {
		fmt.Fprintf(out, "   A server counts as up if it answers %s with status 200 to 399.\n", s.checkURL())
	}
	fmt.Fprintln(out)
	s.printRegistrar(out)
}

func (s setup) printRegistrar(out io.Writer) {
	fmt.Fprint(out,
		`5. At the registrar, add these glue records. The form may call them host records, child name servers or private
   name servers. It is not the form for ordinary DNS records.

`)
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "     Host name\tIP address")
	for _, h := range s.nameServers() {
		for _, a := range h.addresses() {
			fmt.Fprintf(table, "     %s.%s\t%s\n", h.name, s.domain, a)
		}
	}
	table.Flush()

	fmt.Fprint(out, `
6. If the registrar has a DS record (DNSSEC) for the domain, remove it, and wait two days. Then choose custom name
   servers, and replace all entries by these:

`)
	for i, h := range s.nameServers() {
		fmt.Fprintf(out, "     Name server %d   %s.%s\n", i+1, h.name, s.domain)
	}
	fmt.Fprintln(out)
}
