package transfer

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// writeInterval is the minimum time between two writes of the refresh times.
const writeInterval = 30 * time.Second

// publishPause limits the time spent on publishing. The pause after a publication is publishPause times as
// long as the publication took. A publication visits all zones. While a catalog with thousands of zones is fetched,
// publishing each zone at once would take most of the time.
const publishPause = 9

const longestPublishPause = 9 * time.Second // a slow publication may only have waited for other work

// Run refreshes all zones until the context ends, and waits until all fetches have ended. It calls changed() after the
// served zones have changed.
func (s *Secondaries) Run(ctx context.Context, changed func()) error {
	var fetches sync.WaitGroup
	timer := time.NewTimer(0)
	defer timer.Stop()

	var written, pausedUntil time.Time
	for {
		select {
		case <-ctx.Done():
			fetches.Wait()
			s.writeTimes()
			return nil
		case <-timer.C:
		case <-s.wake:
		}

		s.mu.Lock()
		s.handleNotified()
		s.runDue(ctx, &fetches, time.Now())
		next := s.untilNext(time.Now())

		began, report, write := time.Now(), s.stale || s.changed, s.timesChanged
		if s.timesUrgent {
			s.timesUrgent, written = false, time.Time{}
		}
		if rest := pausedUntil.Sub(began); report && rest > 0 {
			next, report = min(next, rest), false
		}
		if report && s.stale {
			s.publish()
		}
		s.changed = s.changed && !report
		s.mu.Unlock()

		if report {
			changed()
			pausedUntil = time.Now().Add(min(publishPause*time.Since(began), longestPublishPause))
		}

		if write {
			if due := time.Until(written.Add(writeInterval)); due > 0 {
				next = min(next, due)
			} else {
				s.writeTimes()
				written = time.Now()
			}
		}

		timer.Reset(next)
	}
}

// runDue expires zones, and starts as many of the due fetches as allowed. The caller has the lock.
func (s *Secondaries) runDue(ctx context.Context, fetches *sync.WaitGroup, now time.Time) {
	for z := s.schedule.earliestZone(); z != nil && !z.wakeTime.After(now); z = s.schedule.earliestZone() {
		if z.mayExpire() && !z.expired && !z.expires.After(now) {
			z.updateServed(now)
			s.stale = true
			s.config.Log.Error(fmt.Sprintf("zone %s: %s", z.config.Origin.Bare(), z.served.Unready()),
				"serial", z.latest.Serial())
		}

		if !z.fetching && !z.queued && !z.nextRefresh.After(now) {
			z.queued = true
			s.queue = append(s.queue, z)
		}
		s.schedule.set(z, z.nextEvent())
	}

	for s.fetching < s.config.Transfers && len(s.queue) > 0 {
		z := s.queue[0]
		s.queue = s.queue[1:]
		if z.queued { // else it was removed meanwhile
			s.startFetch(ctx, fetches, z)
		}
	}
}

// untilNext returns the time until something is due. The caller has the lock.
func (s *Secondaries) untilNext(now time.Time) time.Duration {
	const longest = time.Hour
	if z := s.schedule.earliestZone(); z != nil {
		return min(max(z.wakeTime.Sub(now), 0), longest)
	}
	return longest
}

// startFetch starts a fetch. The caller has the lock.
func (s *Secondaries) startFetch(ctx context.Context, fetches *sync.WaitGroup, z *secondary) {
	z.queued, z.fetching = false, true
	s.fetching++
	s.schedule.set(z, z.nextEvent())
	ctx, z.cancel = context.WithCancel(ctx)

	failed := z.failed
	// The catalog has the same primaries, and knows which have failed since the zone was last fetched.
	if list := s.zones[z.config.catalog]; list != nil {
		failed = slices.Concat(failed, list.failed)
	}

	f := &fetch{
		origin:    z.config.Origin,
		current:   z.latest,
		last:      z.latest,
		hidden:    z.config.Hidden,
		primaries: z.primaryOrder(failed),
		failed:    failed,
		network:   s.network,
		limits:    s.config.Limits,
		log:       s.config.Log,
		verify:    s.config.Verify,
	}
	if z.wholeNext {
		f.current = nil
	}

	fetches.Go(func() {
		result := s.fetch(ctx, f)
		var saveErr error
		if result.zone != nil && s.config.Keeper != nil {
			saveErr = s.config.Keeper.Save(result.zone)
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		s.fetching--
		stopped := ctx.Err() != nil
		z.cancel()
		z.fetching = false
		s.finishFetch(z, f, result, saveErr, stopped)
		s.wakeUp()
	})
}

// finishFetch applies the result of a fetch.
//
//	the zone was    the context ended    result
//	removed         any                  deleted, and added again if it is configured again
//	not removed     yes                  ignored: the server stops
//	not removed     no                   applied
//
// The caller has the lock.
func (s *Secondaries) finishFetch(z *secondary, f *fetch, result fetchResult, saveErr error, stopped bool) {
	switch {
	case z.removed:
		s.remove(z)
		s.reconcile()
		s.publish()
		return
	case stopped && result.zone == nil:
		return
	}

	if result.zone != nil && f.network != s.network {
		result.zone = result.zone.Resteer(s.network)
	}

	served, failing := z.served, z.err != nil
	z.apply(result, time.Now())
	s.logResult(z, failing)
	s.schedule.set(z, z.nextEvent())
	s.timesChanged = s.timesChanged || result.answered

	if result.zone != nil {
		s.setSaveErr(z, saveErr)
		if z.config.Catalog {
			s.readMembers(z)
			s.reconcile()
			s.publish()
		}
	}

	s.stale = s.stale || z.served != served
}

// logResult logs when the refreshes of a zone begin to fail, and when they succeed again.
func (s *Secondaries) logResult(z *secondary, failing bool) {
	switch {
	case z.err != nil && !failing:
		s.config.Log.Warn(fmt.Sprintf("zone %s: refresh failed", z.config.Origin.Bare()), "error", z.err,
			"again", z.nextRefresh.UTC().Format(time.RFC3339))
	case z.err == nil && failing:
		s.config.Log.Info(fmt.Sprintf("zone %s: refreshed again", z.config.Origin.Bare()), "serial", z.latest.Serial(),
			"primary", z.primary.Addr)
	}
}

// setSaveErr stores why a version could not be saved, or nil if it was saved. The caller has the lock.
func (s *Secondaries) setSaveErr(z *secondary, err error) {
	if err != nil && z.saveErr == nil {
		s.config.Log.Error(fmt.Sprintf("zone %s: cannot save it for the next start", z.config.Origin.Bare()),
			"error", err)
	}
	z.saveErr = err
}

// writeTimes writes the refresh times to disk.
func (s *Secondaries) writeTimes() {
	s.mu.Lock()
	if s.config.Clocks == "" || !s.timesRead || !s.timesChanged {
		s.mu.Unlock()
		return
	}

	s.timesChanged = false
	clocks := maps.Clone(s.times)
	for origin, z := range s.zones {
		if z.latest == nil || z.removed || z.wholeNext && !z.config.lost {
			continue
		}

		c := refreshTimes{
			Checked: z.lastChecked.UTC(),
			Expires: z.expires.UTC(),
			Label:   hex.EncodeToString([]byte(z.config.label)),
			Node:    z.config.Node,
			Disk:    z.config.disk,
		}
		if z.config.catalog != "" {
			c.Catalog = z.config.catalog.String()
		}
		clocks[origin] = c
	}
	s.mu.Unlock()

	if err := writeTimesFile(s.config.Clocks, clocks); err != nil {
		s.config.Log.Error("cannot save refresh times: after a restart zones may expire too soon", "error", err)
		s.mu.Lock()
		s.timesChanged = true
		s.mu.Unlock()
	}
}
