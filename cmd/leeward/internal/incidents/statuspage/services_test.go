package statuspage

import (
	"strings"
	"testing"

	"leeward/cmd/leeward/internal/api"
	"leeward/steering/incident"
)

func TestSummaryOfServices(t *testing.T) {
	for _, c := range []struct {
		states  string
		reports []incident.Report
		want    string
	}{
		{"well well", nil, "well: All systems operational."},
		{"well no-data", nil, "well: No known incidents."},
		{"degraded down", nil, "disturbed: B is down."},
		{"down down", nil, "disturbed: A and B are down."},
		{"down down down", nil, "disturbed: A, B and 1 more are down."},
		{"drained degraded", nil, "disturbed: B is at risk."},
		{"drained well", nil, "maintenance: A is under maintenance."},
		{"degraded well", outage(false), "disturbed: Upstream provider northway is down."},
		{"down well", outage(false), "disturbed: A is down."},
	} {
		o := options()
		for i, s := range strings.Fields(c.states) {
			o.Services = append(o.Services, Service{Title: string(rune('A' + i)), History: api.NameHistory{State: s}})
		}
		if p := newPage(o, incident.Fold(c.reports)); string(p.State)+": "+p.Summary != c.want {
			t.Errorf("%s: got %s: %s", c.states, p.State, p.Summary)
		}
	}
}

func TestBars(t *testing.T) {
	o := options()
	days := []api.Bucket{{Well: 86395, Down: 5}, {Well: 9, Degraded: 3900}, {}, {Well: 86400}}
	o.Services = []Service{{Title: "<b>Shop</b>", Start: noon, History: api.NameHistory{
		Name: "secret.example.", State: "well", History: api.Series{Uptime: new(0.999999), Buckets: days},
	}}}

	html := getPage(t, o, nil, "/")
	for _, want := range []string{"&lt;b&gt;Shop", "99.99 % uptime",
		`<span class="down" title="` + noon.Format("2006-01-02"),
		": down for 5s", "at risk for 1h5m\"", ": no data", "no outage in 24h\""} {
		if !strings.Contains(html, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
	json := getPage(t, o, nil, "/incidents.json")
	if strings.Contains(html+json, "secret") || strings.Count(json, `"date"`) != 90 {
		t.Error(json)
	}
}

// The servers of customers are not the operator's.
func TestIncidentsOfOtherNames(t *testing.T) {
	o := options()
	o.Services = []Service{{Title: "A", History: api.NameHistory{
		Name: "www.example.", State: "well", Targets: []api.TargetHistory{{Target: "address:192.0.2.1"}},
	}}}
	for _, c := range []struct {
		on, name string
		shown    int
	}{
		{"address:192.0.2.1", "customer.example. A", 1},
		{"address:192.0.2.2", "www.example. A", 1}, // an earlier target
		{"address:192.0.2.2", "customer.example. A", 0},
		{"host:lb.example", "customer.example. CNAME", 0},
		{"uplink:lhr/northway", "customer.example. A", 1},
	} {
		r := verdict(0, c.on, "down", "timeout")
		r.Names, r.Total = []string{c.name}, 1
		if p := newPage(o, incident.Fold([]incident.Report{r})); len(p.Incidents) != c.shown {
			t.Errorf("%v: %s", c, p.Summary)
		}
	}
}

func TestPageBeginsWithEffect(t *testing.T) {
	const cause = "One of our servers is down."
	failure := []incident.Report{verdict(0, "address:192.0.2.1", "down", ""),
		{At: noon, Kind: incident.Moved, On: "address:192.0.2.1", Share: 1, Worst: 1, Total: 1}}
	deadNode := []incident.Report{{At: noon, Kind: incident.Node, On: "node:ns1", To: incident.Dead}}
	for _, c := range []struct {
		level   string
		reports []incident.Report
		want    string
	}{
		{api.EffectDown, append(deadNode, zoneRefused()), "All systems operational."},
		{api.EffectMoved, failure, "Our services are available. " + cause},
		{api.EffectDown, failure, "Some of our services are down. " + cause},
	} {
		o, log := options(), incident.Fold(c.reports)
		o.Levels = map[string]string{}
		for _, i := range log.Incidents {
			o.Levels[i.ID] = c.level
		}

		p := newPage(o, log)
		if p.Summary != c.want || (p.Level == c.level) != (p.State != well) {
			t.Errorf("%s: %s: %q, want %q", c.level, p.Level, p.Summary, c.want)
		}
		for _, i := range p.Incidents {
			if strings.Contains(i.Text, "%") || strings.Contains(i.Text, "answers changed") == (c.level == api.EffectDown) {
				t.Errorf("%s: %s", c.level, i.Text)
			}
		}
	}
}

// The log does not say whether a server was left. So a past total outage must not read like two failovers.
func TestPastOutageIsNoFailover(t *testing.T) {
	failure := func(on string, from, to int) []incident.Report {
		down := verdict(from, on, "down", "")
		return []incident.Report{down, {At: down.At, Kind: incident.Moved, On: on, Share: 1, Worst: 1, Total: 1},
			verdict(to, on, "up", "")}
	}
	for second, failovers := range map[int]int{300: 0, 3000: 2} {
		reports := append(failure("address:192.0.2.1", 0, 600), failure("address:198.51.100.1", second, 3600)...)
		got := getPage(t, options(), reports, "/incidents.json")
		if strings.Count(got, `"ended"`) != 2 || strings.Count(got, "answers changed") != failovers {
			t.Errorf("the second server fails after %d s: want %d failovers:\n%s", second, failovers, got)
		}
	}
}

func TestUntestedServiceIsNotCalledAvailable(t *testing.T) {
	o := options()
	o.Services = []Service{{Title: "A", Level: api.EffectMoved, History: api.NameHistory{State: "no-data"}}}
	if p := newPage(o, incident.Fold(outage(false))); p.Summary != "Upstream provider northway is down." {
		t.Error(p.Summary)
	}
}
