package hosts

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"leeward/internal/util"
)

// Run resolves names and saves their addresses until the context ends.
func (r *Resolver) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { r.runLane(ctx, firstLane, r.wake, &running) })
	running.Go(func() { r.runLane(ctx, quickLane, nil, &running) })
	running.Go(func() { r.runLane(ctx, slowLane, nil, &running) })
	r.keepSaving(ctx)
	running.Wait()
	return nil
}

// lane is a queue of questions with places of its own. So thousands of new or slow names delay no other name.
type lane uint8

const (
	firstLane lane = iota // never asked before
	quickLane
	slowLane // the last question was slow, or got no answer
)

// question is a name and an address family.
type question struct {
	*entry
	family int
}

func (r *Resolver) runLane(ctx context.Context, in lane, wake <-chan struct{}, running *sync.WaitGroup) {
	tick := time.NewTicker(scanEvery)
	defer tick.Stop()
	taken := make(chan struct{}, places)

	for ctx.Err() == nil {
		var servers []netip.AddrPort
		for _, q := range r.due(in, time.Now()) {
			select {
			case taken <- struct{}{}:
			case <-ctx.Done():
				return
			}
			if servers == nil {
				servers = r.Servers()
			}

			release := sync.OnceFunc(func() { <-taken })
			running.Go(func() {
				defer release()
				defer time.AfterFunc(placeTime, release).Stop()
				began := time.Now()
				if found := r.ask(ctx, servers, q.Name, q.family).guarded(r.Permits); ctx.Err() == nil {
					r.note(q, found, began)
				}
			})
		}

		select {
		case <-ctx.Done():
		case <-tick.C:
		case <-wake:
		}
	}
}

// due marks the questions of a lane that are due as running, and returns them. It also forgets names that no zone has
// had for a while.
func (r *Resolver) due(in lane, now time.Time) (list []question) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for name, e := range r.entries {
		wanted := e.unwanted.IsZero()
		if !wanted && now.Sub(e.unwanted) > forgetTime {
			delete(r.entries, name)
			continue
		}
		for family := range e.Families {
			if e.lane[family] == in && !e.running[family] && !now.Before(e.due[family]) &&
				(wanted || e.expected && e.awaited(now)) {
				list, e.running[family] = append(list, question{e, family}), true
			}
		}
	}
	return list
}

// note takes the result of a question that was sent at a time.
func (r *Resolver) note(q question, found result, sent time.Time) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()

	r.results[found.cause]++
	before := q.Lookup
	after := before.after(q.family, found, now)
	q.Families, q.Via = after.Families, after.Via
	q.running[q.family], q.due[q.family] = false, now.Add(q.wait(q.family, found))
	if other := &q.due[1-q.family]; after.Unresolved() && other.After(now.Add(longestRetry)) {
		*other = now.Add(longestRetry) // it was planned before the name was known to be in trouble
	}
	if q.lane[q.family] = quickLane; found.cause == Failed || found.cause == NoResolver || now.Sub(sent) > slowTime {
		q.lane[q.family] = slowLane
	}
	if f := after.Main(); f.Cause == NoResolver && f.failures > 1 && r.logged.Allow(now, time.Minute) {
		r.Logger.Warn("no resolver answers: see leeward status", "cause", f.Detail)
	}
	if after.answersLike(&before) {
		return
	}

	r.news[q.Name] = true
	r.unsaved = r.unsaved || !slices.Equal(before.Families[q.family].Addrs, after.Families[q.family].Addrs)
	util.Signal(r.changed)

	if after.Unresolved() && !before.Unresolved() && r.logged.Allow(now, time.Second) {
		r.Logger.Warn("cannot resolve an outside name: see leeward status", "name", q.Name.Bare(),
			"cause", after.Main().Detail,
			"addresses_kept", len(after.Main().Addrs))
	}
}
