package admin_test

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// The test has the rows of the chart above routerReport.addrs. Each request finds both families set.
func TestRouterReports(t *testing.T) {
	h := startHoster(t, "{requests: 1000}")
	h.expect("admin", create("a.test"), 201)
	h.grant("router", `"names": ["home.a.test"]`)

	const (
		get  = "GET /nic/update?"
		old  = "192.0.2.1 2001:db8::1"
		both = "192.0.2.2 2001:db8::2"
		only = "192.0.2.2 2001:db8::1"
	)
	records := regexp.MustCompile(`home\.a\.test\. 60 IN A+ ([0-9a-f.:]+)`)
	for _, tt := range []struct{ request, answer, want string }{
		{get + "ip=192.0.2.2&ipv6=2001:db8::2", "200 good 192.0.2.2,2001:db8::2", both},
		{get + "Domain=home.a.test&IP4=192.0.2.2&ip6=2001:db8::2&other=1", "200 good", both},
		{get + "myip=192.0.2.2&myipv6=0000:0000:0000:0000:0000:0000:0000:0000", "200 good 192.0.2.2\n", "192.0.2.2"},
		{get + "myip=192.0.2.1&myipv6=fe80::1%25eth0", "200 good", "192.0.2.1"},
		{get + "myip=0.0.0.0,2001:db8::2", "200 good 2001:db8::2\n", "2001:db8::2"},
		{get + "myip=::", "200 good\n", "192.0.2.1"},
		{get + "myip=0.0.0.0&myipv6=::", "500 dnserr", old},
		{get + "myip=192.0.2.1&myipv6=", "200 good", "192.0.2.1"},
		{get + "myip=192.0.2.2,2001:db8::2&myipv6=", "200 good", both},
		{get + "myip=&myipv6=2001:db8::1", "200 nochg", old},
		{get + "myip=192.0.2.2&myipv6=%3Cip6addr%3E", "200 good 192.0.2.2\n", only},
		{get + "myip=192.0.2.2&myipv6=2001:db8::2/64", "500 dnserr", old},
		{get + "myip=192.0.2.2,2001:db8:1:200::/56", "200 good 192.0.2.2\n", only},
		{get + "myip=192.0.2.2&myipv6=2001:db8:1::/64,2001:db8::2", "200 good", both},
		{get + "myip=2001:db8:1::/64&myipv6=", "500 dnserr", old},
		{get + "myip=192.0.2.300&myipv6=2001:db8::2", "500 dnserr", old},
		{get + "offline=YES", "500 dnserr", old},
		{get + "myip=&myipv6=", "200 good 192.0.2.9", "192.0.2.9 2001:db8::1"},
		{get + "hostname=home.a.test&myip=192.0.2.2&ip=192.168.1.2&domain=a.test", "200 good", only},
		{"GET /nic/update?name=other.a.test&myip=192.0.2.2", "200 notfqdn", old},
		{get + "hostname=home.a.test&myipv6=2001:db8::1&wan=192.0.2.2", "500 dnserr", old},
		{get + "hostname=home.a.test&myip=192.0.2.2&wan6=2001:db8::2", "500 dnserr", only},
		{get + "hostname=home.a.test&myip=192.0.2.2&wan=192.0.2.3&lan=fd00::1&net=2001:db8::/64", "200 good", only},
		{get + "hostname=home.a.test&myip=192.0.2.2&v6=[2001:db8::2]", "500 dnserr", only},
		{get + "hostname=home.a.test&myip=192.0.2.2&v6=2001:db8::2/64", "500 dnserr", only},
		{get + "hostname=home.a.test&myip=192.0.2.2&prefix=2001:db8:1::", "200 good", only},
		{get + "hostname=home.a.test&myipv6=2001:db8::1&version=1.2.3.4", "200 nochg", old},
		{get + "hostname=home.a.test&myipv6=2001:db8::1&V4=192.0.2.2/24", "500 dnserr", old},
		{get + "hostname=&myip=192.0.2.2", "200 good", only},
		{get + "hostname=&host=,home.a.test&myip=192.0.2.2", "200 good 192.0.2.2\n", only},
		{get + "myip=fe80::1", "500 dnserr", old},
		{get + "myip=none&myipv6=", "500 dnserr", old},
		{get + "wan=192.0.2.2", "500 dnserr", old},
		{get + "myip=&192.0.2.2", "500 dnserr", old},
		{get + "system=dyndns&myip=&wildcard=NOCHG", "200 good 192.0.2.9", "192.0.2.9 2001:db8::1"},

		{"GET /nic/update/?myip=192.0.2.2", "200 good", only},
		{"GET //nic/update?myip=192.0.2.2", "200 good", only},
		{"GET /v3/update?hostname=home.a.test&myip=192.0.2.2", "200 good", only},
		{"POST /nic/update?myip=192.0.2.2", "200 good", only},
		{"POST /v3/update/ hostname=home.a.test&myip=192.0.2.2&password=hunter2", "200 good", only},
		{`POST /nic/update {"ip": "192.0.2.2", "password": "hunter2"}`, "500 dnserr", old},
		{"POST /nic/update " + strings.Repeat("x", 70_000), "503 911", old},
	} {
		h.expect("panel", get+"hostname=home.a.test&myip=192.0.2.1,2001:db8::1", 200, "192.0.2.1")
		status, body := h.send("router", tt.request, "X-Forwarded-For", "192.0.2.9")

		var got []string
		_, zone := h.send("admin", "GET /v1/zones/a.test/records")
		for _, match := range records.FindAllStringSubmatch(zone, -1) {
			got = append(got, match[1])
		}
		if !strings.HasPrefix(fmt.Sprint(status, " ", body), tt.answer) || strings.Join(got, " ") != tt.want {
			t.Errorf("%.80s: got %d %q and %s, want %q and %s", tt.request, status, body, got, tt.answer, tt.want)
		}
	}
	h.expect("admin", "GET /v1/audit?last=100", 200, "ip=192.0.2.2", `parameter \"wan\"`, "!hunter2")

	if status, _ := h.send("router", "GET /v3/update", "Referer", "http://page.example/"); status != 403 {
		t.Errorf("a web page gets status %d", status)
	}
}

func TestRouterNamesItselfAsUser(t *testing.T) {
	h := startHoster(t, "{}")
	h.expect("admin", create("a.test"), 201)
	h.grant("alice", `"zones": ["a.test"]`)

	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("home.a.test:"+h.tokens["alice"]))
	for query, want := range map[string]string{"": "good 192.0.2.1\n", "&sub=x": "notfqdn\n", "&hostname=": "notfqdn\n"} {
		if _, got := h.send("nobody", "GET /nic/update?myip=192.0.2.1"+query, "Authorization", login); got != want {
			t.Errorf("%q: got %q", query, got)
		}
	}
}
