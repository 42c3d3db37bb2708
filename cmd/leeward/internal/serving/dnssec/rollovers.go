package dnssec

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/zones"
)

// Learn reads the rollovers in the notes of other nodes. It reports whether zones must be signed again, because of these or of any other
// change of the states. The judging loop calls it.
func (s *Signer) Learn(notes []cluster.Note) (changed bool) {
	for _, r := range s.States.notes.read(notes) {
		s.States.learn(r)
	}
	changed, _ = s.dropOutdated()
	return changed
}

// Verdicts wait while zones are signed, so many are signed in portions. Each portion also costs a pass over all zones, so their number is
// limited.
const (
	minPortion  = 1000
	maxPortions = 30
)

// dropOutdated drops the signed versions of a portion of the zones whose keys have changed. It reports whether it has dropped any, and
// whether any are left.
func (s *Signer) dropOutdated() (dropped, left bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.learned = s.States.each(s.learned, func(e *entry) bool {
		if name, err := zones.ParseName(e.Zone); err == nil && e.stepped > s.learned && len(s.rules) > 0 {
			s.outdated[name] = true
		}
		return true
	})
	if len(s.outdated) == 0 {
		return false, false
	}

	portion := map[zones.Name]bool{}
	for name := range s.outdated {
		if len(portion) >= max(minPortion, len(s.served)/maxPortions) {
			break
		}
		portion[name] = true
		delete(s.outdated, name)
	}
	maps.DeleteFunc(s.versions, func(zone, _ *zones.Zone) bool { return portion[zone.Origin()] })
	s.dropped = slices.AppendSeq(s.dropped, maps.Keys(portion))
	s.changes, s.settled = s.changes+1, s.settled+1 // signChanged can handle this change
	return true, len(s.outdated) > 0
}

// sameButSecrets reports whether two rules differ at most in their secrets.
func sameButSecrets(a, b Rule) bool {
	a.Secrets, b.Secrets = nil, nil
	return reflect.DeepEqual(a, b)
}

// rollover returns the rollover of a zone with derived keys. A zone whose key was never changed or pinned has the first key of its rule.
func (s *Signer) rollover(origin zones.Name, rule *Rule) Rollover {
	r, _ := s.States.get(origin.String())
	if r.hasKey() {
		return r
	}
	if s.publishesDS(origin, rule) {
		util.Signal(s.States.toPin)
	}
	return rule.withFirstKey(origin, r)
}

// pin returns the rollover of a zone whose derived key is pinned, or else the one that would pin it.
func (s *Signer) pin(origin zones.Name, rule *Rule) (r Rollover, pinned bool) {
	r, known := s.States.get(origin.String())
	if r.hasKey() {
		return r, true
	}
	if known {
		r.Steps++ // it must replace the rollover from the time when the keys were in files
	}
	return rule.withFirstKey(origin, r), false
}

// withFirstKey completes a rollover that names no key.
func (r *Rule) withFirstKey(origin zones.Name, from Rollover) Rollover {
	from.Zone, from.Stage, from.Key = origin.String(), cmp.Or(from.Stage, Stable), r.firstKey()
	return from
}

// firstKey returns the key of a zone that was never signed before.
func (r *Rule) firstKey() KeyID {
	return KeyID{Secret: r.Secrets[0].Fingerprint(), Algorithm: r.Algorithm}
}

// stage returns the rollover of a zone in service, and whether its key is pinned. derived is false if Leeward does not derive the keys of
// the zone.
func (s *Signer) stage(origin zones.Name) (r Rollover, pinned, derived bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.served[origin] == nil || s.keysFromFiles[origin] {
		return s.rolloverInFiles(origin), false, false
	}
	r, _ = s.States.get(origin.String())
	r.Stage = cmp.Or(r.Stage, Stable)
	return r, r.hasKey(), true
}

// Order is an operator's request for one step of a rollover.
type Order struct {
	Zone      zones.Name
	Steps     uint32        // Rollover.Steps that the operator saw; if it has changed since, the step is refused
	Unsign    bool          // take a step to an unsigned zone, not to another key
	Pin       bool          // take no step, but tell all nodes which key signs the zone: a node that lacks its secret then answers SERVFAIL
	Back      bool          // go back by one stage
	ParentTTL time.Duration // TTL of the DS in the parent zone
	Force     bool          // do not wait until caches have forgotten old records
	By        string
	OldNode   string // a node of release 0.2.0 that must learn of it; "": there is none
}

// Outcome is the result of an Order.
type Outcome struct {
	Rollover       // after the step
	Err      error // why it was refused
}

// Roll takes one step for each order, and returns the outcomes in the same order. The steps spread to all nodes.
func (s *Signer) Roll(orders []Order, from Source) []Outcome {
	type signed struct {
		zone *zones.Zone
		rule *Rule
	}
	found := make(map[zones.Name]signed, len(orders))
	for _, o := range orders {
		found[o.Zone] = signed{}
	}
	s.mu.Lock()
	for zone, rule := range s.zonesToSign(from) {
		if _, ordered := found[zone.Origin()]; ordered {
			found[zone.Origin()] = signed{zone, rule}
		}
	}
	s.mu.Unlock()

	outcomes := make([]Outcome, len(orders))
	for i, o := range orders {
		outcomes[i].Rollover, outcomes[i].Err = s.step(o, found[o.Zone].zone, found[o.Zone].rule)
	}
	s.dropOutdated()
	return outcomes
}

// step carries out an order. The rule is nil if the node does not sign the zone.
func (s *Signer) step(o Order, zone *zones.Zone, rule *Rule) (Rollover, error) {
	name, now := o.Zone.Bare(), s.Now()
	var before Rollover
	switch {
	case rule == nil:
		return Rollover{}, fmt.Errorf("this node does not sign %s (zones.signing)", name)
	case len(rule.Keys) > 0:
		if before = s.rolloverInFiles(o.Zone); !o.Unsign && !(o.Back && before.Stage != Stable) {
			return Rollover{}, fmt.Errorf("the keys of %s are in files: change them there (zones.signing[].keys)", name)
		}
		if o.OldNode != "" {
			return Rollover{}, fmt.Errorf("%s runs release 0.2.0, which cannot stop signing with keys in files: first upgrade it", o.OldNode)
		}
	case len(rule.Secrets) == 0:
		return Rollover{}, fmt.Errorf("the secret that signs %s cannot be read", name)
	case o.Pin:
		var pinned bool
		if before, pinned = s.pin(o.Zone, rule); pinned {
			return before, nil
		}
	default:
		before = s.rollover(o.Zone, rule)
	}

	if before.Steps != o.Steps && !o.Pin {
		return before, fmt.Errorf("another step has been taken in the meantime: look at it (leeward dnssec status %s) and try again", name)
	}
	caches := Caches{Zone: zone.LongestTTL(), Parent: o.ParentTTL}
	if keys := zone.SetAt(o.Zone, dns.TypeDNSKEY); keys != nil && keys.SignedElsewhere() {
		caches.Keys = time.Duration(keys.TTL) * time.Second
	}
	next, err := o.apply(before, rule, caches, now)
	if err == nil && next.hasKey() {
		err = checkOffline(zone, rule, next, o.Back)
	}
	if err != nil {
		return before, err
	}

	next.By, next.Seen = o.By, dayOf(now)
	if err := s.States.notes.send(next); err != nil && o.OldNode != "" {
		return before, fmt.Errorf("%s runs release 0.2.0, and would not learn of this: %w. First upgrade it", o.OldNode, err)
	}
	s.States.add(next)
	return next, nil
}

func (o *Order) apply(r Rollover, rule *Rule, caches Caches, now time.Time) (Rollover, error) {
	r.Pinned = time.Time{}
	switch {
	case o.Pin:
		r.Pinned = now.UTC()
		return r, nil
	case o.Back:
		return r.Retreat(now, rule, caches, o.Force)
	case o.Unsign:
		return r.Unsign(now, caches, o.Force)
	}
	return r.Advance(now, rule.Secrets, caches, o.Force)
}
