package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// In these exports, the comment behind a record is a part of the message for its line. Other lines get none.
func TestInitFollowsRecords(t *testing.T) {
	for name, export := range map[string]string{
		"same server": `@ A 192.0.2.1 ;replaced
mail CNAME @ ;fails over
IMAP ALIAS Mail ;fails over
*.w CNAME www ;fails over
a.b.w TXT a
d DNAME w
@ MX 1 imap ;fails over
@ MX 2 x.y.d ;fails over
@ MX 3 b.w
_imap._tcp SRV 0 0 143 mail ;fails over
lab NS ns1 ;one of your name servers
ftp A 192.0.2.1
loop CNAME loop
none MX 0 .
@ HTTPS 1 . ipv4hint=192.0.2.1,192.0.2.2
www HTTPS 1 . ipv6hint=2001:db8::9 ;address hint
@ TXT "v=spf1 m" "x -all" ;SPF finds`,

		"new servers": `@ A 203.0.113.5 ;replaced
www CNAME web ;replaced
web AAAA 2001:db8::5 ;old host
mail A 203.0.113.5 ;old host
@ MX 1 mail ;old host
other A 203.0.113.6
other HTTPS 1 . ipv4hint=203.0.113.6
other SVCB 1 a.test. ipv6hint=2001:db8::6,2001:db8::5 ;address hint
@ TXT "V=SPF1 +A/24" ;SPF finds
@ TXT "v=spf1 mx a:mail.%{d} a:a.test a:.. all"
@ TXT "this is a text"
_spf TXT "v=spf1 a:www.example.com. -all" ;SPF finds
v4 TXT "v=spf1 ip4:203.0.113.5/32 -all" ;old host
v6 TXT "v=spf1 +ip6:2001:db8::5" ;old host
v4 TXT "v=spf1 ip4:203.0.113.50"
_443._tcp.www TLSA 3 1 0 ab ;certificate
_25._tcp.mail TLSA 3 1 0 ab
other TXT "v=spf1 a -all"`,

		"services": `@ A 203.0.113.5 ;replaced
@ MX 1 a.test.
@ TXT a
@ CAA 0 issue "a.test"
www CNAME web ;the MX, TXT records of example.com
web CNAME @ ;fails over
n NAPTR 1 1 "A" "x" "" www ;fails over
n NAPTR 1 1 "u" "E2U+sip" "!^.*$!sip:a@example.com!" . ;fails over
n NAPTR 1 1 "" "x" "" www
n NAPTR 1 1 "a" "x" "" .
u URI 1 1 "ftp://a:b@WEB.example.com:21/" ;fails over
u URI 1 1 "ftp://203.0.113.5/" ;old host
u URI 1 1 "ftp://a.test/a@example.com"
u URI 1 1 "ftp://a..b"`,

		"no MX": "@ A 192.0.2.1 ;has no MX\nshop MX 1 a.test.",

		"outside host": `www CNAME cdn.test. ;replaced
blog CNAME CDN.test. ;old host
shop CNAME shop.test.
@ HTTPS 0 other.test. ;past the failover`,

		"no host": "www CNAME . ;replaced\n@ TXT a",
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "export")
			if err := os.WriteFile(file, []byte(export), 0o600); err != nil {
				t.Fatal(err)
			}
			s, err := Parse("example.com", "", []string{"192.0.2.1", "192.0.2.2"})
			if err == nil {
				s.export, err = s.readExport(file)
			}
			if err != nil {
				t.Fatal(err)
			}

			said := map[int]string{}
			for _, c := range s.export.Changes {
				said[c.At.Line] += c.Text
			}
			for i, line := range strings.Split(export, "\n") {
				_, want, _ := strings.Cut(line, ";")
				if got := said[i+1]; !strings.Contains(got, want) || want == "" && got != "" ||
					name != "no MX" && strings.Contains(got, "no MX") {
					t.Errorf("%s: got %q", line, got)
				}
			}
		})
	}
}
