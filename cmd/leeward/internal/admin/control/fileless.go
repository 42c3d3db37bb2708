package control

import (
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
	"leeward/zones/lint"
)

// fileless returns the state of the zones that were created by requests.
func (z *Zones) fileless() (list []api.Zone) {
	current := z.Current()
	for zone := range current.WithRecords.Each() {
		if !current.Fileless(zone.Origin()) {
			continue
		}
		shown := api.Zone{Origin: zone.Origin().String(), Source: "api", Serial: zone.Serial(), FileSerial: zone.Serial(),
			Records: zone.Records(), Steered: zone.Steered(), Error: zone.Unready(), Warnings: filelessWarnings(zone)}
		if history := zone.History(); len(history) > 0 {
			shown.Loaded = history[len(history)-1].At.UTC().Truncate(time.Second)
		}
		list = append(list, shown)
	}
	slices.SortFunc(list, func(a, b api.Zone) int { return strings.Compare(a.Origin, b.Origin) })
	return list
}

// filelessWarnings returns the faults of the name servers of a zone. Updates cannot cause other errors.
func filelessWarnings(zone *zones.Zone) []string {
	list := []string{}
	if servers := zone.SetAt(zone.Origin(), dns.TypeNS); servers != nil {
		if servers.Len() == 1 && zones.Name(servers.RData(0)).Lower().Within("\x07invalid\x00") { // placeholder
			list = append(list, "the zone has no name server")
		}
		for _, f := range lint.Faults(zone, []*zones.RRset{servers}, lint.Beside{}) {
			list = append(list, f.What)
		}
	}
	return list
}

// versionsInHistory returns the versions of a zone without a file that this process has served, oldest first.
func versionsInHistory(zone *zones.Zone) []api.ZoneVersion {
	list := []api.ZoneVersion{{Serial: zone.Serial()}}
	for i, c := range zone.History() {
		if i == 0 {
			list[0].Serial = c.From()
		}
		list = append(list, api.ZoneVersion{Serial: c.To(), At: timeOrNil(c.At), Removed: len(c.Removed), Added: len(c.Added)})
	}
	list[len(list)-1].InService = true
	return list
}
