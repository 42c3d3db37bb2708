//go:build linux

package scenario

import (
	"errors"
	"time"

	"leeward/cmd/leeward-lab/internal/lab"
	"leeward/cmd/leeward-lab/internal/plan"
)

// settle is how long a scenario checks that answers stay correct after a change.
const settle = 2 * time.Second

// partialFaults returns faults that affect only a part of a colo.
func partialFaults() []Scenario {
	return []Scenario{
		{Name: "servers", Smoke: true,
			About: "the web server of iad refuses connections, its network and name server work",
			play:  stopWebServer},
	}
}

// stopWebServer stops the web server of iad, and starts it again after all clients have left.
func stopWebServer(s *stage) error {
	h, web := impact{dead: s.World.Of("iad")}, s.Web(s.World.Host("iad"))
	if err := s.predict(h); err != nil {
		return err
	}
	s.begin(time.Now(), h)
	if err := web.Stop(); err != nil {
		return err
	}
	if err := errors.Join(s.leave(), s.incidentOpened("colo", "iad", true)); err != nil {
		return err
	}
	s.healNow()
	if err := web.Start(); err != nil {
		return err
	}
	return errors.Join(s.waitRecovered(), s.incidentEnded("colo", "iad"))
}

// sameSettings returns the same settings for the nodes in all colos.
func sameSettings(set plan.Settings) map[string]plan.Settings {
	all := map[string]plan.Settings{}
	for _, colo := range plan.Six().Names() {
		all[colo] = set
	}
	return all
}

// verdict returns a node's last verdict on an uplink. Nodes log only changes: if the node logged none, the verdict is up.
func (s *stage) verdict(colo string, u plan.Uplink) string {
	list := s.Record.Events(func(e lab.Event) bool { return !e.Vote && e.Colo == colo && e.Uplink == u })
	if len(list) == 0 {
		return "up"
	}
	return list[len(list)-1].To
}

// playHarmless applies a fault for some time. Meanwhile no client may move. Then it calls look(), unless that is nil.
func (s *stage) playHarmless(h impact, d time.Duration, look func() error) error {
	if err := s.apply(h); err != nil {
		return err
	}
	err := s.checkUnchanged(d, nil)
	if look != nil {
		err = errors.Join(err, look())
	}
	if err != nil {
		return err
	}
	return s.healAndRecover()
}
