package config

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// servedConfig is a configuration with which a node has been in service.
const servedConfig = `node: {name: ns1}
dns: {listen: ["127.0.0.1:5300"]}
state: {directory: state}
cluster: {listen: "127.0.0.1:7946", key_file: gossip.key}
zones:
  directory: zones
  keys:
    - {name: xfr, secret: MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=}
    - {name: file, secret_file: gossip.key}
admin:
  listen: 127.0.0.1:9353
  tls: {certificate: a.crt, key: a.key, client_ca: ca.crt, clients: [{name: prometheus, role: read}]}
  tokens:
    - {name: alice, role: admin, sha256: "0000000000000000000000000000000000000000000000000000000000000001"}
    - {name: bob, role: read, sha256: "0000000000000000000000000000000000000000000000000000000000000002"}
status_page: {listen: "127.0.0.1:8080", url: "http://status.example/"}
`

// refusedAfter loads servedConfig, and then an invalid configuration from the same file.
func refusedAfter(t *testing.T, text string, environ ...string) (good *Config, refused *Refused) {
	t.Helper()
	good, dir := mustLoad(t, "leeward.yaml", servedConfig, nil)
	file := filepath.Join(dir, "leeward.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Load(Options{File: file, HostName: "ns1", Environ: environ})
	if !errors.As(err, &refused) {
		t.Fatalf("not refused: %v", err)
	}
	return good, refused
}

// TestMoved checks which changes prevent a start with the last good configuration, and whether the state directory is found.
func TestMoved(t *testing.T) {
	bad := servedConfig + "colours: {}\n"
	for _, row := range []struct {
		name, text, environ string
		want                string
		state               bool // whether the state directory is found
	}{
		{"an unknown key", bad, "", "", true},
		{"another name", strings.Replace(bad, "name: ns1", "name: ns2", 1), "", "node.name", true},
		{"another name by the environment", bad, "LEEWARD_NODE_NAME=ns2", "node.name", true},
		{"another port", strings.Replace(bad, ":5300", ":5301", 1), "", "dns.listen", true},
		{"an address that is none", strings.Replace(servedConfig, ":5300", "", 1), "", "dns.listen", true},
		{"other doors", strings.NewReplacer(":9353", ":9354", ":7946", ":7947", ":8080", ":8081").Replace(bad), "", "admin.listen cluster.listen status_page.listen", true},
		{"another user", bad + "process: {user: dns}\n", "", "process.user", true},
		{"another state directory", strings.Replace(bad, "directory: state", "directory: other", 1), "", "state.directory", false},
		{"it breaks off at the end of a line", servedConfig[:strings.Index(servedConfig, "zones:")], "", "", true},
		{"it breaks off within a line", servedConfig[:strings.Index(servedConfig, "role: admin")], "", "", true},
		{"a tab", strings.Replace(servedConfig, "  directory: zones", "\tdirectory: zones", 1), "", "", true},
		{"a merge with conflicts", "<<<<<<< HEAD\n" + servedConfig + "=======\nnode: {name: ns2}\n>>>>>>> new\n", "", "", true},
		{"it is empty", "", "", "", false},
		{"it is empty, and the environment says where the state is", "", "LEEWARD_STATE_DIRECTORY=state", "", true},
	} {
		var environ []string
		if row.environ != "" {
			environ = append(environ, row.environ)
		}
		good, refused := refusedAfter(t, row.text, environ...)
		if got := strings.Join(refused.Moved(good), " "); got != row.want {
			t.Errorf("%s: %q has moved, not %q", row.name, got, row.want)
		}
		if found := refused.Read.State.Directory == good.State.Directory; found != row.state {
			t.Errorf("%s: the state is looked for in %s", row.name, refused.Read.State.Directory)
		}
	}
}

// TestRevoke: tokens, certificates and keys that are missing in the refused file must not be used again.
func TestRevoke(t *testing.T) {
	bad := servedConfig + "colours: {}\n"
	all := "alice bob, prometheus, xfr. file., cluster, tls, page"
	for _, row := range []struct{ name, text, want string }{
		{"all is there", bad, all},
		{"a token is gone", bad[:strings.Index(bad, "    - {name: bob")] + bad[strings.Index(bad, "status_page"):], strings.Replace(all, " bob", "", 1)},
		{"a token has no valid role", strings.Replace(bad, "role: admin", "role: red", 1), strings.Replace(all, "alice ", "", 1)},
		{"a client is gone", strings.Replace(bad, "prometheus", "other", 1), strings.Replace(all, "prometheus", "", 1)},
		{"another authority", strings.Replace(bad, "ca.crt", "cb.crt", 1), strings.Replace(all, "prometheus", "", 1)},
		{"another certificate", strings.Replace(bad, "a.crt", "b.crt", 1), strings.NewReplacer("prometheus", "", " tls,", "").Replace(all)},
		{"another secret", strings.Replace(bad, "secret: MD", "secret: MT", 1), strings.Replace(all, "xfr. ", "", 1)},
		{"another file of a secret", strings.Replace(bad, "secret_file: gossip", "secret_file: other", 1), strings.Replace(all, " file.", "", 1)},
		{"another gossip key", strings.Replace(bad, "key_file: gossip", "key_file: other", 1), strings.Replace(all, " cluster,", "", 1)},
		{"no status page", bad[:strings.Index(bad, "status_page")] + "colours: {}\n", strings.Replace(all, ", page", "", 1)},
		{"it breaks off", servedConfig[:strings.Index(servedConfig, "status_page")+14], ", , , cluster, page"},
	} {
		good, refused := refusedAfter(t, row.text)
		secrets := map[string]string{}
		for _, k := range good.Zones.Keys {
			secrets[k.Name] = string(k.Secret)
		}
		gone := refused.Revoke(good)
		var tokens, clients, keys []string
		for _, token := range good.Admin.Tokens {
			tokens = append(tokens, token.Name)
		}
		for _, k := range good.Zones.Keys {
			if secrets[k.Name] == string(k.Secret) {
				keys = append(keys, k.Name)
			} else if len(k.Secret) < 16 {
				t.Errorf("%s: what %s signs would go unsigned", row.name, k.Name)
			}
		}
		rest := []string{}
		if good.Cluster != nil {
			rest = append(rest, "cluster")
		}
		if good.Admin.TLS != nil {
			rest = append(rest, "tls")
			for _, c := range good.Admin.TLS.Clients {
				clients = append(clients, c.Name)
			}
		} else if (good.Admin.Listen != netip.AddrPort{}) {
			t.Errorf("%s: tokens would be sent in the clear", row.name)
		}
		if good.StatusPage.Listen.IsValid() {
			rest = append(rest, "page")
		}
		got := strings.Join(slices.Concat([]string{strings.Join(tokens, " "), strings.Join(clients, " "), strings.Join(keys, " ")}, rest), ", ")
		if got != row.want || (len(gone) == 0) != (row.want == all || row.name == "no status page") {
			t.Errorf("%s: valid are %q, not %q; told: %q", row.name, got, row.want, gone)
		}
	}
}

// TestRevokeTLS: the same goes for the certificates, CAs and pins of DNS over TLS.
func TestRevokeTLS(t *testing.T) {
	const pin = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
	text := "dns: {tls: {listen: '127.0.0.1:853', certificate: a.crt, key: a.key}}\n" +
		"zones: {secondary: [{origin: a.test, primaries: [192.0.2.1], tls: {pin: " + pin + "}}]}\n"

	for _, row := range []struct {
		old, now         string
		certificate, pin bool // whether they stay valid
	}{{"", "", true, true}, {"a.key", "b.key", false, true}, {"pin: MD", "pin: MT", true, false}, {"}]}", "", false, false}} {
		good, dir := mustLoad(t, "leeward.yaml", text, nil)
		file := filepath.Join(dir, "leeward.yaml")
		if err := os.WriteFile(file, []byte(strings.Replace(text, row.old, row.now, 1)+"colours: {}\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Load(Options{File: file, HostName: "ns1"})
		refused, _ := errors.AsType[*Refused](err)

		gone := refused.Revoke(good)
		own, pins := good.DNS.TLS, good.Zones.Secondary[0].TLS.Pin
		if (own.Certificate != "") != row.certificate || len(own.Listen) != 1 || len(pins) != 1 ||
			(pins[0] == pin) != row.pin || (len(gone) == 0) != (row.certificate && row.pin) {
			t.Errorf("%+v: %+v, pins %q; told: %q", row, own, pins, gone)
		}
	}
}

// TestForgive: the option Forgive drops settings that need the secret in a missing file.
func TestForgive(t *testing.T) {
	text := strings.NewReplacer("key_file: gossip.key", "key_file: none.key", "secret_file: gossip.key", "secret_file: none.key").Replace(servedConfig) +
		"incidents: {webhooks: [{url_file: none.url}, {url_file: none.url}, {url: 'http://127.0.0.1/'}]}\n"
	if _, _, err := load(t, "leeward.yaml", text, nil); err == nil || strings.Count(err.Error(), "none.") != 4 {
		t.Errorf("not refused: %v", err)
	}
	c, _ := mustLoad(t, "leeward.yaml", text, func(o *Options) { o.Forgive = true })
	(&Refused{Read: c, Whole: true}).Revoke(c)
	if c.Cluster != nil || len(c.Incidents.Webhooks) != 1 || len(c.Zones.Keys[1].Secret) < 16 ||
		strings.Count(strings.Join(c.Warnings, ""), "none.") != 4 {
		t.Errorf("%+v", c)
	}
}

func TestMentionsPrivate(t *testing.T) {
	for text, want := range map[string]bool{
		"":                               true,
		"zones:\r\n  private:\r\n":       true,
		"zones: {Privat: [":              true,
		"zones:\n  private\n  - zones:":  true,
		`{"zones":{"private":[`:          true,
		"[[zones.private]]":              true,
		"zones:\n  # private: []":        false,
		"key: /etc/ssl/private/key.pem":  false,
		"  - Kexample.+013+1234.private": false,
	} {
		if got := (&Refused{Read: &Config{Source: &Source{Text: []byte(text)}}}).MentionsPrivate(); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
}
