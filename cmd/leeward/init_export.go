package main

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/migrate"
	"leeward/cmd/leeward/internal/tools/migrate/hoster"
	"leeward/zones"
)

// readExport reads a hoster's export, and leaves out the records that init writes itself.
func (s setup) readExport(file string) (*hoster.Zone, error) {
	if s.keepsHoster() {
		return nil, fmt.Errorf("--from moves a whole domain: give %s, or add --domain %s", s.domain, s.name)
	}

	origin, err := zones.ParseOrigin(s.name)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	z, err := hoster.Read(data, hoster.Options{File: file, Origin: origin})
	if err != nil {
		return nil, err
	}

	note := func(lost bool, format string, args ...any) {
		z.Changes = append(z.Changes,
			hoster.Change{At: migrate.Place{File: file}, Text: fmt.Sprintf(format, args...), Lost: lost})
	}
	z.Records = slices.DeleteFunc(z.Records, func(r hoster.Record) bool {
		if !s.replaces(r.Record) {
			return false
		}
		note(!s.leadsToHosts(r.Record), "replaced %s %s %s: the name now leads to your servers",
			r.Owner.Bare(), zones.TypeName(r.Type), r.Data())
		return true
	})

	for _, r := range z.Records {
		if r.Type == dns.TypeMX && s.leadsToSite(z, zones.Name(r.RData[2:])) {
			note(true, "the MX of %s leads to the web site, so mail would go to your web servers, and fail over with "+
				"them: point it to a name with the address of the mail server", r.Owner.Bare())
		}
	}
	return z, nil
}

// isSite reports whether a name gets the addresses of the web site.
func (s setup) isSite(name zones.Name) bool {
	return slices.Contains([]string{s.name, "www." + s.name}, name.Lower().Bare())
}

// replaces reports whether a record of an export is in the way of those that init writes.
func (s setup) replaces(r zones.Record) bool {
	owner := r.Owner.Lower().Bare()
	isServer := slices.ContainsFunc(s.nameServers(), func(h setupHost) bool { return owner == h.name+"."+s.name })
	if s.isSite(r.Owner) || isServer {
		return slices.Contains([]uint16{dns.TypeA, dns.TypeAAAA, dns.TypeCNAME, zones.TypeALIAS, dns.TypeNS, dns.TypeDS},
			r.Type)
	}
	return owner == "_steer.www."+s.name
}

// leadsToHosts reports whether a record has the address of a host, or is another name for the web site.
func (s setup) leadsToHosts(r zones.Record) bool {
	if r.Type == dns.TypeCNAME || r.Type == zones.TypeALIAS {
		return s.isSite(zones.Name(r.RData))
	}
	a, err := netip.ParseAddr(r.Data())
	return err == nil && slices.Contains(s.addresses(), a)
}

// leadsToSite reports whether a name is the web site, or an alias of it.
func (s setup) leadsToSite(z *hoster.Zone, name zones.Name) bool {
	return s.isSite(name) || slices.ContainsFunc(z.Records, func(r hoster.Record) bool {
		return r.Owner.Lower() == name.Lower() && r.Type == dns.TypeCNAME && s.isSite(zones.Name(r.RData))
	})
}

// otherRecords returns the end of the zone file of a whole domain.
func (s setup) otherRecords() string {
	if s.export == nil {
		return "\n; Add the records for mail (MX, and TXT for SPF, DKIM and DMARC) and all others here.\n"
	}

	var b strings.Builder
	b.WriteString("\n; From the export of the former DNS hoster.\n")
	for _, r := range s.export.Records {
		b.WriteString(r.Line(s.export.Origin) + "\n")
	}
	return b.String()
}
