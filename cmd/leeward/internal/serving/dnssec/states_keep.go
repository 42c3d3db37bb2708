package dnssec

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"leeward/zones"
)

// diskState is what States know of their disk.
type diskState struct {
	mu       sync.Mutex // locked while the disk is used; always locked before States.mu
	saved    uint64     // number of the last change that is on the disk
	appended int        // rollovers that were appended since all were written
	rewrite  bool       // all must be written, because some were freed, or a write has failed
	fault    atomic.Pointer[error]

	empty  atomic.Bool           // it had no rollovers when it was read
	unread atomic.Pointer[error] // why some could not be read
}

// Load adds the rollovers that are on the disk. After an error, it has added those that could be read.
func (s *States) Load() error {
	if s.Disk == nil {
		return nil
	}
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()

	before, _ := s.Head()
	list, err := s.Disk.Rollovers()
	for _, r := range list {
		s.add(r)
	}
	if s.disk.saved == before {
		s.disk.saved, _ = s.Head()
	}
	s.disk.appended, s.disk.rewrite = max(0, len(list)-s.count()), err != nil && len(list) > 0

	s.disk.empty.Store(len(list) == 0)
	if err != nil {
		s.disk.unread.Store(&err)
	}
	return err
}

func (s *States) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byZone)
}

// Save writes the changes to the disk. It appends them, until that has doubled the size. It always writes a small set
// as a whole, because release 0.2.0 does not read what is appended.
func (s *States) Save() (err error) {
	d := &s.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	list, last := s.since(d.saved)
	if s.Disk == nil || len(list) == 0 && !d.rewrite {
		d.saved = last
		return nil
	}

	d.appended += len(list)
	if all := s.count(); d.rewrite || all <= maxNoted || d.appended >= all {
		d.appended, err = 0, s.Disk.KeepRollovers(s.All())
	} else {
		err = s.Disk.AppendRollovers(list)
	}

	d.saved, d.rewrite = last, err != nil
	if err == nil {
		d.fault.Store(nil)
	} else if d.fault.Swap(&err) == nil {
		s.Logger.Error("cannot save the states of keys: after a restart, resolvers could reject answers",
			"error", err)
	}
	return err
}

// Each node that has a zone renews Rollover.Seen now and then. So a rollover expires only if no node has had its zone
// for two months.
const (
	renewDays = 30
	keepDays  = 90

	sweepEvery = time.Hour
	minMissed  = 24 // sweeps, so that a node that was switched off for months, or whose clock jumps, frees nothing at once
)

// unseenFor reports whether Seen is older than a number of days.
func (r Rollover) unseenFor(days, today uint32) bool { return r.Seen != 0 && today > r.Seen+days }

// sweep renews the rollovers of the zones that this node has, and frees those that have expired.
//
//	this node has the zone    Seen                       result
//	any                       unknown                    today
//	yes                       more than 30 days ago      today
//	not for 24 sweeps         more than 90 days ago      freed
//	any other                                            kept
func (s *States) sweep(served *zones.Set) {
	today := dayOf(s.Now())
	var renewed []Rollover
	freed := 0

	s.mu.Lock()
	for zone, e := range s.byZone {
		e.missed++
		if name, err := zones.ParseName(zone); err == nil && served.Zone(name) != nil {
			e.missed = 0
		}
		switch {
		case e.Seen == 0, e.missed == 0 && e.unseenFor(renewDays, today):
			renewed = append(renewed, e.Rollover)
		case e.missed >= minMissed && e.unseenFor(keepDays, today):
			delete(s.byZone, zone)
			s.digest ^= e.sum
			freed++
		}
	}
	s.shortenLog()
	s.mu.Unlock()

	for _, r := range renewed {
		r.Seen = today
		s.add(r)
	}
	if freed > 0 {
		s.Logger.Info("freed the states of keys of removed zones", "zones", freed)
		s.disk.mu.Lock()
		defer s.disk.mu.Unlock()
		s.disk.rewrite = true
	}
}

// Run saves changes, renews notes, and frees the rollovers of removed zones, until the context ends. served returns the
// zones of the node.
func (s *States) Run(ctx context.Context, served func() *zones.Set) error {
	minute, sweep := time.NewTicker(time.Minute), time.NewTicker(sweepEvery)
	defer minute.Stop()
	defer sweep.Stop()

	s.sweep(served())
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.changed:
		case <-minute.C:
			s.sendNotes()
		case <-sweep.C:
			s.sweep(served())
		}
		_ = s.Save() // it logs the error, and leeward status shows it
	}
	return nil
}
