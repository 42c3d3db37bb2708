package incident

import (
	"net/netip"
	"strings"

	"leeward/steering"
)

// Released nodes report subjects and reasons only as text. This file converts them to the values that decisions use.

// Event is a change, as first reported.
type Event struct {
	Report
	From string

	Site    Site // of a verdict or a cut
	Silent  bool // verdict: the probes got no answer
	OneNode bool // verdict: only one node found that, so its own path may be at fault

	slow    bool     // verdict: the pages arrive, but late
	alsoIDs []string // IDs of later reports of the same change
}

// Site says where something has failed. Fields that do not apply are empty.
type Site struct {
	Colo    string
	Uplink  string // such as ams/northway; "" for a whole colo
	Address string // the address or host of a server; for a source, one that has failed
	Server  bool   // servers have failed, and not the network
}

func newEvent(r Report, from string) Event {
	e := Event{Report: r, From: from}
	if r.Kind == Verdict || r.Kind == Cut {
		e.Site = siteOf(&r)
	}
	if r.Kind == Verdict {
		e.Silent = strings.Contains(r.Reason, "timeout") || strings.Contains(r.Reason, "unreachable")
		e.slow = r.To == Lossy && strings.Contains(r.Reason, "slow: ")
		e.OneNode = strings.Contains(r.Reason, steering.OneNode)
	}
	return e
}

func siteOf(r *Report) (s Site) {
	base, _, _ := strings.Cut(r.On, " #")
	switch kind, name, _ := strings.Cut(base, ":"); kind {
	case "colo":
		return Site{Colo: name}
	case "uplink", CauseClients:
		s.Uplink = name
	case "service":
		s = siteOfService(name)
	case "address", "host":
		s = Site{Uplink: r.Colo, Address: name, Server: true}
	case "source", "addresses", "hoster":
		s = Site{Uplink: r.Colo, Server: true}
		example, _, _ := strings.Cut(r.Reason, ": ")
		if _, err := netip.ParseAddr(example); err == nil {
			s.Address = example
		}
	}

	s.Colo, _, _ = strings.Cut(s.Uplink, "/")
	return s
}

// siteOfService reads a name such as "web of 192.0.2.1 in ams/northway". The name of the check may have any words.
func siteOfService(name string) Site {
	rest, uplink := cutLast(name, " in ")
	_, address := cutLast(rest, " of ")
	return Site{Uplink: uplink, Address: address, Server: true}
}

func cutLast(text, separator string) (before, after string) {
	at := strings.LastIndex(text, separator)
	if at < 0 {
		return text, ""
	}
	return text[:at], text[at+len(separator):]
}
