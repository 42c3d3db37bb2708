package steering

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A source is a writer of records with its own addresses or hosts, such as a Kubernetes cluster. It needs no
// configuration: the zones say which source gave which address. A colo of the same name gives it a location and
// upstreams.

var sourceName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,31}$`)

// CheckSource returns an error if a source cannot have this name. Policies must be able to tell it from an address and
// from a host.
func CheckSource(name string) error {
	if !sourceName.MatchString(name) {
		return fmt.Errorf("invalid source %.40q (use up to 32 lower-case letters, digits and -, such as eu-1)", name)
	}
	return nil
}

// PlaceOfSource returns the place of a source.
func PlaceOfSource(name string) Place { return Place("source:" + name) }

// Source returns the name of a source, if the place is one.
func (p Place) Source() (name string, ok bool) { return strings.CutPrefix(string(p), "source:") }

// Source returns the source that gave the address or host of a service, or "".
func (s Service) Source() string { return s.source }

// Places returns the places outside the network whose drain applies to a service: its address or host, and its source.
func (s Service) Places() []Place {
	if s.source == "" {
		return []Place{s.Place()}
	}
	return []Place{s.Place(), PlaceOfSource(s.source)}
}

// ofSource returns the service s as a part of a source. It has its own ID, so that a drain of the source spares other
// users of the address. If a colo has the name of the source, the service belongs to the uplink of that colo
// that has the address, or else to its first uplink.
func (n *Network) ofSource(s Service, source string) Service {
	s.source, s.ID = source, serviceBit|hashID("source", source, s.ID.String())
	if c, ok := n.Colo(source); ok && n.ColoName(s.Uplink) != source {
		s.Uplink = UplinkIndex(slices.Index(n.coloOf, c))
	}
	return s
}
