package dnssec

import (
	"cmp"
	"iter"
	"reflect"
	"slices"

	"leeward/zones"
	"leeward/zones/signing"
)

// Rule configures which zones are signed, and with which keys. If the keys cannot be read, it has neither Secrets nor Keys, and queries
// for its zones get SERVFAIL.
type Rule struct {
	Zones     []zones.Name     // empty: all zones with a file, and those whose switch is on
	Secrets   []signing.Secret // the keys are derived from these secrets
	Keys      []*signing.Key   // keys from files, instead of Secrets
	KeyFiles  []string         // the file of each of Keys
	Algorithm signing.Algorithm
	NSEC3     bool
	CDS       bool // always publish CDS and CDNSKEY, not only while a key changes
}

// Configure replaces the rules. If only secrets have changed, Learn puts them into service.
func (s *Signer) Configure(rules []Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if reflect.DeepEqual(rules, s.rules) {
		return
	}
	if slices.EqualFunc(rules, s.rules, sameButSecrets) {
		for name := range s.served {
			s.outdated[name] = true
		}
	} else {
		s.versions = map[*zones.Zone]*zones.Zone{}
	}

	s.rules = rules
	s.named, s.general = map[zones.Name]*Rule{}, nil
	for i := range slices.Backward(rules) {
		rule := &rules[i]
		for _, name := range rule.Zones {
			s.named[name] = rule
		}
		if len(rule.Zones) == 0 {
			s.general = rule
		}
	}
	s.advanceDates()
	s.changes++
}

// Covers reports whether a rule names a zone, and whether there is a rule for all zones.
func (s *Signer) Covers(origin zones.Name) (named, general bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.named[origin] != nil, s.general != nil
}

// Algorithm returns the algorithm of the keys that a zone gets when its signing begins.
func (s *Signer) Algorithm(origin zones.Name) signing.Algorithm {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch rule := cmp.Or(s.named[origin], s.general); {
	case rule == nil:
		return signing.ECDSAP256
	case len(rule.Keys) > 0:
		return rule.Keys[0].Algorithm()
	default:
		return rule.Algorithm
	}
}

// Stopped reports whether an operator has taken all steps to stop signing a zone.
func (s *Signer) Stopped(origin zones.Name) bool {
	r, _ := s.States.get(origin.String())
	return r.Stage == Unsigned
}

// zonesToSign returns the zones to sign, each with its rule. The caller has the lock.
func (s *Signer) zonesToSign(from Source) iter.Seq2[*zones.Zone, *Rule] {
	return func(yield func(*zones.Zone, *Rule) bool) {
		for zone := range from.Set.Each() {
			if rule := s.ruleFor(from, zone); rule != nil && !yield(zone, rule) {
				return
			}
		}
	}
}

// ruleFor returns the rule that signs a zone, which may be nil. The caller has the lock.
//
//	the zone                                          rule
//	is not ready, is hidden, or is signed already     none
//	is named by rules                                 the first of these
//	has a file, or a switch that is on                the first rule without names
//	any other                                         none
func (s *Signer) ruleFor(from Source, zone *zones.Zone) *Rule {
	if zone == nil || zone.Unready() != "" || zone.Hidden() || zone.Signed() {
		return nil
	}
	if rule := s.named[zone.Origin()]; rule != nil {
		return rule
	}

	if !sameList(from.Files, s.files) {
		s.files, s.inFiles = from.Files, make(map[zones.Name]bool, len(from.Files))
		for _, file := range from.Files {
			s.inFiles[file.Origin()] = true
		}
	}
	if on, _ := from.switchOf(zone.Origin()); on || s.inFiles[zone.Origin()] {
		return s.general
	}
	return nil
}

func (from Source) switchOf(origin zones.Name) (on, has bool) {
	if from.Switch == nil {
		return false, false
	}
	return from.Switch(origin)
}
