package geo

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"leeward/internal/util"
	"leeward/steering"
)

// subject identifies the clients of a line: an autonomous system, a country or a prefix.
type subject struct {
	prefix  netip.Prefix
	asn     uint32
	country steering.Country
}

// parseSubject parses the first word of a line.
//
//	the word                                         is parsed as
//	starts with AS and a digit                       AS number
//	starts with a digit, and has no / . or :         AS number
//	has two characters, or three capitals            country
//	has / . or :                                     prefix
//	is anything else                                 error
func parseSubject(word string) (w subject, err error) {
	behind := word
	if len(word) > 2 && strings.EqualFold(word[:2], "AS") {
		behind = word[2:]
	}
	digit := '0' <= behind[0] && behind[0] <= '9'

	switch ofPrefix := strings.ContainsAny(word, "/.:"); {
	case digit && (!ofPrefix || behind != word):
		w.asn, err = steering.ParseASN(word)
	case len(word) == 2, len(word) == 3 && strings.Trim(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "":
		w.country, err = steering.ParseCountry(word)
	case ofPrefix:
		w.prefix, err = parsePrefix(word)
	default:
		err = fmt.Errorf("%q is not a prefix, an AS number (AS64496) or a country (DE)", util.Cut(word))
	}

	return w, err
}

// parseRule parses the part of a line after its subject.
func parseRule(text string, network *steering.Network) (rule, error) {
	words := strings.Fields(text)
	r := rule{text: strings.Clone(strings.Join(words, " "))} // clone it, so that the text of the file can be freed
	if strings.HasPrefix(words[0], "@") {
		return r, r.parseLocation(words)
	}
	return r, r.parseColos(words, network)
}

// parseLocation parses @LAT,LON.
func (r *rule) parseLocation(words []string) error {
	if len(words) > 1 {
		return fmt.Errorf("unexpected %q after the location", util.Cut(words[1]))
	}

	lat, lon, ok := strings.Cut(words[0][1:], ",")
	if !ok {
		return fmt.Errorf("%q: a location is written @LAT,LON without a space", util.Cut(words[0]))
	}
	at, err := parseLocation(lat, lon)
	if err != nil {
		return fmt.Errorf("%q: %w", util.Cut(words[0]), err)
	}

	r.location, r.hasLocation = at, true
	return nil
}

// parseColos parses the names of the colos that come first.
func (r *rule) parseColos(words []string, network *steering.Network) error {
	for _, name := range words {
		colo, err := coloOf(name, network)
		if err != nil {
			return err
		}
		if slices.Contains(r.colos, colo) {
			return fmt.Errorf("colo %q is listed twice", name)
		}

		r.colos = append(r.colos, colo)
	}

	return nil
}

// coloOf finds a colo by name. The error suggests a similar name or, if there is none, lists all colos.
func coloOf(name string, network *steering.Network) (steering.ColoIndex, error) {
	if network == nil {
		return 0, fmt.Errorf("%q: the network has no colos", util.Cut(name))
	}
	if colo, ok := network.Colo(name); ok {
		return colo, nil
	}

	names := util.Map(network.Colos(), func(colo steering.Colo) string { return colo.Name })
	if len(names) == 0 {
		return 0, fmt.Errorf("unknown colo %q: the network has no colos", util.Cut(name))
	}
	return 0, fmt.Errorf("unknown colo %q%s", util.Cut(name), util.Hint(name, names))
}
