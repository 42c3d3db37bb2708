package hosts

import (
	"context"
	"net/netip"
	"time"

	"leeward/internal/util"
	"leeward/zones"
)

// Saved is the part of a lookup that is kept in the state directory.
type Saved struct {
	Name  string       `json:"name"`
	Addrs []netip.Addr `json:"addresses"` // of one family
	TTL   uint32       `json:"ttl"`
	Good  time.Time    `json:"confirmed"`
	Via   []string     `json:"via,omitempty"`
}

// restore takes the saved addresses that are not too old.
func (r *Resolver) restore(list []Saved) {
	now := time.Now()
	for _, s := range list {
		name, err := zones.ParseName(s.Name)
		if err != nil || len(s.Addrs) == 0 || now.Sub(s.Good) > KeepTime {
			continue
		}
		e, family := r.entryOf(name.Lower(), now), ipv6
		if s.Addrs[0].Is4() {
			family = ipv4
		}

		e.Families[ipv4].answered, e.Via = true, nil
		e.Families[family] = Family{Addrs: s.Addrs, TTL: s.TTL, Good: s.Good, answered: true}
		for _, text := range s.Via {
			if via, err := zones.ParseName(text); err == nil {
				e.Via = append(e.Via, via.Lower())
			}
		}
	}
}

// confirmEvery is how often the addresses are saved although they are the same, so that their age is right.
const confirmEvery = 5 * time.Minute

// keepSaving saves new addresses soon, and all when the context ends. With many names it pauses longer.
func (r *Resolver) keepSaving(ctx context.Context) {
	saved := time.Now()
	for stopping := false; !stopping; {
		stopping = util.Sleep(ctx, time.Second) != nil

		r.mu.Lock()
		since, count := time.Since(saved), len(r.entries)
		due := r.unsaved && since > time.Duration(count)*time.Millisecond ||
			count > 0 && (stopping || since > confirmEvery)
		r.unsaved = r.unsaved && !due
		r.mu.Unlock()
		if !due {
			continue
		}

		err := r.Save(r.toSave())
		r.mu.Lock()
		saved, r.saveFault, r.unsaved = time.Now(), err, r.unsaved || err != nil
		r.mu.Unlock()
	}
}

func (r *Resolver) toSave() (list []Saved) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, e := range r.entries {
		for _, f := range &e.Families {
			if f.Addrs != nil {
				list = append(list,
					Saved{name.String(), f.Addrs, f.TTL, f.Good.UTC(), util.Map(e.Via, zones.Name.String)})
			}
		}
	}
	return list
}
