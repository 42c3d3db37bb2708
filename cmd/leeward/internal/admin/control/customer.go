package control

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config/rules"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Customer reports to the owner of some zones. It builds each value from these zones, and copies only the fields that
// their owner may see. So a new field of the status stays empty until it is added here.
type Customer struct {
	control *Control
	sees    func(origin zones.Name) bool
	view    *dnsserver.View
	part    *dnsserver.Part
}

// Customer returns the present state of the zones for which sees is true.
func (c *Control) Customer(sees func(origin zones.Name) bool) *Customer {
	view := cmp.Or(c.Server.View(), &dnsserver.View{Zones: &zones.Set{}})
	return &Customer{control: c, sees: sees, view: view, part: c.Server.Part(view, sees)}
}

// Names returns the steered names that contain a text, with their health, the worst first.
func (c *Customer) Names(match string, most int) dnsserver.NameList { return c.part.Names(match, most) }

// Explain returns why a client gets its answer.
func (c *Customer) Explain(name zones.Name, qtype uint16, asker dnsserver.Asker) (*dnsserver.Explanation, error) {
	if !c.control.Ready() {
		return nil, api.ErrStarting
	}
	return c.control.explain(func() (*dnsserver.Explanation, error) { return c.part.Explain(name, qtype, asker) })
}

// Status returns the zones, their steered names and their services.
func (c *Customer) Status() api.Status {
	ready := c.control.Ready()
	st := api.Status{
		Time:      c.control.Cluster.Time().UTC().Truncate(time.Millisecond),
		Readiness: api.Readiness{Ready: ready, Fit: ready},
		Names:     c.Names("", api.ListedFirst),

		Colos: []api.Colo{}, Upstreams: []api.Upstream{}, Members: []api.Member{}, Overrides: []api.Override{},
		Challenges: []api.Challenge{}, Geo: []api.GeoFile{}, Incidents: []api.OpenIncident{}, Left: []api.Left{},
		Hosters: []api.Hoster{}, Outside: api.Outside{Names: []api.OutsideName{}}, Zones: []api.Zone{},
	}

	verdicts, owners, served := map[steering.TargetID]*steering.ServiceVerdict{}, map[string]bool{}, c.control.Zones.Current()
	for zone := range c.view.Zones.Each() {
		if !c.sees(zone.Origin()) || zone.Hidden() {
			continue
		}
		st.Zones = append(st.Zones, c.zone(zone))
		for _, s := range zone.Services() {
			owners[served.Owners[s.ID]] = true
			if v := c.view.Verdicts.OfService(s.ID); v != nil {
				verdicts[s.ID] = &steering.ServiceVerdict{Service: s, Verdict: *v}
				verdicts[s.ID].Reason = v.PublicReason()
			}
		}
	}
	slices.SortFunc(st.Zones, func(a, b api.Zone) int { return strings.Compare(a.Origin, b.Origin) })

	byID := func(a, b *steering.ServiceVerdict) int { return cmp.Compare(a.ID, b.ID) }
	all := slices.Values(slices.SortedFunc(maps.Values(verdicts), byID))
	st.Services, st.ServiceCounts = services(c.view, all, c.part.NameServices)
	for i := range st.Services {
		st.Services[i].Votes = []api.Vote{} // they name the nodes
	}

	f := &api.Findings{}
	nameProblems(f, st)
	serviceProblems(f, st)
	c.control.StrainOf(f, owners)
	c.control.unrecordedProblems(f, c.hasName)
	st.Findings, st.Problems = f.ByLevel(), append([]string{}, f.Texts()...)
	for i := range st.Findings {
		st.Findings[i].Do = "" // the advice is for operators
	}
	return st
}

func (c *Customer) hasName(name string) bool {
	zone := c.view.Zones.Find([]byte(rules.Name(name)), 0)
	return zone != nil && c.sees(zone.Origin())
}

// zone describes a zone in service, without its file or primary.
func (c *Customer) zone(z *zones.Zone) api.Zone {
	shown := api.Zone{
		Origin: z.Origin().String(), Source: "secondary", Serial: z.Serial(), FileSerial: z.FileSerial(),
		Records: z.Records(), Steered: z.Steered(), Warnings: []string{},
	}
	switch all := c.control.Zones; {
	case all.Current().Fileless(z.Origin()):
		shown.Source, shown.Warnings = "api", filelessWarnings(z)
	case all.Store.Set().Zone(z.Origin()) != nil:
		shown.Source = "file"
	}
	if z.Unready() != "" {
		shown.Error = "not in service: ask the operator"
	}
	return shown
}
