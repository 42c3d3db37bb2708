// Package metrics exports the counters and states of a node to Prometheus.
package metrics

import (
	"net/http"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/node/beacon"
	"leeward/cmd/leeward/internal/observe/dnstap"
	"leeward/cmd/leeward/internal/serving/hosts"
	"leeward/dnsserver"
)

// Options are the parts of a node whose counters and states are exported.
type Options struct {
	Node          string // name of the node
	Version       string
	Clustered     bool // there can be other nodes
	Server        *dnsserver.Server
	Cluster       *cluster.Node
	Guard         *admin.Guard
	Incidents     *incidents.Recorder
	Notifications *incidents.Notifications
	State         func() State
}

// State contains the values that the service provides when metrics are read.
type State struct {
	ConfigAccepted bool              // the configuration file was valid when it was last read
	ConfigOutdated bool              // the files have another configuration than the node
	LastGood       bool              // the node started with the last good configuration
	ConfigTime     time.Time         // when a configuration was last accepted
	Overflows      uint64            // queries that were lost because a receive buffer was full
	Floods         map[string]uint64 // queries a second, by kind
	Judged         time.Time         // when verdicts were last computed; zero: not yet
	Stretch        float64           // of the intervals of checks; 0: none
	Crowded        int               // addresses with too many checks
	Unprobed       int               // addresses that the guard on probes refuses
	ZoneLoad       time.Duration
	Levels         map[string]int           // names by the level of their effect
	OwnHealthy     bool                     // false without incidents.own_zones
	Expiring       map[netip.Addr]time.Time // end of certificates with little life left
	Outside        map[string]int           // outside names by state
	Questions      map[hosts.Cause]uint64   // to resolvers
	Zones          []api.Zone
	MapFiles       []api.GeoFile
	Challenges     []api.Challenge
	Beacon         api.Beacon     // zero: the node has none
	Reports        []beacon.Count // that this node has received from clients
	Dynamic        *api.Dynamic   // nil: the node has no dynamic records
	Dnstap         *dnstap.Output // nil: off
}

// Exporter serves the metrics of a node. The metrics are read when Prometheus asks for them.
type Exporter struct {
	totals     *cumulativeCollector
	agreements prometheus.Histogram
}

// New returns the exporter of a node.
func New(o Options) *Exporter {
	e := &Exporter{agreements: prometheus.NewHistogram(prometheus.HistogramOpts{Name: agreementTime.name, Help: agreementTime.help,
		Buckets: []float64{1, 1.5, 2, 2.5, 3, 4, 5, 10, 30, 60, 300}})}
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{o}, e.agreements, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	e.totals = &cumulativeCollector{now: registry}
	return e
}

// Handler serves /metrics.
func (e *Exporter) Handler() http.Handler {
	return promhttp.HandlerFor(e.totals, promhttp.HandlerOpts{})
}

// Agreed records how long all members took to agree on an outage.
func (e *Exporter) Agreed(took time.Duration) { e.agreements.Observe(took.Seconds()) }

// Totals returns the counters and histograms for the process that replaces this one.
func (e *Exporter) Totals() ([]Total, error) { return e.totals.totals() }

// Continue adds the totals of the previous process to all counters. That process may send its totals several times, and only the last
// ones count.
func (e *Exporter) Continue(totals []Total) { e.totals.before.Store(&totals) }
