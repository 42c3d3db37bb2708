package transfer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
)

// Keeper saves versions of fetched zones on disk.
type Keeper interface {
	// Load returns the last saved version with its history, or fs.ErrNotExist. If a part of it is lost, Load returns
	// the rest and an error.
	Load(origin zones.Name, network *steering.Network) (*zones.Zone, error)
	Save(z *zones.Zone) error
	Drop(origin zones.Name) error
}

// Config applies to all secondary zones.
type Config struct {
	Keeper    Keeper                                   // nil: nothing is saved
	Clocks    string                                   // file for the times of the last refreshes; "": not saved
	Network   *steering.Network                        // nil: nothing is steered
	Verify    func(context.Context, *zones.Zone) error // must accept a version before it is served; nil: none
	Limits    Limits
	Transfers int          // maximum number of concurrent transfers; 0: 10
	Log       *slog.Logger // nil: silent
}

// Secondaries has all zones that are fetched from primaries. Several goroutines may use it at the same time.
//
// Zones that were never transferred, or have expired, are unready zones.
type Secondaries struct {
	config    Config
	fetch     func(context.Context, *fetch) fetchResult
	wake      chan struct{}
	published atomic.Pointer[publishedState]

	notifyMu sync.Mutex // locked only briefly, so that Notify does not block
	notified map[zones.Name]netip.Addr

	mu           sync.Mutex // guards the fields below
	network      *steering.Network
	configured   []Secondary
	localZones   []zones.Name // served from files; sorted
	zones        map[zones.Name]*secondary
	schedule     schedule
	queue        []*secondary // zones that are due for a fetch; the first has waited longest
	fetching     int
	times        map[zones.Name]refreshTimes // refresh times from disk, of zones that have not been added yet
	timesRead    bool                        // the file was read
	stale        bool                        // readers see an outdated state: Run replaces it
	changed      bool                        // readers see a new state, and Run has not reported it yet
	timesChanged bool                        // refresh times changed since the file was written
	timesUrgent  bool                        // only they tell the next start to keep a zone, see Lost
}

// publishedState is the state that readers see. It is replaced as a whole.
type publishedState struct {
	zones   []*zones.Zone
	serials map[zones.Name]uint32        // serial of each zone; 0 if the zone is not ready
	sources map[zones.Name]zones.Name    // the catalog that lists each zone; "": the configuration lists it
	until   map[zones.Name]*atomic.Int64 // when each zone expires
	lost    map[zones.Name]bool          // see Lost
}

// New returns Secondaries without zones. It starts nothing.
func New(config Config) *Secondaries {
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	config.Transfers = cmp.Or(config.Transfers, 10)
	config.Limits = config.Limits.withDefaults()

	s := &Secondaries{
		config:   config,
		network:  config.Network,
		wake:     make(chan struct{}, 1),
		zones:    map[zones.Name]*secondary{},
		notified: map[zones.Name]netip.Addr{},
		fetch:    func(ctx context.Context, f *fetch) fetchResult { return f.run(ctx) },
	}
	s.published.Store(&publishedState{})
	return s
}

// Zones returns all zones, including unready ones, sorted by origin.
func (s *Secondaries) Zones() []*zones.Zone { return s.published.Load().zones }

// Source reports whether the zone origin is fetched from primaries. catalog is the catalog that lists the zone, or ""
// if the configuration lists it.
func (s *Secondaries) Source(origin zones.Name) (catalog zones.Name, fetched bool) {
	catalog, fetched = s.published.Load().sources[origin]
	return catalog, fetched
}

// Lost reports whether a zone is kept because the node that listed it has returned with another disk, and without it.
func (s *Secondaries) Lost(origin zones.Name) bool { return s.published.Load().lost[origin] }

// Expires returns when a zone expires if no primary answers. If the zone is not fetched, the time is zero. Expires
// takes no lock.
func (s *Secondaries) Expires(origin zones.Name) time.Time {
	if until := s.published.Load().until[origin]; until != nil {
		return time.Unix(until.Load(), 0)
	}
	return time.Time{}
}

// Configure sets which zones to fetch. own has the lower-case names of the zones in local files. These are never
// fetched, even if a catalog lists them. When Configure returns, saved zones are in service. Zones that are no longer
// configured are deleted, also from disk.
func (s *Secondaries) Configure(list []Secondary, own []zones.Name) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.configured, s.localZones = slices.Clone(list), own
	if !slices.IsSorted(own) {
		s.localZones = slices.Sorted(slices.Values(own))
	}

	s.readTimes()
	s.reconcile()
	s.publish()
	s.wakeUp()
}

// Resteer changes the network of all zones.
func (s *Secondaries) Resteer(network *steering.Network) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.network = network
	for _, z := range s.zones {
		if z.latest != nil {
			z.latest = z.latest.Resteer(network)
			z.updateServed(time.Now())
		}
	}

	s.publish()
	s.wakeUp()
}

// Notify handles a NOTIFY, which says that the zone has changed at a primary (RFC 1996). It ignores serials that are
// not higher than the one in service. It does not block.
func (s *Secondaries) Notify(origin zones.Name, from netip.Addr, serial uint32, hasSerial bool) {
	origin = origin.Lower()
	served, ours := s.published.Load().serials[origin]
	if !ours || hasSerial && served != 0 && !zones.Ahead(serial, served) {
		return
	}

	s.notifyMu.Lock()
	s.notified[origin] = from.Unmap()
	s.notifyMu.Unlock()
	s.wakeUp()
}

// handleNotified fetches the zones that Notify recorded. The caller has the lock.
func (s *Secondaries) handleNotified() {
	s.notifyMu.Lock()
	notices := s.notified
	s.notified = map[zones.Name]netip.Addr{}
	s.notifyMu.Unlock()

	for origin, from := range notices {
		if z := s.zones[origin]; z != nil && !z.removed {
			z.notifiedBy = from
			s.fetchNow(z)
		}
	}
}

// Refresh queries the primaries of a zone at once. If wholeZone is true, it fetches the whole zone, and serves it even
// if its serial is lower. This is for a primary that has started again with low serials.
func (s *Secondaries) Refresh(origin zones.Name, wholeZone bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	z := s.zones[origin.Lower()]
	if z == nil || z.removed {
		return fmt.Errorf("zone %s is not fetched from a primary", origin.Bare())
	}

	z.wholeNext = z.wholeNext || wholeZone
	s.fetchNow(z)
	s.wakeUp()
	return nil
}

// fetchNow schedules a zone to be fetched now. The caller has the lock.
func (s *Secondaries) fetchNow(z *secondary) {
	if z.fetching {
		z.refetch = true
		return
	}
	z.nextRefresh = time.Now()
	s.schedule.set(z, z.nextEvent())
}

func (s *Secondaries) wakeUp() { util.Signal(s.wake) }

// publish replaces the state that readers see. The caller has the lock.
func (s *Secondaries) publish() {
	p := &publishedState{
		zones:   make([]*zones.Zone, 0, len(s.zones)),
		serials: make(map[zones.Name]uint32, len(s.zones)),
		sources: make(map[zones.Name]zones.Name, len(s.zones)),
		until:   make(map[zones.Name]*atomic.Int64, len(s.zones)),
		lost:    map[zones.Name]bool{},
	}

	for origin, z := range s.zones {
		if z.removed {
			continue
		}

		p.zones = append(p.zones, z.served)
		p.serials[origin], p.sources[origin], p.until[origin] = 0, z.config.catalog, &z.until
		if z.config.lost {
			p.lost[origin] = true
		}
		if z.served == z.latest {
			p.serials[origin] = z.latest.Serial()
		}
	}

	byOrigin := func(a, b *zones.Zone) int { return strings.Compare(string(a.Origin()), string(b.Origin())) }
	slices.SortFunc(p.zones, byOrigin)
	s.published.Store(p)
	s.stale, s.changed = false, true
}
