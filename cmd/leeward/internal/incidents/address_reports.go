package incidents

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/effect"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/steering/incident"
	"leeward/zones"
)

// failureReports returns the report on a subject, and those on its levels.
func (s *Snapshot) failureReports(
	on string, failures []*failure, level int, logged map[string]bool, members []cluster.Member,
) []candidate {
	fresh := util.Filter(failures, func(f *failure) bool { return !f.Stale })
	if len(fresh) == 0 {
		return nil
	}

	older := func(a, b *failure) int { return cmp.Or(a.seen.Compare(b.seen), cmp.Compare(a.ID, b.ID)) }
	first := slices.MinFunc(fresh, func(a, b *failure) int {
		return cmp.Or(cmp.Compare(b.Measured, a.Measured), older(a, b))
	})
	list := []candidate{s.failureReport(on, first, failures, members)}
	if level > 0 && logged[on] && !strings.HasPrefix(on, "hoster:") {
		list = append(list,
			s.failureReport(fmt.Sprintf("%s #%d", on, level), slices.MaxFunc(fresh, older), failures, members))
	}
	return list
}

// failureReport returns the report on the failures under a subject. It has the time and the reason of one of them.
func (s *Snapshot) failureReport(on string, one *failure, all []*failure, members []cluster.Member) candidate {
	c := candidate{turning: one.Turning, certain: isCertain(&one.Verdict), report: incident.Report{
		Kind:   incident.Verdict,
		On:     on,
		To:     one.Measured.String(),
		At:     one.seen,
		Reason: one.Reason,
	}}
	if one.Measured == steering.Down {
		c.report.First = firstFailure(&one.Verdict, members, one.seen)
	} else if one.Lossy {
		c.report.To = incident.Lossy
	}
	// The first report gives an incident its ID. A new ID would be notified again, so the cause must stay the first.
	inDeadUplink := one.Uplink != steering.NoUplink && s.View.Verdicts.Uplinks[one.Uplink].Measured == steering.Down
	if later := one.seen.Add(ClocksApart); inDeadUplink || one.hoster != 0 && !strings.HasPrefix(on, "hoster:") {
		c.report.At = slices.MinFunc([]time.Time{later, s.At}, time.Time.Compare)
	}
	if !incident.OnAddresses(on) {
		return c
	}

	c.complete = func(r *incident.Report) {
		r.Names, r.Total = s.namesOf(all, one)
		if len(r.Names) > 0 && !strings.HasPrefix(on, "hoster:") {
			if name, _, _ := strings.Cut(r.Names[0], ". "); effect.Known(name, one.Check) != name {
				r.Label = effect.Known(name, one.Check)
			}
		}
		s.addPlace(r, one, all)
		if strings.HasPrefix(on, incident.ManyAddresses) {
			r.Reason = sumUp(all)
		} else if strings.HasPrefix(on, "source:") {
			r.Reason = one.Label() + ": " + r.Reason
		}
	}
	if h := s.View.Verdicts.Hoster(one.hoster); strings.HasPrefix(on, "hoster:") {
		c.report.To, c.report.Reason, c.report.Label = steering.UpstreamFailing.String(), h.Reason(), h.Name
	}
	return c
}

// addPlace adds the uplink that all failures have in common, and the upstreams that may be their cause.
func (s *Snapshot) addPlace(r *incident.Report, one *failure, all []*failure) {
	every := func(is func(*failure) bool) bool { return util.Count(all, is) == len(all) }
	silent := every(func(f *failure) bool { return f.Silent() || f.hoster != 0 })
	switch n := s.View.Network; {
	case !every(func(f *failure) bool { return f.Uplink == one.Uplink && f.Site.ASN == one.Site.ASN }):
	case one.Uplink != steering.NoUplink:
		if r.Colo = n.UplinkName(one.Uplink); silent {
			r.Through = strings.Join(n.UpstreamsOf(one.Uplink), "+")
		}
	case silent && one.Site.ASN != 0:
		r.Through = (&steering.HosterVerdict{ASN: one.Site.ASN}).AS()
	}
}

// sumUp gives the number of failed addresses, and the commonest reason with an example.
func sumUp(all []*failure) string {
	addresses, reasons, best := map[string]bool{}, map[string]int{}, all[0]
	for _, f := range all {
		addresses[f.Label()] = true
		if reasons[f.Reason]++; reasons[f.Reason] > reasons[best.Reason] {
			best = f
		}
	}
	return fmt.Sprintf("%d in all, such as %s: %s", len(addresses), best.Label(), best.Reason)
}

// namesOf returns the RRsets that have one of the failed services, those of first before the others. It reads all
// steered RRsets, so it is called only for a report that is sent.
func (s *Snapshot) namesOf(failures []*failure, first *failure) (names []string, total int) {
	if s.View.Zones == nil {
		return nil, 0
	}
	failed := map[steering.TargetID]bool{}
	for _, f := range failures {
		failed[f.ID] = true
	}

	var others []string
	for _, z := range s.View.Zones.All() {
		if z.Steered() == 0 {
			continue
		}
		for set := range z.SteeredSets() {
			runs, to := set.Reach().Runs(), &others
			if slices.ContainsFunc(runs, func(r steering.Run) bool { return r.Service() == first.ID }) {
				to = &names
			}
			if slices.ContainsFunc(runs, func(r steering.Run) bool { return failed[r.Service()] }) {
				*to = append(*to, set.Owner.String()+" "+zones.TypeName(set.Type))
			}
		}
	}

	slices.Sort(names)
	slices.Sort(others)
	return append(names, others...), len(names) + len(others)
}

// recovery returns the report that a subject without failures is up, if this node can tell. The first row that fits
// applies:
//
//	the subject                                                       report
//	sums up failures, and has ended in the log                        none
//	sums up failures that this node has not seen, for a short time    none: this node may be late
//	sums up failures                                                  up
//	has no services, and this node may be late in the same way        none: its zone may be on the way
//	has no services, and all members have the same network            up: no longer configured
//	has a service without fresh votes, or none                        none
//	any other                                                         up, since its last service is
func (t *addressTracker) recovery(
	s *Snapshot, at situation, on string, bad bool, members []cluster.Member,
) []candidate {
	c := candidate{report: incident.Report{Kind: incident.Verdict, On: on, To: steering.Up.String()}}
	base, level := cutLevel(on)
	_, concluded := t.sizes[base]
	_, reported := at.log.State(incident.Verdict, on, "")
	late := !concluded && s.At.Sub(util.Later(reported.Add(-at.ahead), t.started)) < 2*waitLimit
	if level > 0 || base == incident.ManyAddresses || strings.HasPrefix(on, "hoster:") {
		if !bad || late {
			return nil
		}
		return []candidate{c}
	}

	// A source may have an address that no node can probe, such as one of IPv6. It must not keep the incident open.
	verdicts := s.verdictsOn(on)
	isProbed := func(v *steering.Verdict) bool { return v.Measured != steering.Unknown || s.At.Sub(v.Since) < waitLimit }
	if strings.HasPrefix(on, "source:") && slices.ContainsFunc(verdicts, isProbed) {
		verdicts = util.Filter(verdicts, isProbed)
	}
	if len(verdicts) == 0 {
		if c.report.Reason = "no longer configured"; !bad || late || slices.ContainsFunc(members, s.otherNetwork) {
			return nil
		}
	}
	var since time.Time
	for _, v := range verdicts {
		if _, known := measuredState(v); !known {
			return nil
		}
		since = util.Later(since, v.Since.Add(-at.ahead))
	}
	c.report.At = since
	return []candidate{c}
}

// verdictsOn returns the verdicts on the checked services of a subject.
func (s *Snapshot) verdictsOn(on string) (list []*steering.Verdict) {
	v := s.View.Verdicts
	for _, service := range v.ServicesAt(placeOf(on)) {
		if service.Check != "" && subjectOf(s.View.Network, *service) == on {
			list = append(list, v.OfService(service.ID))
		}
	}
	return list
}

// placeOf returns the address or host in "address:192.0.2.10", "host:lb.example.net" or "service:web of 192.0.2.10 in
// ams/northway".
func placeOf(on string) steering.Place {
	place := steering.Place(on)
	for word := range strings.FieldsSeq(on) {
		if addr, err := netip.ParseAddr(word); err == nil {
			place = steering.PlaceOfAddress(addr)
		}
	}
	return place
}
