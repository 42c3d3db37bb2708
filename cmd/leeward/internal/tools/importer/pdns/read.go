// Package pdns reads zones of PowerDNS with LUA records: zone files of its BIND backend, and the output of pdnsutil list-zone. It does
// not run Lua. It understands only what the examples in PowerDNS's documentation use: literals, tables, variables,
// calls, and conditions on the location of the client.
package pdns

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/cmd/leeward/internal/tools/importer/master"
)

// defaultTTL is the TTL that PowerDNS uses until a record or $TTL gives one.
const defaultTTL = 3600

// Read reads zone files, each with one zone, which is named after the owner of its SOA. Names are relative to origin or, if that is
// empty, to the zone in the name of the file (NAME.zone, db.NAME). Unless outside is true, a file can include only files in its own
// directory or below.
func Read(paths []string, origin string, outside bool) (*importer.Site, error) {
	site := &importer.Site{Peer: "pdns-lua"}
	for _, path := range paths {
		if ext := filepath.Ext(path); ext == ".yaml" || ext == ".yml" {
			site.Skip(fmt.Errorf("%s: the YAML zones of the geoip backend cannot be imported, only zone files", path))
			continue
		}
		files := &importer.Files{Root: filepath.Dir(path), Outside: outside}
		text, err := files.Read(path)
		if err == nil {
			err = readZone(site, text, path, cmp.Or(origin, originOf(path)), files)
		}
		site.Skip(err)
	}
	site.Task("DNSSEC keys, transfers and updates",
		"zone files do not show them: see pdnsutil show-zone. If PowerDNS signs a zone, sign it with the same keys, "+
			"or first remove its DS record from the parent zone, and wait for the record's TTL")
	return site, nil
}

// originOf returns the zone in the name of a file, "" if there is none.
func originOf(path string) string {
	base := filepath.Base(path)
	if zone, ok := strings.CutSuffix(base, ".zone"); ok && zone != "" {
		return dns.Fqdn(zone)
	}
	if zone, ok := strings.CutPrefix(base, "db."); ok && zone != "" {
		return dns.Fqdn(zone)
	}
	return ""
}

// line is a record. If it has no type, it is a comment.
type line struct {
	master.Record
	comment bool
}

func readZone(site *importer.Site, text, path, origin string, files *importer.Files) error {
	var lines []line
	var soa []master.Word
	apex := ""
	err := master.Read(text, path, master.Options{
		Origin: origin, TTL: defaultTTL, Files: files, Generate: true, RepeatTTL: true,
		Comment: func(_ importer.Place, c string) error {
			lines = append(lines, line{Record: master.Record{Comment: c}, comment: true})
			return nil
		},
		Record: func(r master.Record) error {
			r, err := decodeGeneric(r)
			if err != nil {
				return err
			}
			if r.Type == "SOA" && apex != "" && !strings.EqualFold(apex, r.Owner) {
				return r.At.Errorf("%s: second SOA, but a file can have only one zone, here %s", r.Owner, apex)
			}
			if r.Type == "SOA" {
				if apex != "" && slices.Equal(r.Data, soa) { // a transfer ends with it
					return nil
				}
				apex, soa = r.Owner, r.Data
			}
			lines = append(lines, line{Record: r})
			return nil
		},
	})
	if err != nil {
		return err
	}
	at := importer.Place{File: path}
	if apex == "" {
		return at.Errorf("no SOA record")
	}
	z := importer.NewZone(apex, at)
	code := snippetsOf(z, lines)
	for _, l := range withoutClashes(site, z, lines) {
		if l.comment {
			z.Comment(l.Comment)
			continue
		}
		if err := record(site, z, l.Record, code); err != nil {
			return err
		}
	}
	site.Zones = append(site.Zones, z)
	return nil
}
