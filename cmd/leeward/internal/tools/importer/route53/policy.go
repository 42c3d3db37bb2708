package route53

import (
	"fmt"
	"strconv"
	"strings"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// mostValues is the maximum number of records in a multivalue answer.
const mostValues = 8

// setPolicy converts the policy of the record sets.
//
//	policy        result
//	weighted      weighted
//	latency       nearest, with a colo for each region
//	geoproximity  nearest, with a colo for each place
//	failover      failover
//	multivalue    all; with more than eight addresses spread, with eight in an answer
//	geolocation   see byLocation
//	IP-based      see byNetwork
func (z *zone) setPolicy(w *importer.Want, policy routing, all []choice) {
	w.Kind = map[routing]steering.PolicyKind{weighted: steering.PolicyWeighted, failover: steering.PolicyFailover,
		multivalue: steering.PolicyAll}[policy] // others: nearest
	checks := z.checksOf(all)
	for i, c := range all {
		g := importer.Group{Addrs: c.addrs}
		if c.host != "" {
			g = importer.Group{Host: c.host}
		}
		switch policy {
		case weighted:
			g.Weight = *c.Weight
		case latency:
			g.Colo = c.Region
			z.site.Colo(g.Colo, regionLocation(c.Region))
		case geoproximity:
			g.Colo = z.place(c.recordSet)
		}
		check := checks[i]
		if err := w.AddGroups(check, g); err != nil {
			z.site.Lose(c.at, z.label(c.recordSet)+": health check "+check.Name, importer.OtherCheck, err.Error())
		}
	}
	switch policy {
	case multivalue:
		if len(all) > mostValues {
			w.Kind, w.Count = steering.PolicySpread, mostValues
		}
	case geolocation:
		z.byLocation(w, all)
	case ipBased:
		z.byNetwork(w, all)
	}
}

// describe describes a policy: "weighted: eu (70), us (30)".
func describe(policy routing, all []choice) string {
	const most = 8
	var parts []string
	for i, c := range all {
		if i == most {
			parts = append(parts, fmt.Sprintf("and %d more", len(all)-most))
			break
		}
		part := c.SetIdentifier
		if _, share := c.routing(); share != "" {
			part += " (" + share + ")"
		}
		parts = append(parts, part)
	}
	return string(policy) + ": " + strings.Join(parts, ", ")
}

// place adds the colo of a geoproximity record, and returns its name.
func (z *zone) place(s *recordSet) string {
	l := s.GeoProximityLocation
	if l.Bias != 0 {
		z.site.Lose(s.at, fmt.Sprintf("%s: Bias %d", z.label(s), l.Bias), "it gets clients from a larger or smaller area",
			"each client gets the nearest colo: to change this, move the location of the colo, or use the nets file (steering.geo.nets)")
	}
	at := regionLocation(l.AWSRegion)
	if l.Coordinates != nil {
		lat, latErr := strconv.ParseFloat(l.Coordinates.Latitude, 64)
		lon, lonErr := strconv.ParseFloat(l.Coordinates.Longitude, 64)
		if given := (steering.Location{Lat: lat, Lon: lon}); latErr == nil && lonErr == nil && given.Valid() {
			at = &given
		}
	}
	z.site.Colo(l.String(), at)
	return l.String()
}

// health returns the check of a record set, nil if it always counts as healthy.
func (z *zone) health(c choice) *importer.Check {
	if c.health == "" {
		return nil
	}
	h := z.checks.all[c.health]
	if h == nil {
		z.site.Lose(c.at, z.label(c.recordSet)+": health check "+c.health, "", "import it too: add the output of aws route53 list-health-checks")
		return nil
	}
	return z.checks.convert(c.health)
}
