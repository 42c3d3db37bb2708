package evidence

import (
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Memo saves decisions, so that they survive a restart or a change of the colos.
type Memo struct {
	Version   int       `json:"version"` // of packets
	At        time.Time `json:"at"`
	Colos     []string  `json:"colos"`
	Uplinks   []string  `json:"uplinks"`
	Decisions []byte    `json:"decisions"` // as in a packet
}

// Memo returns the decisions behind the verdicts. n is the network for which they were made.
func (v *Verdicts) Memo(n *steering.Network, now time.Time) Memo {
	m := Memo{Version: version, At: now}
	m.Colos, m.Uplinks = namesOf(n)
	for i := range v.decisions {
		m.Decisions = appendDecision(m.Decisions, &v.decisions[i], instantOf(now))
	}
	return m
}

// Recall adds the decisions of a memo as if another node had sent them. It skips decisions on uplinks and colos that
// are no longer configured.
func (t *Table) Recall(m Memo, now time.Time) {
	t.sweep(instantOf(now))
	colos, uplinks := namesOf(t.network)
	r := &reader{rest: m.Decisions, colos: len(m.Colos), uplinks: len(m.Uplinks), sent: instantOf(m.At)}

	for m.Version == version && r.octets(1)[0] == itemDecision {
		d, nearest, index := r.decision(), 0, 0
		switch {
		case r.invalid:
			return
		case d.kind == kindScript:
			index = slices.Index(uplinks, m.Uplinks[d.index])
		case d.kind == kindLatency:
			nearest, index = slices.Index(colos, m.Colos[d.nearest]), slices.Index(colos, m.Colos[d.index])
		}

		if min(nearest, index) >= 0 {
			d.nearest, d.index, d.noted = steering.ColoIndex(nearest), uint16(index), instantOf(now)
			t.heard[d.subject] = d
		}
	}
}

func namesOf(n *steering.Network) (colos, uplinks []string) {
	colos = util.Map(n.Colos(), func(c steering.Colo) string { return c.Name })
	for u := range n.Uplinks() {
		uplinks = append(uplinks, n.UplinkName(steering.UplinkIndex(u)))
	}
	return colos, uplinks
}
