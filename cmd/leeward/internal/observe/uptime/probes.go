package uptime

import (
	"time"

	"leeward/dnsserver"
	"leeward/internal/util"
	"leeward/steering"
)

// slot is a minute, a half hour or a day of a target.
type slot struct {
	Target        key
	Start, Length int64
}

// mean is a mean of probe times.
type mean struct {
	Sum   time.Duration
	Count int
}

func (m mean) plus(o mean) mean { return mean{m.Sum + o.Sum, m.Count + o.Count} }

// ms returns the mean in milliseconds, or nil.
func (m mean) ms() *float64 {
	if m.Count == 0 {
		return nil
	}
	return new(float64(m.Sum.Microseconds()/int64(m.Count)) / 1000)
}

// slotsEach bounds the slots for each target within the limit. A target needs 200, and those that are gone keep theirs.
const slotsEach = 280

// slotSpans says how long the slots of each length are kept.
var slotSpans = map[int64]Span{minute: Hour, halfHour: Day, day: Month}

// sample adds the present probe times to the means of this minute, this half hour and this day.
func (r *Recorder) sample(view *dnsserver.View, now int64) {
	for _, t := range r.index.timed {
		took := r.probeTime(view, t)
		for length := range slotSpans {
			s := slot{t.key, now - now%length, length}
			if m, known := r.all.Times[s]; took.Count > 0 && (known || len(r.all.Times) < slotsEach*r.limits.timed) {
				if r.all.Times[s] = m.plus(took); r.unsaved != nil {
					r.unsaved.Times[s] = r.all.Times[s]
				}
			}
		}
	}
}

func (r *Recorder) probeTime(view *dnsserver.View, t target) (m mean) {
	for _, p := range t.probes(view) {
		if took := r.ProbeTime(p.ID); took > 0 {
			m = m.plus(mean{took, 1})
		}
	}
	return m
}

// probes returns the probes that measure a target.
func (t target) probes(view *dnsserver.View) (list []steering.Target) {
	s := t.service()
	if s.Check == "" {
		return util.Filter(view.Network.Targets(), func(o steering.Target) bool { return o.Uplink == t.run().Uplink })
	}
	if host := view.Hosts.OfService(s.ID); host != nil {
		return util.Map(host.Probed, func(p steering.Probed) steering.Target { return view.Network.ProbeOf(s, p.Addr) })
	}
	return []steering.Target{s.Target}
}
