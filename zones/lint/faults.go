package lint

import (
	"strings"

	"github.com/miekg/dns"

	"leeward/zones"
)

// Fault is a record about which Check would report an error.
type Fault struct {
	Record zones.Record
	Lint   string // name of the lint
	What   string // what is wrong
}

// Faults returns the errors in some RRsets of an unsigned zone that has no file, such as one with dynamic records. If the
// whole RRset is wrong, the fault has its first record. Unlike Check, it also looks at the data of records that are not
// served, because secondaries get them, too.
func Faults(z *zones.Zone, sets []*zones.RRset, beside Beside) (faults []Fault) {
	c := &check{zone: z, draft: z.Draft(), beside: beside, servers: map[zones.Name]bool{}}
	c.onFinding = func(of rule, s *zones.RRset, record int, what string) {
		if of.severity == Error {
			r := zones.Record{Owner: s.Owner, Type: s.Type, TTL: s.TTL, RData: string(s.RData(record))}
			faults = append(faults, Fault{r, of.name, what})
		}
	}

	for _, s := range sets {
		at := c.position(s.Owner)
		c.checkOccluded(s, at)
		c.delegation(s, at)
		c.nameServers(s, at)
		c.urls(s)
		switch s.Type {
		case dns.TypeTXT: // has only warnings, which take time
		case zones.TypeALIAS:
			if at == own || at == cut {
				c.checkALIASTarget(s)
			}
		default:
			c.content(s)
		}
		if (s.Type == dns.TypeCDS || s.Type == dns.TypeCDNSKEY) && s.Owner.Lower() == z.Origin() {
			c.childKeys(s)
		}
	}
	return faults
}

// urls reports targets that are URLs. In a file, plainNames finds them.
func (c *check) urls(s *zones.RRset) {
	for i := 0; i < s.Len() && target(s, 0) != ""; i++ {
		if to := target(s, i); strings.Contains(string(to), "://") {
			c.addFinding(rule{name: "url", severity: Error}, s, i, "the target of the %s record is a URL, not a name", typeName(s.Type))
		}
	}
}
