// Package control does the work of the admin API: it reports the state and the problems of the node, and carries out
// the orders of operators.
package control

import (
	"cmp"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/edits/settings"
	"leeward/cmd/leeward/internal/effect"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/health"
	"leeward/cmd/leeward/internal/node/systemd"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/state"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Daemon is the running node. It does what no single part can.
type Daemon interface {
	Ready() bool // queries are being answered
	Readiness() api.Readiness
	Busy() error            // says why zones and configuration cannot be changed now; nil: they can
	Problems(*api.Findings) // adds the problems of the other parts of the node
	SaveNow()               // computes and saves new verdicts
	ZonesChanged()          // puts changes into service
}

// Options are the values and parts of the node that Control uses.
type Options struct {
	Config    *config.Config // the configuration at the start
	Version   string
	Started   time.Time
	Logger    *slog.Logger
	Cluster   *cluster.Node
	Server    *dnsserver.Server
	Incidents *incidents.Recorder
	Zones     *Zones
	Health    *health.Monitor // only Observe may call Confirms
	Settings  *settings.Keeper
	Saver     *state.Saver
	Setup     *state.Setup
	Manager   *systemd.Notifier // may be nil
	Signing   *dnssec.Monitor
	Daemon    Daemon
	Orders    sync.Locker // locked while an order is carried out
}

// Control reports the state of a node, and carries out orders.
type Control struct {
	Options
	history    history
	flows      flowCache
	systems    systems
	aliases    atomic.Pointer[aliases]
	manual     dnsserver.ManualNames
	unrecorded atomic.Pointer[map[string]string] // by name: why a failover cannot be recorded; nil: all are
	step       atomic.Value                      // string: the next step of the set-up
	weakMu     sync.Mutex                        // locked by WeakPoints, which may take seconds
	explainMu  sync.Mutex                        // locked by Explain if a geo database is configured, because each explanation may read the whole database
}

// New returns the control of a node.
func New(o Options) *Control { return &Control{Options: o} }

// Explain returns why a client gets its answer.
func (c *Control) Explain(name zones.Name, qtype uint16, asker dnsserver.Asker) (*dnsserver.Explanation, error) {
	return c.explain(func() (*dnsserver.Explanation, error) { return c.Server.Explain(name, qtype, asker) })
}

// explain calls a function that explains an answer, and adds what the resolvers have said.
func (c *Control) explain(do func() (*dnsserver.Explanation, error)) (*dnsserver.Explanation, error) {
	if clients := c.Settings.InForce().Clients; clients != nil && clients.HasDatabase() {
		c.explainMu.Lock()
		defer c.explainMu.Unlock()
	}

	e, err := do()
	if err == nil {
		c.Zones.Hosts.Complete(e)
	}
	return e, err
}

// WhatIf predicts how the steered answers would change if uplinks were down or drained. If there is a client, the result includes its
// answers.
func (c *Control) WhatIf(what dnsserver.Supposition, client netip.Prefix) (*dnsserver.Forecast, error) {
	for _, place := range what.Drained {
		if why := c.cannotPreview(place, what.Share); why != "" {
			return nil, &api.Refusal{Reason: why}
		}
	}
	f, err := c.Server.WhatIf(what, client)
	if err == nil {
		c.addKnown(f.Lost.Names)
	}
	return f, err
}

func (c *Control) known(name string) string { return effect.KnownIn(c.Server.View(), name) }

func (c *Control) addKnown(names []dnsserver.NameHealth) {
	for i := range names {
		names[i].KnownAs = c.known(names[i].Name)
	}
}

// Names returns the steered names that contain a text, with their health, the worst first.
func (c *Control) Names(match string, most int) api.NameList {
	return withLevels(c.Server.Names(match, most), c.Effects())
}

// Stranded returns the steered names that have no healthy colo but have an address in the given place.
func (c *Control) Stranded(place steering.Place) (list dnsserver.NameList) {
	if _, ok := place.Single(); ok {
		list = c.Server.StrandedBy(place, false, api.ListedFirst)
	} else {
		list = c.Server.Stranded(c.Settings.InForce().Network.Covers(place), api.ListedFirst)
	}
	c.addKnown(list.Names)
	return list
}

// By returns the author of an order on this node, as "USER@NODE".
func (c *Control) By(user string) string { return By(user, c.Config.Node.Name) }

// By returns the author of an order on a node.
func By(user, node string) string {
	user = cmp.Or(user, "someone")
	return user + "@" + node
}
