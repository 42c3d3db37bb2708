package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"leeward/steering"
)

// Limits of overrides. maxOverrides is their number. The sizes of their fields are in octets.
const (
	maxOverrides = 1024
	maxPlace     = 512
	maxBy        = 128
	maxReason    = 512
	minOverride  = 4 + 1 + 1 + 1 + 2 + 2 + 1 + 1
	maxRevision  = math.MaxUint64 >> 1 // highest version: adding 1 to it does not overflow
)

func putOverrides(b []byte, list []steering.Override) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, o := range list {
		b = putText(b, o.Place.Stored())
		action := byte(0)
		if o.Action == steering.Drain {
			action = 1
		}
		b = append(b, action)

		b = putText(b, o.By)
		b = putText(b, o.Reason)
		b = putTime(b, o.Issued)
		b = putTime(b, o.Until)
		b = binary.AppendUvarint(b, o.Version)
		b = putText(b, o.Issuer)
	}
	return b
}

func (r *reader) overrides() []steering.Override {
	n := r.count(maxOverrides, minOverride)
	var list []steering.Override
	if n > 0 {
		list = make([]steering.Override, 0, n)
	}
	for range n {
		list = append(list, r.override())
	}
	return list
}

func (r *reader) override() (o steering.Override) {
	o.Place = steering.StoredPlace(r.text(maxPlace))
	switch r.octet() {
	case 0:
		o.Action = steering.Undrain
	case 1:
		o.Action = steering.Drain
	default:
		r.fail(errBounds)
	}

	o.By, o.Reason = r.text(maxBy), r.text(maxReason)
	o.Issued, o.Until = r.time(), r.time()
	o.Version = r.uvarint()
	o.Issuer = r.text(maxName)

	place, err := steering.ParsePlace(string(o.Place))
	if r.err == nil && (err != nil || place != o.Place || o.Version > maxRevision) {
		r.fail(errBounds)
	}
	return o
}

// overrides contains the newest override of each place, including tombstones.
type overrides struct {
	byPlace map[steering.Place]steering.Override

	// Many read these, and changes are rare. So they are computed at a change.
	list   []steering.Override // replaced, never changed
	digest steering.Digest     // the same on all nodes that have the same overrides
}

func newOverrides(list ...steering.Override) *overrides {
	s := &overrides{byPlace: map[steering.Place]steering.Override{}}
	s.put(list...)
	return s
}

// merge adds the overrides that are new or replace a present one, and returns those that it added.
//
//	present         new override                added
//	anything        has expired                 no
//	none            within the limit            yes
//	same place      replaces it                 yes
//	same place      does not replace it         no
func (s *overrides) merge(list []steering.Override, now time.Time) (taken []steering.Override) {
	for _, o := range list {
		old, ok := s.byPlace[o.Place]
		if o.Forgettable(now) || ok && !o.Beats(old) || !ok && len(s.byPlace) >= maxOverrides {
			continue
		}
		s.byPlace[o.Place] = o
		taken = append(taken, o)
	}

	if len(taken) > 0 {
		s.sort()
	}
	return taken
}

func (s *overrides) put(list ...steering.Override) {
	for _, o := range list {
		s.byPlace[o.Place] = o
	}
	s.sort()
}

func (s *overrides) forget(now time.Time) {
	for _, o := range s.list {
		if o.Forgettable(now) {
			delete(s.byPlace, o.Place)
		}
	}
	if len(s.byPlace) < len(s.list) {
		s.sort()
	}
}

// sort computes the list and the digest. It orders by place as it is stored, so that the digest is that of earlier
// releases.
func (s *overrides) sort() {
	byStored := make(map[string]steering.Override, len(s.byPlace))
	for place, o := range s.byPlace {
		byStored[place.Stored()] = o
	}

	var list []steering.Override
	h := sha256.New()
	for _, stored := range slices.Sorted(maps.Keys(byStored)) {
		o := byStored[stored]
		list = append(list, o)
		fmt.Fprintf(h, "%q %d %q\n", stored, o.Version, o.Issuer)
	}
	s.list, s.digest = slices.Clip(list), steering.Digest(h.Sum(nil)[:8])
}

// issue completes a new override of this node, so that it replaces the present one for the same place.
func (s *overrides) issue(o steering.Override, issuer string, now time.Time) (steering.Override, error) {
	place, err := steering.ParsePlace(string(o.Place))
	if err != nil {
		return o, err
	}
	old, ok := s.byPlace[place]
	switch {
	case o.Action != steering.Drain && o.Action != steering.Undrain:
		return o, fmt.Errorf("unknown action %q: must be drain or undrain", o.Action)
	case len(place.Stored()) > maxPlace:
		return o, fmt.Errorf("%.40s... has more than %d octets", place, maxPlace)
	case len(o.By) > maxBy:
		return o, fmt.Errorf("the issuer's name has more than %d octets", maxBy)
	case len(o.Reason) > maxReason:
		return o, fmt.Errorf("the reason has more than %d octets", maxReason)
	case !ok && len(s.byPlace) >= maxOverrides:
		return o, fmt.Errorf("the limit of %d overrides is reached", maxOverrides)
	case old.Version >= maxRevision:
		return o, fmt.Errorf("%s cannot be overridden again: its version has reached the maximum", place)
	}

	// The version also depends on the clock, because this node may have missed a newer override, or removed an expired
	// one.
	o.Version = max(old.Version+1, uint64(max(now.Unix(), 0)))
	o.Place, o.Issuer = place, issuer
	if o.Issued.IsZero() {
		o.Issued = now
	}
	o.Issued, o.Until = o.Issued.UTC().Round(0), o.Until.UTC().Round(0)

	if o.Forgettable(now) {
		return o, fmt.Errorf("%s: the override would already have ended at %s", place, o.Until.Format(time.RFC3339))
	}
	return o, nil
}

// mergeOverrides merges overrides and returns the new ones.
func (f *facts) mergeOverrides(list []steering.Override, now time.Time) []steering.Override {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.overrides.merge(list, f.clusterTime(now))
	if len(taken) > 0 {
		f.poke()
	}
	return taken
}

// issueOverride issues an override at this node.
func (f *facts) issueOverride(o steering.Override, now time.Time) (steering.Override, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now = f.clusterTime(now)
	f.overrides.forget(now)
	o, err := f.overrides.issue(o, f.name, now)
	if err != nil {
		return o, err
	}
	f.overrides.put(o)
	f.poke()
	return o, nil
}

func (f *facts) listOverrides(now time.Time) []steering.Override {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.overrides.forget(f.clusterTime(now))
	return f.overrides.list
}
