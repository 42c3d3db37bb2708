package steering

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"leeward/internal/util"
)

// pin gives some clients certain colos first. It is small, because a policy may have one for each country, and
// thousands of zones may have the policy.
type pin struct {
	of     pinned
	target uint16 // position in pinTargets
}

// pinned names the clients of a pin: an AS, a country, a country with a state, or a continent.
type pinned struct {
	asn       uint32
	country   Country
	state     Subdivision
	continent continent
}

func (p pinned) String() string {
	switch {
	case p.asn != 0:
		return fmt.Sprintf("AS%d", p.asn)
	case p.continent != 0:
		return "continent " + continents[p.continent-1].code
	}
	return strings.TrimSuffix(p.country.String()+"-"+p.state.String(), "-")
}

// pinTarget is a list of colos, shared by all pins that name it.
type pinTarget struct {
	text  string // as written in the policy: "ams+lhr"
	colos []ColoIndex
}

func comparePins(a pin, b pinned) int {
	if a.of.country != b.country {
		return slices.Compare(a.of.country[:], b.country[:])
	}
	return cmp.Or(cmp.Compare(a.of.asn, b.asn), slices.Compare(a.of.state[:], b.state[:]),
		cmp.Compare(a.of.continent, b.continent))
}

// pinIndex returns the index of the pin for an origin, or -1. The AS takes precedence, then the state, the country and
// the continent.
func (p *Policy) pinIndex(from Origin) int {
	if p == nil || len(p.pins) == 0 {
		return -1
	}

	for _, by := range [...]pinned{{asn: from.ASN}, {country: from.Country, state: from.State}, {country: from.Country}} {
		if by == (pinned{}) {
			continue
		}
		if at, found := slices.BinarySearchFunc(p.pins, by, comparePins); found {
			return at
		}
	}
	if p.pinsContinent {
		if at, found := slices.BinarySearchFunc(p.pins, pinned{continent: from.Country.continent()}, comparePins); found {
			return at
		}
	}
	return -1
}

// PinsStateIn reports whether the policy pins a state of the country.
func (p *Policy) PinsStateIn(c Country) bool {
	at, _ := slices.BinarySearchFunc(p.pins, pinned{country: c, state: Subdivision{1}}, comparePins)
	return c != Country{} && at < len(p.pins) && p.pins[at].of.country == c
}

// PinnedStates returns the states that the policy pins.
func (p *Policy) PinnedStates() (states []Origin) {
	for _, pin := range p.pins {
		if pin.of.state != (Subdivision{}) {
			states = append(states, Origin{Country: pin.of.country, State: pin.of.state})
		}
	}
	return states
}

// pinFor returns the colos that clients from an origin try first, or nil.
func (p *Policy) pinFor(from Origin) *pinTarget {
	at := p.pinIndex(from)
	if at < 0 {
		return nil
	}
	return &p.pinTargets[p.pins[at].target]
}

// Pin returns the pin for clients from an origin: its number, from 1, and a description, such as "DE to ams, lhr".
// Without a pin, it returns 0 and "".
func (p *Policy) Pin(from Origin) (number int, description string) {
	at := p.pinIndex(from)
	if at < 0 {
		return 0, ""
	}
	return 1 + at, p.pins[at].of.String() + " to " + strings.ReplaceAll(p.pinFor(from).text, "+", ", ")
}

// parseCountry parses pins by country or state, such as DE:ams+lhr,US-CA:sjc,US:iad.
func (p *policyParser) parseCountry(value string) error {
	p.pinned |= TraitCountry
	return p.parsePins(value, "COUNTRY", func(word string) (pinned, error) {
		o, err := parseCountryOrState(word)
		if o.State != (Subdivision{}) {
			p.pinned |= TraitState
		}
		return pinned{country: o.Country, state: o.State}, err
	})
}

// parseContinent parses pins by continent, such as EU:ams.
func (p *policyParser) parseContinent(value string) error {
	p.pinned, p.pinsContinent = p.pinned|TraitCountry, true
	return p.parsePins(value, "CONTINENT", func(word string) (of pinned, err error) {
		of.continent, err = parseContinent(word)
		return of, err
	})
}

// parseASN parses pins by AS number, such as AS64496:ams.
func (p *policyParser) parseASN(value string) error {
	p.pinned |= TraitAS
	return p.parsePins(value, "AS64496", func(word string) (of pinned, err error) {
		of.asn, err = ParseASN(word)
		return of, err
	})
}

func (p *policyParser) parsePins(value, form string, origin func(string) (pinned, error)) error {
	p.pins = slices.Grow(p.pins, 1+strings.Count(value, ","))
	orders := map[string]uint16{}
	for text := range strings.SplitSeq(value, ",") {
		word, colos, ok := strings.Cut(strings.TrimSpace(text), ":")
		if !ok {
			return fmt.Errorf("%q must be %s:COLO or %s:COLO+COLO", util.Cut(text), form, form)
		}
		of, err := origin(word)
		if err != nil {
			return err
		}
		order, known := orders[colos]
		if !known {
			first, err := p.parseColoList(colos, "+")
			if err != nil {
				return err
			}
			order = uint16(len(p.pinTargets)) // fits into 16 bits, because a TXT record is too short for more pins
			orders[colos], p.pinTargets = order, append(p.pinTargets, pinTarget{colos, first})
		}
		at, twice := slices.BinarySearchFunc(p.pins, of, comparePins)
		if twice {
			return fmt.Errorf("%s is listed twice", word)
		}
		p.pins = slices.Insert(p.pins, at, pin{of, order})
	}
	return nil
}
