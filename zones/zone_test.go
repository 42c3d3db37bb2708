package zones

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func TestFind(t *testing.T) {
	var zones []*Zone
	for origin, more := range map[string]string{
		"com.":                "example 60 NS ns.example\n",
		"example.com.":        "sub 60 NS ns.sub\nsub 60 DS 1 8 2 00\n*.wild 60 A 192.0.2.1\n",
		"sub.example.com.":    "", // the zone above delegates it
		"lone.example.com.":   "", // the zone above does not delegate it
		"x.wild.example.com.": "", // the wildcard above is not a delegation
		"c.b.a.":              "",
		"a.":                  "b 60 NS ns.b\n", // an ancestor, but not the parent of c.b.a.
	} {
		z, _, err := parseText(t, origin, "@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\n"+more)
		if err != nil {
			t.Fatal(err)
		}
		zones = append(zones, z)
	}
	all := NewSet(zones...)
	for _, row := range []struct{ qname, a, ds string }{
		{"example.com.", "example.com.", "com."},
		{"www.example.com.", "example.com.", "example.com."},
		{"sub.example.com.", "sub.example.com.", "example.com."},
		{"lone.example.com.", "lone.example.com.", "lone.example.com."},
		{"x.wild.example.com.", "x.wild.example.com.", "x.wild.example.com."},
		{"c.b.a.", "c.b.a.", "c.b.a."},
		{"a.b.c.d.e.f.g.sub.example.com.", "sub.example.com.", "sub.example.com."},
		{"com.", "com.", "com."},
		{"org.", "", ""},
		{"notcom.", "", ""},
		{".", "", ""},
	} {
		for qtype, want := range map[uint16]string{dns.TypeA: row.a, dns.TypeDS: row.ds} {
			got := ""
			if z := all.Find([]byte(name(t, row.qname)), qtype); z != nil {
				got = z.Origin().String()
			}
			if got != want {
				t.Errorf("%s %s: zone %q, want %q", row.qname, TypeName(qtype), got, want)
			}
		}
	}
}

func TestSetsAreValues(t *testing.T) {
	zone := func(origin string) *Zone {
		z, _, err := parseText(t, origin, "@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\n")
		if err != nil {
			t.Fatal(err)
		}
		return z
	}
	a, b := zone("a."), zone("b.")
	one := NewSet(a)
	two := one.With(b)
	again := zone("a.")
	if len(one.All()) != 1 || len(two.All()) != 2 || two.Zone(name(t, "B.")) != b {
		t.Error("With changes the set itself, or not the copy")
	}
	if three := two.With(again); three.Zone(name(t, "a")) != again || two.Zone(name(t, "a")) != a {
		t.Error("With does not replace")
	}
	if (&Set{}).Find([]byte(name(t, "a")), dns.TypeA) != nil {
		t.Error("the zero set serves something")
	}
}

var update = flag.Bool("update", false, "write the results into the transcripts, to be read before they are committed")

func TestLookup(t *testing.T) {
	zone := parseFile(t, "testdata/example.com.zone", "example.com")
	transcript(t, "testdata/lookup.txt", func(query string) string {
		text, qtype, _ := strings.Cut(query, " ")
		return show(zone.Lookup([]byte(name(t, text).Lower()), dns.StringToType[qtype]))
	})
}

// transcript reads queries and expected answers from a file. A line with ? is a query, and the lines after it are its answer.
func transcript(t *testing.T, file string, answer func(query string) string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var is strings.Builder
	for line := range strings.Lines(string(data)) {
		if query, ok := strings.CutPrefix(line, "? "); ok {
			fmt.Fprintf(&is, "? %s%s", query, answer(strings.TrimSpace(query)))
		} else if line == "\n" || strings.HasPrefix(line, "#") {
			is.WriteString(line)
		}
	}
	if is.String() == string(data) {
		return
	}
	if *update {
		if err := os.WriteFile(file, []byte(is.String()), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, got := strings.Split(string(data), "\n"), strings.Split(is.String(), "\n")
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Fatalf("%s:%d:\n got %s\nwant %s", file, i+1, got[i], want[i])
		}
	}
	t.Fatalf("%s: %d lines, want %d", file, len(got), len(want))
}

// show formats a result for people.
func show(r Result) string {
	var b strings.Builder
	b.WriteString("  " + [...]string{"NXDOMAIN", "NODATA", "ANSWER", "CNAME", "ALIAS", "DNAME", "REFERRAL"}[r.Kind])
	if r.Wildcard {
		b.WriteString(" by wildcard")
	}
	if r.Kind == Answer && r.Set == nil {
		for _, s := range r.Node.Sets() {
			b.WriteString(" " + TypeName(s.Type))
		}
	}
	b.WriteString("\n")
	if r.Set == nil {
		return b.String()
	}
	showSet(&b, "", r.Set)
	for _, s := range r.Set.Glue() {
		showSet(&b, "glue ", s)
	}
	for _, s := range r.Set.Additional() {
		showSet(&b, "additional ", s)
	}
	return b.String()
}

func showSet(b *strings.Builder, what string, s *RRset) {
	for i := range s.Len() {
		fmt.Fprintf(b, "    %s%s\n", what, strings.ReplaceAll(record(s, i), "\t", " "))
	}
}

func TestNegativeTTL(t *testing.T) {
	zone := parseFile(t, "testdata/example.com.zone", "example.com")
	if own, negative := zone.SOA().TTL, zone.NegativeTTL(); own != 300 || negative != 60 {
		t.Errorf("TTL %d and %d for a negative answer, want 300 and 60", own, negative)
	}
	if zone.Serial() != 7 || zone.Origin().String() != "example.com." {
		t.Errorf("zone %s with serial %d", zone.Origin(), zone.Serial())
	}
}

func TestLookupAllocatesNothing(t *testing.T) {
	zone := parseFile(t, "testdata/example.com.zone", "example.com")
	set := NewSet(zone)
	for _, query := range []string{"www", "nowhere", "a.b.c.wild", "x.sub", "shop.apps", "www.moved"} {
		wire := []byte(name(t, query+".example.com"))
		if n := testing.AllocsPerRun(100, func() { set.Find(wire, dns.TypeA).Lookup(wire, dns.TypeA) }); n != 0 {
			t.Errorf("%s: %g allocations", query, n)
		}
		if n := testing.AllocsPerRun(100, func() { set.Find(wire, dns.TypeDS).Lookup(wire, dns.TypeDS) }); n != 0 {
			t.Errorf("%s DS: %g allocations", query, n)
		}
	}
}

// In a zone that is signed in its file, an ALIAS gives no addresses, because the zone proves that there are none. Such a zone may come
// from a transfer.
func TestAliasInSignedTransfer(t *testing.T) {
	a := Assemble(name(t, "z"))
	for _, rr := range rrs(t, "z. 60 SOA ns.z. host.z. 7 3600 600 86400 60\nz. 60 NS ns.z.\nz. 60 TYPE65401 \\# 5 0377777700\n"+
		"z. 60 RRSIG SOA 8 1 60 20300101000000 20200101000000 1 z. AAAA\nz. 60 NSEC z. NS SOA RRSIG NSEC TYPE65401") {
		if err := a.Add(rr); err != nil {
			t.Fatal(err)
		}
	}
	zone, err := a.Zone(nil)
	if err != nil {
		t.Fatal(err)
	}
	for qtype, want := range map[uint16]Kind{dns.TypeA: NoData, dns.TypeAAAA: NoData, TypeALIAS: Answer} {
		if got := zone.Lookup([]byte(name(t, "z")), qtype).Kind; got != want {
			t.Errorf("%s: %v, want %v", TypeName(qtype), got, want)
		}
	}
}

// A referral has the glue below its own cut and below other cuts (RFC 9471), but no address that a DNAME hides
// (RFC 6672 section 2.4).
func TestAddressesOfReferral(t *testing.T) {
	zone, _, err := parseText(t, "z", rest+"cut NS ns.cut\ncut NS ns.other\ncut NS ns.moved\nns.cut A 192.0.2.1\n"+
		"other NS ns.other\nns.other A 192.0.2.2\nmoved DNAME y.\nns.moved A 192.0.2.3\n")
	do(t, err)

	owners := func(sets []*RRset) (text string) {
		for _, s := range sets {
			text += s.Owner.Bare()
		}
		return text
	}
	for asked, below := range map[string]bool{"cut.z": false, "x.cut.z": false, "ns.cut.z": true, "x.ns.cut.z": true} {
		r := zone.Lookup([]byte(name(t, asked)), dns.TypeA)
		glue, additional := owners(r.Set.Glue()), owners(r.Set.Additional())
		if r.Kind != Referral || r.Below != below || glue != "ns.cut.z" || additional != "ns.other.z" {
			t.Errorf("%s: %+v with glue %q and additional %q", asked, r, glue, additional)
		}
	}
}
