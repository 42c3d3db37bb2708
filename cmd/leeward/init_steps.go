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

// printSteps prints what to do with the files in dir. own has the addresses of this host.
func (s setup) printSteps(out io.Writer, dir string, own []netip.Addr) {
	s.printCopy(out, dir, own)
	s.printStart(out)
	if s.keepsHoster() {
		s.printHoster(out)
	} else {
		s.printRegistrar(out)
	}
	fmt.Fprintln(out)
}

func (s setup) printCopy(out io.Writer, dir string, own []netip.Addr) {
	fmt.Fprint(out, "\n1. Install Leeward on each server. Copy the files there; they replace the example configuration.\n")
	if len(s.hosts) > 1 {
		fmt.Fprintln(out, "   Only the primary gets the folder zones. The others fetch each edit from it.")
	}
	fmt.Fprintln(out)

	for i, h := range s.hosts {
		names := append([]string{"leeward.yaml"}, s.secretFiles()...)
		if i == 0 {
			names = append(names, "zones")
		}
		files := strings.Join(util.Map(names, func(name string) string {
			return shellWord(filepath.Join(dir, name))
		}), " ")

		here := slices.ContainsFunc(append(h.addresses(), h.local), func(a netip.Addr) bool {
			return slices.Contains(own, a)
		})
		switch {
		case here && isConfigDirectory(dir) && i > 0:
			fmt.Fprintf(out, "     # %s is this host, and has them. Remove its zone files when the primary has them\n",
				h.addresses()[0])
		case here && isConfigDirectory(dir):
			fmt.Fprintf(out, "     # %s is this host, and has them\n", h.addresses()[0])
		case here:
			fmt.Fprintf(out, "     cp -pr %s /etc/leeward/\n", files)
		default:
			fmt.Fprintf(out, "     scp -pr %s %s\n",
				files, shellWord("root@"+bracketed(h.addresses()[0])+":/etc/leeward/"))
		}
	}
}

func (s setup) printStart(out io.Writer) {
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
	fmt.Fprint(out, `     systemctl stop leeward && rm -f /etc/leeward/zones/example.zone
     leeward check && systemctl start leeward && leeward reload
`)
	if len(s.hosts) > 1 {
		fmt.Fprint(out, `
   Until the other servers have run once, missing names and types get SERVFAIL. If a server comes only later, go on
   without it. Run this on each server that you have:

     leeward recover --new
`)
	}

	fmt.Fprint(out, "\n4. When all servers run, test it on the primary:\n\n     leeward status\n")
	if s.notify != "" {
		fmt.Fprintln(out, "     leeward notify test")
	}
	if !s.keepsHoster() {
		fmt.Fprintf(out, "     leeward check --delegation %s --undelegated\n", s.name)
	}

	fmt.Fprintln(out)
	if len(s.hosts) > 1 {
		fmt.Fprintf(out, "   A server counts as up if it answers %s with status 200 to 399.\n", s.checkURL())
	}
	fmt.Fprintf(out, `   Each server has a console, at http://127.0.0.1:9353/. To edit there, enter this token. It is shown only now:

     %s

`, s.token)
}

// printHoster prints how to move one name while the hoster keeps the domain. Most hosters refuse NS records beside
// other records, and a name without records, however briefly, stays missing in caches. So a new name is delegated and
// tested first, and the name in use changes only once.
func (s setup) printHoster(out io.Writer) {
	fmt.Fprintf(out, "5. At the DNS hoster of %s, add these records. Clients do not use them yet. Change nothing at\n"+
		"   the registrar, and add no DS record.\n\n", s.domain)
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	for _, h := range s.nameServers() {
		for _, a := range h.addresses() {
			fmt.Fprintf(table, "     %s\t%s\t%s\n", s.outsideName(h), addressType(a), a)
		}
	}
	for _, h := range s.nameServers() {
		fmt.Fprintf(table, "     %s\tNS\t%s.\n", s.origin(), s.outsideName(h))
	}
	table.Flush()

	_, parent, _ := strings.Cut(s.name, ".")
	fmt.Fprintf(out, `
6. Test the delegation. Correct each error, then wait as long as the line "site" says:

     leeward check --delegation %[1]s --site %[2]s

7. Write down the records of %[2]s. Change its A or CNAME record into this one, with a TTL of 300, and
   repeat the test:

     %[2]s   CNAME   %[3]s.

   Edit the record in one step: if you delete it first, resolvers remember that the name is missing.
   - If the name has several addresses, first delete all but one A record.
   - If it has other records, such as TXT, first move them to the zone file.
   - If the form cannot change the type, first add the same CNAME for *.%[5]s, and wait as in step 6.
     It answers while you replace the record. Then remove it. This fails if names below %[2]s exist.

To go back, change the CNAME into the old records. An hour later, remove the records of step 5, and stop Leeward.

%[4]s itself cannot be a CNAME. Let the hoster redirect it to %[2]s, or use the hoster's ALIAS record.
`, s.origin(), s.name, s.target(), s.domain, parent)

	if s.hasOwnZone() {
		fmt.Fprintf(out, "\nIf %s has no records yet, you can add these in step 7, in place of the CNAME. "+
			"They also give Leeward\nall names below it, from %s:\n\n", s.name, zoneFileOf(s.name))
		for _, h := range s.nameServers() {
			fmt.Fprintf(out, "     %s   NS   %s.\n", s.name, s.outsideName(h))
		}
	}
}

func (s setup) printRegistrar(out io.Writer) {
	old := "OLD-SERVER"
	if s.export != nil && len(s.export.Servers) > 0 {
		old = shellWord(s.export.Servers[0])
	}
	fmt.Fprintf(out, `5. If the domain is in use, compare the zone with one of its present name servers. Add what is missing.

     leeward check --compare %s

6. At the registrar, add these glue records. The form may call them host records, child name servers or private
   name servers. It is not the form for ordinary DNS records.

`, old)
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "     Host name\tIP address")
	for _, h := range s.nameServers() {
		for _, a := range h.addresses() {
			fmt.Fprintf(table, "     %s.%s\t%s\n", h.name, s.name, a)
		}
	}
	table.Flush()

	fmt.Fprint(out, `
7. If the registrar has a DS record (DNSSEC) for the domain, remove it, and wait two days. Then write down the name
   servers, choose custom name servers, and replace all entries by these:

`)
	for i, h := range s.nameServers() {
		fmt.Fprintf(out, "     Name server %d   %s.%s\n", i+1, h.name, s.name)
	}

	fmt.Fprint(out, `
   Keep the zone at the old hoster for at least two days: resolvers remember its name servers that long.

To go back, enter the old name servers again. Two days later, remove the glue records, and stop Leeward.
`)
}
