package statuspage

import (
	"testing"

	"leeward/steering/incident"
)

func TestHostIsNamedOnlyWithProviders(t *testing.T) {
	failed := incident.Incident{Open: true, Cause: incident.Cause{Kind: "host", Name: "lb.test"},
		Events: []incident.Event{{Report: incident.Report{To: "down"}}}}
	drained := incident.Incident{Cause: incident.Cause{Kind: "operator", Name: "host:lb.test"}}
	for _, row := range []struct {
		o    Options
		of   *incident.Incident
		want string
	}{
		{Options{Upstreams: true}, &failed, "The server lb.test is down"},
		{Options{Upstreams: true, Private: func(string) bool { return true }}, &failed, "One of our servers is down"},
		{Options{Upstreams: true}, &drained, "Maintenance: the server lb.test"},
		{Options{Named: true}, &failed, "One of our servers is down"},
		{Options{Named: true}, &drained, "Maintenance: one of our servers"},
	} {
		if got := row.o.title(row.of); got != row.want {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}

func TestTitleOfTwoColos(t *testing.T) {
	i := incident.Incident{Cause: incident.Cause{Kind: "colo", Name: "fra"}, Colos: []string{"ams", "fra"},
		Events: []incident.Event{{Report: incident.Report{To: "down"}}}}
	if got := new(Options).title(&i); got != "More than one of our locations was down" {
		t.Error(got)
	}
}
