package dynamic

import (
	"context"
	"maps"
	"time"

	"leeward/zones"
	"leeward/zones/update"
)

// buildTime is how long the node's loop waits for large zones. Verdicts and the updates of other zones wait with it.
const buildTime = 20 * time.Millisecond

// mostBuilders bounds the memory of a node that gets many large zones at once.
const mostBuilders = 4

// builder is a goroutine that builds a large zone.
type builder struct {
	version *version
	done    context.Context
}

// ready returns the version that can go into service without long work. Its large zones may be late: each stays as it
// is until its builder is done.
func (r *Records) ready(server update.Server, newest *version) *version {
	if r.added.missing { // there is nothing to serve meanwhile
		return newest
	}

	builders := map[zones.Name]*builder{}
	var started []*builder
	for _, origin := range newest.state.Changed(r.added.state) {
		switch build := r.overlay.Prepare(server, newest.state, origin); {
		case build == nil:
		case r.builders[origin] != nil:
			builders[origin] = r.builders[origin]
		default:
			done, finish := context.WithCancel(context.Background())
			builders[origin] = &builder{newest, done}
			started = append(started, builders[origin])
			go func() {
				r.building <- struct{}{}
				build()
				<-r.building
				finish()
			}()
		}
	}
	r.await(started)

	late, states := map[zones.Name]uint64{}, map[zones.Name]*update.State{}
	for origin, b := range builders {
		from := r.added
		if b.done.Err() != nil {
			from = b.version
			delete(builders, origin)
		}
		if from.state.Shares(newest.state, origin) {
			continue
		}

		late[origin], states[origin] = min(from.numberOf(origin), newest.number-1), from.state
		if builders[origin] == nil { // the zone needs another builder
			r.Changed()
		}
	}

	if r.builders = builders; len(late) == 0 {
		return newest
	}
	return &version{number: newest.number, state: newest.state.WithZonesOf(states), late: late}
}

// await waits a moment for new builders. Those that need longer wake the loop when they are done.
func (r *Records) await(started []*builder) {
	end := time.Now().Add(buildTime)
	for _, b := range started {
		select {
		case <-b.done.Done():
		case <-time.After(time.Until(end)):
			context.AfterFunc(b.done, r.Changed)
		}
	}
}

// Postpone is called after AddTo, with the zones whose previous versions stay in service for now. If these lack some of
// the records, their updates wait.
func (r *Records) Postpone(origins []zones.Name) {
	shown := r.shown.Load()
	for _, origin := range origins {
		if _, late := shown.late[origin]; !late && r.added.state.Shares(shown.state, origin) {
			continue
		}

		next := *r.added
		next.late = map[zones.Name]uint64{}
		maps.Copy(next.late, r.added.late)
		next.late[origin] = shown.numberOf(origin)
		r.added = &next
	}
}
