package statuspage

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/steering/incident"
)

// The further states of services.
const (
	down   state = "down"
	noData state = "no-data"
)

// Service is a name that the operator has chosen for the page.
type Service struct {
	Title   string
	Level   string          // as in api.Effect
	Start   time.Time       // of the first day
	History api.NameHistory // by days; zero: the name is not steered
}

// concernsOthers reports whether the page has services, and an incident is only about addresses and hosts that these
// do not use. Otherwise the server of any customer could put an outage on the page.
func (o *Options) concernsOthers(i *incident.Incident) bool {
	shown := func(e incident.Event) bool {
		e.On = strings.TrimPrefix(e.On, incident.PartialDrain)
		return !incident.OnAddresses(e.On) || slices.ContainsFunc(o.Services, func(s Service) bool { return s.hitBy(e) })
	}
	return len(o.Services) > 0 && len(i.Events) > 0 && !slices.ContainsFunc(i.Events, shown)
}

// hitBy looks at both targets and names, because targets change, and an event lists only a few names.
func (s Service) hitBy(e incident.Event) bool {
	return slices.ContainsFunc(s.History.Targets, func(t api.TargetHistory) bool { return t.Target == e.On }) ||
		slices.ContainsFunc(e.Names, func(name string) bool { return strings.HasPrefix(name, s.History.Name+" ") })
}

// publicService is a service without its name in the DNS, its targets and its probe times.
type publicService struct {
	Name   string      `json:"name"`
	State  state       `json:"state"`  // well, maintenance, disturbed, down, no-data
	Uptime *float64    `json:"uptime"` // 0 to 1; null: no data
	Days   []publicDay `json:"days"`   // oldest first
}

type publicDay struct {
	Date     string `json:"date"`  // in UTC
	State    state  `json:"state"` // the worst of the day
	Down     int    `json:"down_seconds"`
	Measured int    `json:"measured_seconds"`
	Words    string `json:"-"`
}

// serviceDays is the number of bars of a service.
const serviceDays = 90

func (s Service) public() publicService {
	states := map[string]state{"well": well, "degraded": disturbed, "down": down, "drained": maintenance}
	p := publicService{Name: s.Title, State: worseOf(noData, states[s.History.State]), Uptime: s.History.History.Uptime}

	days := make([]api.Bucket, serviceDays)
	copy(days, s.History.History.Buckets)
	for i, b := range days {
		p.Days = append(p.Days, dayOf(s.Start.AddDate(0, 0, i), b))
	}
	return p
}

func dayOf(start time.Time, b api.Bucket) publicDay {
	d := publicDay{Date: start.Format(time.DateOnly), Down: b.Down, Measured: b.Well + b.Degraded + b.Down + b.Drained}
	switch {
	case b.Down > 0:
		d.State, d.Words = down, "down for "+length(b.Down)
	case b.Degraded > 0:
		d.State, d.Words = disturbed, "up, but at risk for "+length(b.Degraded)
	case b.Drained > 0:
		d.State, d.Words = maintenance, "maintenance for "+length(b.Drained)
	case b.Well > 0:
		d.State, d.Words = well, "no outage in "+length(b.Well)
	default:
		d.State, d.Words = noData, "no data"
	}
	return d
}

// length returns some seconds as in "1h5m" or "40s".
func length(seconds int) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace((time.Duration(seconds) * time.Second).String())
}

// Percent returns the uptime. It rounds down, so that no outage gives 100 %.
func (s publicService) Percent() string {
	if s.Uptime == nil {
		return "no data yet"
	}
	return fmt.Sprintf("%g %% uptime", math.Floor(*s.Uptime*10_000+1e-6)/100)
}

// summarizeServices replaces the summary if a service is down. Services that are at risk or under maintenance get into
// the summary only while no incident explains them.
func (p *page) summarizeServices() {
	for _, s := range []state{down, disturbed, maintenance} {
		found := util.Filter(p.Services, func(service publicService) bool { return service.State == s })
		if found == nil || s != down && p.State != well {
			continue
		}

		names := util.Map(found, func(s publicService) string { return s.Name })
		subject := names[0] + " is "
		if len(names) == 2 {
			subject = names[0] + " and " + names[1] + " are "
		} else if len(names) > 2 {
			subject = util.FirstFew(names, 2, " and ") + " are "
		}
		if p.Summary, p.State = subject+s.Label()+".", disturbed; s == maintenance {
			p.Summary, p.State = subject+"under maintenance.", maintenance
		}
		return
	}
}
