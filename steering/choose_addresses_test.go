package steering

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"leeward/internal/util"
)

// steeredName answers for one name. Addresses are 10.0.0.N in colo ams, 10.0.1.N in colo iad, and 192.0.2.N outside all colos.
// Of these, 192.0.2.1 to 9 are in Paris, 10 to 19 in Tokyo, and the others nowhere.
type steeredName struct {
	t       *testing.T
	network *Network
	addrs   []netip.Addr // in the order of the reach
	reach   *Reach
}

var paris, tokyo, boston = Location{48.9, 2.4}, Location{35.7, 139.7}, Location{42.4, -71.1}

func newSteeredName(t *testing.T, policy, addresses string) *steeredName {
	t.Helper()
	colo := func(name string, at Location, prefix string) Colo {
		return Colo{Name: name, Location: at, Uplinks: []Uplink{{Upstreams: []string{name}, Prefixes: []netip.Prefix{netip.MustParsePrefix(prefix)}}}}
	}
	n, err := NewNetwork([]Colo{colo("ams", Location{52.3, 4.8}, "10.0.0.0/24"), colo("iad", Location{38.9, -77.5}, "10.0.1.0/24")}, Check{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := ParsePolicy("v=steer1; check=tcp://:80; "+policy, n)
	if err != nil {
		t.Fatal(err)
	}

	w, written := &steeredName{t: t, network: n}, util.Map(strings.Fields(addresses), netip.MustParseAddr)
	order, reach := n.ReachOf("www.example.com", written, p)
	w.reach, w.addrs = reach, util.Map(order, func(at int) netip.Addr { return slices.Concat(written, p.Fallback)[at] })
	return w
}

// verdicts returns the verdicts if one node finds these addresses down, and the others up.
func (w *steeredName) verdicts(down string) *Verdicts { return Judge(w.network, w.facts(down)) }

func (w *steeredName) facts(down string) Facts {
	services, _ := Services(slices.Clone(w.reach.Services()))
	sheet := &Sheet{Observer: "ns1"}
	for _, s := range services {
		vote := Vote{Target: s.ID}
		if slices.Contains(strings.Fields(down), s.Addr.String()) {
			vote.State, vote.Detail = VoteDown, "status 503"
		}
		sheet.Votes = append(sheet.Votes, vote)
	}

	locate := func(a netip.Addr) Site {
		if last := a.As16()[15]; last < 20 {
			return Site{At: []Location{paris, tokyo}[last/10].Point()}
		}
		return Site{}
	}
	return Facts{Sheets: []Heard{{Sheet: sheet}}, Services: services, Locate: locate, Stale: time.Minute, Now: time.Now()}
}

func (w *steeredName) client(at Location) Client {
	return Client{Region: NewRegion(w.network.Nearest(at)), At: at.Point(), Sender: netip.MustParseAddr("198.51.100.1")}
}

func (w *steeredName) answer(client Client, v *Verdicts) string {
	var list []string
	c := w.reach.Choose(client, v, false)
	for run := range w.reach.Given(&c, v) {
		list = append(list, util.Map(w.addrs[run.From:run.To], netip.Addr.String)...)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestByAddress(t *testing.T) {
	const failover, two = "policy=failover; order=192.0.2.10,192.0.2.1", "192.0.2.1 192.0.2.10"
	const private = "only=10.0.0.5@10.0.0.0/8"
	for _, row := range []struct {
		policy, addresses, down string
		from                    Location
		sender, want            string
	}{
		{policy: failover, addresses: two, want: "192.0.2.10"},
		{policy: failover, addresses: two, down: "192.0.2.10", want: "192.0.2.1"},
		{policy: failover, addresses: two, down: two, want: "192.0.2.10"},
		{policy: failover + "; min=2", addresses: two, down: "192.0.2.10", want: "192.0.2.1"},
		{policy: failover + "; min=2; fallback=203.0.113.1", addresses: two, down: "192.0.2.10", want: "203.0.113.1"},
		{policy: failover + "; empty=closed", addresses: two, down: two, want: ""},
		{policy: failover + "; fallback=203.0.113.1", addresses: two, down: two, want: "203.0.113.1"},
		{policy: failover, addresses: two + " 192.0.2.2", down: two, want: "192.0.2.10"},
		{policy: failover, addresses: "2001:db8::21 2001:db8::22", down: "2001:db8::21", want: "2001:db8::22"},
		{policy: "policy=failover; order=10.0.0.2,ams,192.0.2.1", addresses: "10.0.0.1 10.0.0.2 10.0.0.3 192.0.2.1", want: "10.0.0.2"},
		{policy: "policy=failover; order=10.0.0.2,ams,192.0.2.1", addresses: "10.0.0.1 10.0.0.2 10.0.0.3 192.0.2.1", down: "10.0.0.2", want: "10.0.0.1 10.0.0.3"},
		{policy: "policy=failover; order=[2001:db8::2],[2001:db8::1]", addresses: "2001:db8::1 2001:db8::2", want: "2001:db8::2"},

		{addresses: "192.0.2.10 192.0.2.1 192.0.2.2", from: boston, want: "192.0.2.1 192.0.2.2"},
		{addresses: "192.0.2.10 192.0.2.1 192.0.2.2", from: tokyo, want: "192.0.2.10"},
		{addresses: "192.0.2.10 192.0.2.1 192.0.2.2", from: boston, down: "192.0.2.1", want: "192.0.2.2"},
		{addresses: "192.0.2.20 192.0.2.21 192.0.2.22", down: "192.0.2.21", want: "192.0.2.20 192.0.2.22"},
		{addresses: "192.0.2.20 192.0.2.10", from: boston, want: "192.0.2.10"},
		{addresses: "10.0.0.1 10.0.1.1 192.0.2.1", from: paris, want: "192.0.2.1"},
		{addresses: "10.0.0.1 10.0.1.1 192.0.2.1", from: boston, want: "10.0.1.1"},
		{addresses: "10.0.0.1 10.0.1.1 192.0.2.1", from: paris, down: "192.0.2.1", want: "10.0.0.1"},
		{policy: "not=ams", addresses: "10.0.0.1 10.0.1.1 192.0.2.10", from: paris, down: "10.0.1.1", want: "192.0.2.10"},
		{policy: "policy=all", addresses: "10.0.0.1 192.0.2.1 192.0.2.10", down: "192.0.2.1", want: "10.0.0.1 192.0.2.10"},
		{policy: "count=2", addresses: "192.0.2.1 192.0.2.10 192.0.2.20", from: tokyo, down: "192.0.2.1", want: "192.0.2.10 192.0.2.20"},

		{policy: "min=2", addresses: "192.0.2.1 192.0.2.2 192.0.2.10 192.0.2.11", from: paris, down: "192.0.2.2", want: "192.0.2.10 192.0.2.11"},
		{policy: "min=2", addresses: "10.0.0.1 10.0.0.2 10.0.0.3 10.0.1.1 10.0.1.2", from: paris, down: "10.0.0.1", want: "10.0.0.2 10.0.0.3"},
		{policy: "min=2", addresses: "10.0.0.1 10.0.0.2 10.0.1.1 10.0.1.2", from: paris, down: "10.0.0.1", want: "10.0.1.1 10.0.1.2"},

		{policy: "policy=weighted; weight=192.0.2.1:1,192.0.2.2:0", addresses: "192.0.2.1 192.0.2.2", want: "192.0.2.1"},
		{policy: "policy=weighted; weight=192.0.2.1:1,192.0.2.2:0", addresses: "192.0.2.1 192.0.2.2", down: "192.0.2.1", want: "192.0.2.2"},
		{policy: "policy=weighted; weight=ams:0,iad:1", addresses: "10.0.0.1 10.0.1.1 10.0.1.2", want: "10.0.1.1 10.0.1.2"},

		{policy: private, addresses: "10.0.0.5 192.0.2.10", from: paris, want: "192.0.2.10"},
		{policy: private, addresses: "10.0.0.5 192.0.2.10", from: paris, sender: "10.1.1.1", want: "10.0.0.5"},
		{policy: private, addresses: "10.0.0.5 192.0.2.10", from: paris, sender: "::ffff:10.1.1.1", want: "10.0.0.5"},
		{policy: private, addresses: "10.0.0.5 192.0.2.10", from: paris, down: "192.0.2.10", want: "192.0.2.10"},
		{policy: private + "; count=2", addresses: "10.0.0.5 192.0.2.10", down: "192.0.2.10", want: "192.0.2.10"},
		{policy: private + "; policy=all", addresses: "10.0.0.5 10.0.0.6", want: "10.0.0.6"},
		{policy: private, addresses: "10.0.0.5", want: ""},
	} {
		w := newSteeredName(t, row.policy, row.addresses)
		client, v := w.client(row.from), w.verdicts(row.down)
		if row.sender != "" {
			client.Sender = netip.MustParseAddr(row.sender)
		}
		if got := w.answer(client, v); got != row.want {
			t.Errorf("%+v: got %q", row, got)
		}
		if n := testing.AllocsPerRun(1, func() { w.reach.Choose(client, v, false) }); n > 0 {
			t.Errorf("%+v: %g allocations", row, n)
		}
	}
}

// A client always gets the same locality. Within it, each query draws again. Both draws follow the weights.
func TestWeightsOfAddresses(t *testing.T) {
	w := newSteeredName(t, "policy=weighted; weight=192.0.2.1:5,192.0.2.2:1,192.0.2.3:9,192.0.2.4:0,192.0.2.10:4",
		"192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4 192.0.2.10")
	v, random := w.verdicts("192.0.2.3"), rand.New(rand.NewPCG(1, 2))

	const clients, queries = 2000, 30
	counts := map[string]float64{}
	for range clients {
		client, own := w.client(paris), map[string]bool{}
		client.Key = Key(random.Uint64())
		for range queries {
			client.Draw = random.Uint64()
			got := w.answer(client, v)
			counts[got]++
			own[got] = true
		}
		if own["192.0.2.10"] && len(own) > 1 || own["192.0.2.2"] && len(own) == 1 {
			t.Fatalf("one client got %v", own)
		}
	}

	for addr, want := range map[string]float64{"192.0.2.1": 0.5, "192.0.2.2": 0.1, "192.0.2.3": 0, "192.0.2.4": 0, "192.0.2.10": 0.4} {
		if got := counts[addr] / clients / queries; math.Abs(got-want) > want/10 {
			t.Errorf("%s has a share of %.3f, not %g", addr, got, want)
		}
	}
}

func TestCheckURLs(t *testing.T) {
	n, _ := NewNetwork(nil, Check{})
	for fields, want := range map[string]string{
		"check=https://":                               "https 443 www.example.com / verify 1s",
		"check=HTTP://:8080/a?b=c; interval=10s":       "http 8080 www.example.com:8080 /a?b=c 10s",
		`check=https://Shop.example/x; expect=a "b" c`: `https 443 shop.example /x verify 1s a "b" c`,
		"check=http://; expect=x interval=5s":          "http 80 www.example.com / 1s x interval=5s",
		"check=tcp://:5432":                            "tcp 5432 1s",
		"check=icmp://":                                "icmp 0 1s",
		"check=tcp://":                                 "must have a port",
		"check=htps://a":                               "did you mean https?",
		"check=https://a:99999/":                       "port must be",
		"check=https://u:p@a/":                         "password",
		"check=www.example.com/healthz":                "URL that begins with",
		"check=tcp://:1; expect=a":                     "expect= needs",
		"interval=5s":                                  "interval= needs",
		"check=icmp://; interval=10":                   "must be a time",
		"check=icmp://; policy=failover; order=a,b":    "has no colos",
		"policy=failover; order=192.0.2.300":           "is not an address",
		"policy=failover; order=2001:db8::1":           "in brackets",
		"only=10.0.0.5@10.0.0.1/8":                     "did you mean 10.0.0.0/8?",
	} {
		p, err := ParsePolicy("v=steer1; "+fields, n)
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", fields, err, want)
			}
			continue
		}

		c, _ := n.CheckOf(p.checkFor("*.WWW.example.com."))
		got := fmt.Sprint(c.Type, " ", c.Port, " ", c.Host, " ", c.Path, " ", map[bool]string{true: "verify"}[c.Verify], " ", c.Interval, " ", c.Expect)
		if got = strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
