package lint

import (
	"strings"
	"testing"
	"time"

	"leeward/zones"
)

func TestPoliciesWithoutEffect(t *testing.T) {
	const (
		www   = "www A 192.0.2.10\n A 192.0.2.74\n"
		all   = ` TXT "v=steer1; policy=all"` + "\n"
		name  = "its name does not begin with _steer"
		empty = "applies to no A or AAAA record"
	)
	for _, row := range []struct {
		text, want string
		beside     Beside
	}{
		{text: www + "_steer.www" + all},
		{text: www + "_STEER" + all + `www TXT "v=spf1 -all"`},
		{text: "*.apps A 192.0.2.10\n A 192.0.2.74\n_steer.apps" + all},
		{text: www + "www" + all, want: name},
		{text: www + "@ TXT x\n@" + all, want: name},
		{text: www + "_stear.www" + all, want: name},
		{text: www + `www._steer TXT "policy=all"`, want: name},
		{text: www + `www TXT " V=" "steer1"`, want: name},
		{text: www + "_steer.www CNAME _steer.example.net.", want: "a policy is a TXT record"},
		{text: www + "_steer.ww" + all, want: empty},
		{text: www + "_steer.www.example" + all, want: empty},
		{text: www + "shop CNAME www\n_steer.shop" + all, want: empty},
		{text: www + "@ ALIAS www\n_steer" + all + "_steer.www" + all, want: empty},
		{text: "sub NS ns.sub\nns.sub A 192.0.2.10\n A 192.0.2.74\n_steer.sub" + all, want: empty},
		{text: "_steer.apps" + all, beside: Beside{Updated: true}},
		{text: www + "_steer.www" + all, beside: Beside{WithoutColos: true}, want: "has no colos"},
		{text: "www A 192.0.2.10\n A 192.0.2.11\n_steer.www" + all, want: "several uplinks to choose from"},
		{text: "www A 203.0.113.1\n A 203.0.113.2\n_steer.www" + all, want: "several uplinks to choose from"},
		{text: "www A 192.0.2.10\n" + `_steer.www TXT "v=steer1; empty=closed"`},
		{text: www + `_steer.www TXT "v=steer1; policy=none"`},
		{text: www + `_steer.www TXT "v=steer1; not=iad"`},
		{text: www + `_steer.www TXT "v=steer1; policy=failover; order=ams,nrt"`, want: "names nrt, where"},
		{text: www + `_steer.www TXT "v=steer1; country=JP:nrt"`, want: "names nrt, where"},
	} {
		source := zones.Source{Origin: "\x07example\x00", File: zoneWith(t, row.text), Network: network(t)}
		_, findings, err := Check(source, time.Now(), row.beside)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, f := range findings {
			if strings.HasPrefix(f.Lint, "steer-") || f.Lint == "reading" {
				got = append(got, f.Lines()...)
			}
		}
		if len(got) != min(len(row.want), 1) || !strings.Contains(strings.Join(got, ""), row.want) {
			t.Errorf("%s\ngot %q, want %q", row.text, got, row.want)
		}
	}
}
