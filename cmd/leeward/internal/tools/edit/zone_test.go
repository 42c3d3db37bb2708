package edit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"leeward/zones"
)

func TestZoneFile(t *testing.T) {
	const head = "$TTL 60\n@ SOA ns host ( 7 ; serial 7\n 7 7 7 7 )\n@ NS ns\n"
	a := func(name, address string) Record { return Record{name + ".example.com.", dns.TypeA, 60, address} }
	txt := func(text string) Record { return Record{"t.example.com.", dns.TypeTXT, 60, text} }
	long := strings.Repeat("x", 255)

	for _, row := range []struct {
		text   string
		change Change
		want   string // "": an error
	}{
		{"w A 192.0.2.1 ; was 192.0.2.1\n", Change{a("w", "192.0.2.1"), a("w", "192.0.2.2")},
			"w A 192.0.2.2 ; was 192.0.2.1\n"},
		{"W\tin\ta\t192.0.2.1 ; x\nv A 192.0.2.3", Change{To: a("w", "192.0.2.2")},
			"W\tin\ta\t192.0.2.1 ; x\nW\tin\ta\t192.0.2.2\nv A 192.0.2.3\n"},
		{"w  A 192.0.2.1 ; old\n   A 192.0.2.2\n", Change{From: a("w", "192.0.2.1")}, "; old\nw  A 192.0.2.2\n"},
		{"w A 192.0.2.1\n\tA 192.0.2.2\n", Change{From: a("w", "192.0.2.1")}, "w\tA 192.0.2.2\n"},
		{"", Change{To: a("w", "192.0.2.2")}, "\n; New.\nw          60 IN A     192.0.2.2\n"},
		{"$ORIGIN b.example.com.\n", Change{To: a("w", "192.0.2.2")},
			"$ORIGIN b.example.com.\n\n; New.\nw.example.com. 60 IN A     192.0.2.2\n"},
		{"t TXT ( \"a; \" ; 1\n \"b; \" ; 2\n c )\n", Change{txt("a; b; c"), txt("a; x; c")},
			"t TXT ( \"a; \" ; 1\n \"x; \" ; 2\n c )\n"},
		{"t TXT \"a\" \"b\"\n", Change{txt("ab"), txt("a")}, "t TXT \"a\" \n"},
		{`t TXT "caf\195\169 \"" b` + "\n", Change{txt(`café \"b`), txt(`café \"c`)},
			`t TXT "caf\195\169 \"" "c"` + "\n"},
		{"t TXT a\n", Change{txt("a"), txt(long[1:] + `\"`)}, `t TXT "` + long[1:] + `" "\""` + "\n"},
		{"t TXT a\n", Change{txt("a"), txt(long + "y")}, "t TXT \"" + long + "\" \"y\"\n"},
		{"$GENERATE 1-2 w$ A 192.0.2.$\n", Change{From: a("w1", "192.0.2.1")}, ""},
	} {
		path := filepath.Join(t.TempDir(), "zone")
		if err := os.WriteFile(path, []byte(head+row.text), 0o600); err != nil {
			t.Fatal(err)
		}
		z, err := ReadZone(zones.HostName("example.com"), path)
		if err != nil {
			t.Fatal(err)
		}

		texts, err := z.Edit([]Change{row.change}, "New.")
		want := strings.Replace(head, "( 7", "( 8", 1) + row.want
		if (row.want == "") != (err != nil) || (err == nil && texts[path] != want) {
			t.Errorf("%q: got %q, %v, want %q", row.text, texts[path], err, want)
		}
	}
}

func TestRemove(t *testing.T) {
	const head, w, v = "$TTL 60\n@ SOA ns host 7 1 1 1 1\n@ NS ns\n", "w A 192.0.2.1\n", "v A 192.0.2.2\n"
	changes := []Change{{From: Record{"w.example.com.", dns.TypeA, 60, "192.0.2.1"}}}

	for text, want := range map[string]string{
		"\n; W.\n; More.\n" + w:         "",
		"\n; W.\n" + w + "\n; V.\n" + v: "\n; V.\n" + v,
		"\n; W.\n" + w + "; My note.\n": "; My note.\n",
		"\n; Both.\n" + w + v:           "\n; Both.\n" + v,
		"\n; Both.\n" + v + w:           "\n; Both.\n" + v,
		"\n; My note.\n\n" + w:          "\n; My note.\n",
		"; About the line above.\n" + w: "; About the line above.\n",
	} {
		path := filepath.Join(t.TempDir(), "zone")
		if err := os.WriteFile(path, []byte(head+text), 0o600); err != nil {
			t.Fatal(err)
		}
		z, err := ReadZone(zones.HostName("example.com"), path)
		if err != nil {
			t.Fatal(err)
		}

		texts, err := z.Remove(changes)
		if want = strings.Replace(head, "7", "8", 1) + want; err != nil || texts[path] != want {
			t.Errorf("%q: got %q, %v, want %q", text, texts[path], err, want)
		}
	}
}

func TestRemovedOwnerBeforeInclude(t *testing.T) {
	const head, removed = "$TTL 60\n@ SOA ns host 1 2 3 4 5\n@ NS ns\n", "www A 192.0.2.1\n"
	for _, row := range []struct{ main, part, want string }{
		{removed + "$INCLUDE part\n", " TXT a\n", "part:1: the record takes its name"},
		{"www TXT b\n" + removed + "$INCLUDE part\n", " TXT a\n", "www TXT b\n$INCLUDE part\n| TXT a\n"},
		{removed + " TXT b\n$INCLUDE part\n", " TXT a\n", "www TXT b\n$INCLUDE part\n| TXT a\n"},
		{removed + "$INCLUDE part\n TXT b\n", "x TXT a\n", "$INCLUDE part\nwww TXT b\n|x TXT a\n"},
		{"$INCLUDE part\n TXT b\n", removed, "$INCLUDE part\n TXT b\n|"},
		{removed + "$ORIGIN sub.z.\n TXT b\n", "", "$ORIGIN sub.z.\nwww.z. TXT b\n"},
	} {
		dir := t.TempDir()
		main, part := filepath.Join(dir, "main"), filepath.Join(dir, "part")
		for file, text := range map[string]string{main: head + row.main, part: row.part} {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		z, err := ReadZone("\x01z\x00", main)
		if err != nil {
			t.Fatal(err)
		}

		texts, err := z.Remove([]Change{{From: Record{"www.z.", dns.TypeA, 60, "192.0.2.1"}}})
		got := texts[main] + "|" + texts[part]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, row.want) {
			t.Errorf("%q with %q: got %q, want %q", row.main, row.part, got, row.want)
		}
	}
}
