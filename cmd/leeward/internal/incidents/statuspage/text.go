package statuspage

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
	"leeward/steering/incident"
)

// public returns an incident as customers see it. shown has all incidents of the page.
func (o *Options) public(i *incident.Incident, shown []*incident.Incident) publicIncident {
	p := publicIncident{ID: i.ID, URL: o.URL + "#" + i.ID, State: "ended", Kind: i.Cause.Kind, Title: o.title(i),
		Text: o.text(i, shown), Start: toSecond(i.Start), Updated: toSecond(i.Updated),
		Colos: []string{}, Upstreams: []string{}}
	switch i.Cause.Kind {
	case "operator":
		p.Kind = "maintenance"
	case "address", "host", "source", "addresses":
		p.Kind = "service"
	}
	if i.Open {
		p.State = "open"
	} else {
		end := toSecond(i.End)
		p.End = &end
		p.Updated = util.Later(p.Updated, end)
		p.Title = cmp.Or(o.titleOfOutage(i, shown), p.Title)
	}
	if o.Named {
		p.Colos = append(p.Colos, i.Colos...)
	}
	if o.Upstreams {
		p.Upstreams = append(p.Upstreams, i.Upstreams...)
	}
	return p
}

func toSecond(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

// title describes an incident in one line.
//
//	cause      with names                                            without names
//	upstream   Upstream provider northway is down                    One of our upstream providers is down
//	colo       lhr is down                                           One of our locations is down
//	uplink     A network connection in ams (northway) is down        A network connection in one of our locations is down
//	service    A service in ams is down                              A service in one of our locations is down
//	address    One of our servers is down                            One of our servers is down
//	host       The server lb.example.net is down                     One of our servers is down
//	addresses  A group of our servers is down                        A group of our servers is down
//	operator   Maintenance: lhr                                      Maintenance: one of our locations
func (o *Options) title(i *incident.Incident) string {
	switch i.Cause.Kind {
	case "upstream":
		return capitalize(o.upstream(i.Cause.Name)) + " " + verb(i)
	case "colo":
		if len(i.Colos) > 1 {
			return "More than one of our locations " + verb(i)
		}
		if o.Named && i.Cause.Name != "" {
			return i.Cause.Name + " " + verb(i)
		}
		return "One of our locations " + verb(i)
	case "uplink":
		colo, upstreams, _ := strings.Cut(i.Cause.Name, "/")
		title := "A network connection in " + o.colo(colo)
		if o.Upstreams && upstreams != "" {
			title += " (" + strings.ReplaceAll(upstreams, "+", " and ") + ")"
		}
		return title + " " + verb(i)
	case "address":
		return "One of our servers " + verb(i)
	case "host":
		return capitalize(o.host(i.Cause.Name)) + " " + verb(i)
	case "addresses", "source":
		return "A group of our servers " + verb(i)
	case "service":
		return "A service in " + o.colo(coloOfCause(i)) + " " + verb(i)
	}
	return "Maintenance: " + o.describeDrained(strings.TrimPrefix(i.Cause.Name, incident.PartialDrain))
}

// verb says whether the cause of an incident is or was down, or only at risk.
func verb(i *incident.Incident) string {
	down, failing, lossy := false, false, false
	for _, e := range i.Events {
		down, failing, lossy = down || e.To == "down", failing || e.To == "failing", lossy || e.To == incident.Lossy
	}
	is, state := "was ", "at risk"
	if down || failing && !lossy {
		state = "down"
	}
	if i.Open && !i.Recovering {
		is = "is "
	}
	if i.Family != "" {
		state += " for " + i.Family
	}
	return is + state
}

func (o *Options) upstream(name string) string {
	if o.Upstreams {
		return "upstream provider " + name
	}
	return "one of our upstream providers"
}

// host names a host only if the page names providers, because its name tells who the provider is.
func (o *Options) host(name string) string {
	if o.Upstreams && (o.Private == nil || !o.Private(name)) {
		return "the server " + name
	}
	return "one of our servers"
}

func (o *Options) colo(name string) string {
	if o.Named && name != "" {
		return name
	}
	return "one of our locations"
}

// describeDrained returns the drained place in words for customers.
func (o *Options) describeDrained(target string) string {
	kind, name, _ := strings.Cut(target, ":")
	switch kind {
	case "address": // never by name: the page shows no addresses
		return "one of our servers"
	case "source":
		return "a group of our servers"
	case "host":
		return o.host(name)
	case "upstream":
		return o.upstream(name)
	case "uplink":
		colo, _, _ := strings.Cut(name, "/")
		return "a network connection in " + o.colo(colo)
	}
	return o.colo(name)
}

// text returns further details of an incident, one sentence each.
func (o *Options) text(i *incident.Incident, shown []*incident.Incident) string {
	var sentences []string
	add := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }
	if n := len(i.Colos); n > 0 && (i.Cause.Kind == "upstream" || n > 1) {
		if o.Named {
			add("Affected: %s.", strings.Join(i.Colos, ", "))
		} else {
			add("Affected: %d of our %d locations.", n, max(n, len(o.coloNames())))
		}
	}
	if i.OnlySeenBy != "" {
		add("Not confirmed: the monitor that saw this could not reach our other monitors.")
	}
	if i.Detected > 0 {
		add("Detected %s after the first failure.", seconds(i.Detected))
	}
	if moved := describeMoved(i); moved != "" && !o.maybeDown(i, shown) {
		add("%s", moved)
	}
	if reason := drainReason(i); o.Reasons && reason != "" {
		add("Reason: %s.", strings.TrimSuffix(reason, "."))
	}
	return strings.Join(sentences, " ")
}

// maybeDown reports whether an incident may have left clients without a working server. The log keeps no levels, so
// an ended incident counts if anything else failed during it.
func (o *Options) maybeDown(i *incident.Incident, shown []*incident.Incident) bool {
	if i.Open {
		return o.Levels[i.ID] == api.EffectDown
	}
	return slices.ContainsFunc(shown, func(other *incident.Incident) bool {
		overlaps := other.Start.Before(i.End) && (other.Open || other.End.After(i.Start))
		return other != i && other.Cause.Kind != "operator" && overlaps
	})
}

// describeMoved says when the answers changed, or returns "". It does not say that they led to working servers, nor
// when clients switched, because the log knows neither. It gives a share only for a part of the queries: visitors
// cannot use a share of IPv4 addresses.
func describeMoved(i *incident.Incident) string {
	worst, average := i.Worst, i.Share
	if i.Demand.Known {
		worst, average = i.Demand.Worst, i.Demand.Share
	}
	share := max(worst, average)
	if share == 0 {
		return ""
	}

	text := "Our DNS answers changed"
	if i.Agreed > 0 {
		text += " within " + seconds(i.Agreed)
	}
	if i.Demand.Known && share < 0.995 {
		text += ", for " + percent(share, worst > average) + " of queries"
	}
	return text + ". Browsers and apps can take longer to switch."
}

// drainReason returns the newest reason of the drain that caused an incident. An operator may have corrected the reason.
func drainReason(i *incident.Incident) (reason string) {
	if i.Cause.Kind != "operator" {
		return ""
	}
	for _, e := range i.Events {
		if e.Kind == incident.Override && e.To == incident.Drained && e.On == i.Cause.Name {
			reason = e.Reason
		}
	}
	return reason
}

// seconds formats a duration in seconds, or in minutes if it is two minutes or longer.
func seconds(d time.Duration) string {
	switch {
	case d < 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	return fmt.Sprintf("%.0f minutes", d.Minutes())
}

// percent formats a share. If upTo is set, the share is the largest of several.
func percent(share float64, upTo bool) string {
	switch p := math.Round(100 * share); {
	case p < 1:
		return "less than 1 %"
	case upTo:
		return fmt.Sprintf("up to %.0f %%", p)
	default:
		return fmt.Sprintf("about %.0f %%", p)
	}
}

// capitalize makes the first letter a capital. The words must not begin with a name.
func capitalize(words string) string { return strings.ToUpper(words[:1]) + words[1:] }
