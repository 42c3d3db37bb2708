package steering

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"leeward/internal/util"
)

func (p *policyParser) parsePolicy(value string) error {
	at := slices.Index(policyNames[:], value)
	if at < 0 {
		return fmt.Errorf("unknown policy %q%s", util.Cut(value), util.Hint(value, policyNames[:]))
	}
	p.Kind = PolicyKind(at)
	return nil
}

func (p *policyParser) parseOrder(value string) (err error) {
	var words []string
	for entry := range strings.SplitSeq(value, ",") {
		server, err := p.parseServer(entry)
		if err != nil {
			return err
		}
		words = append(words, server...)
	}
	p.orderOption, err = p.parseColoList(strings.Join(words, ","), ",")
	return err
}

func (p *policyParser) parseColos(value string) (err error) {
	p.colosOption, err = p.parseColoList(value, ",")
	return err
}

func (p *policyParser) parseNot(value string) (err error) {
	p.notOption, err = p.parseColoList(value, ",")
	return err
}

// parseColoList parses the names of colos, or addresses, joined by a separator.
func (p *policyParser) parseColoList(value, between string) (list []ColoIndex, err error) {
	for name := range strings.SplitSeq(value, between) {
		c, err := p.findColo(strings.TrimSpace(name))
		if err != nil {
			return nil, err
		}
		if slices.Contains(list, c) {
			return nil, fmt.Errorf("%s is listed twice", strings.TrimSpace(name))
		}
		list = append(list, c)
	}
	return list, nil
}

// findColo returns the index of a colo, an address or a host. A colo of that name comes first.
func (p *policyParser) findColo(name string) (ColoIndex, error) {
	if c, ok := p.network.Colo(name); ok {
		return c, nil
	}
	if p.namesEndpoint(name) {
		e, err := p.parseEndpoint(name)
		return p.indexOf(e), err
	}

	if err := checkName("colo", name); err != nil {
		return 0, err
	}
	if len(p.network.colos) == 0 {
		p.unknownColos = util.AppendNew(p.unknownColos, name)
		return unusedColo - ColoIndex(slices.Index(p.unknownColos, name)), nil
	}
	names := util.Map(p.network.colos, func(colo Colo) string { return colo.Name })
	return 0, fmt.Errorf("unknown colo %q%s", util.Cut(name), util.Hint(name, names))
}

func (p *policyParser) parseWeight(value string) error {
	p.coloWeights, p.weightOf = map[ColoIndex]float64{}, map[endpoint]float64{}
	p.lists = [][]netip.Addr{nil}
	for pair := range strings.SplitSeq(value, ",") {
		pair = strings.TrimSpace(pair)
		at := strings.LastIndexByte(pair, ':')
		if at < 0 || strings.HasSuffix(pair, "]") {
			return fmt.Errorf("%q must be COLO:WEIGHT or ADDRESS:WEIGHT", util.Cut(pair))
		}
		server, err := p.parseServer(pair[:at])
		for i := 0; i < len(server) && err == nil; i++ {
			err = p.addWeight(server[i], pair[at+1:])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *policyParser) addWeight(name, number string) (err error) {
	var c ColoIndex
	var e endpoint
	if _, isColo := p.network.Colo(name); isColo || !p.namesEndpoint(name) {
		c, err = p.findColo(name)
	} else {
		e, err = p.parseEndpoint(name)
	}
	if err != nil {
		return err
	}

	whole, err := strconv.ParseUint(number, 10, 32)
	if err != nil || whole > maxWeight {
		return fmt.Errorf("the weight of %s must be a number from 1 to %d, or 0 for a standby", name, maxWeight)
	}
	weight := max(float64(whole), standbyWeight)

	switch isColo := e == (endpoint{}); {
	case !isColo && p.weightOf[e] == 0:
		p.weightOf[e], p.lists[0] = weight, append(p.lists[0], e.addr)
	case isColo && p.coloWeights[c] == 0:
		p.coloWeights[c] = weight
	default:
		return fmt.Errorf("%s is listed twice", name)
	}
	return nil
}

func (p *policyParser) parseCount(value string) error {
	n, err := strconv.ParseUint(value, 10, 8)
	if err != nil || n < 1 || n > MaxCount {
		return fmt.Errorf("must be a number from 1 to %d", MaxCount)
	}
	p.Count = int(n)
	return nil
}

func (p *policyParser) parseCheck(value string) error {
	p.Check = value
	if IsURL(value) {
		u, err := parseCheckURL(value)
		if err == nil {
			p.check.url, p.byURL = *u, p.check
		}
		return err
	}

	if strings.ContainsAny(value, "/:") {
		return errors.New("must be the name of a check, or a URL that begins with http://, https://, tcp:// or icmp://")
	}
	if err := checkName("check", value); err != nil {
		return err
	}
	if _, known := p.network.checks[value]; known || len(p.network.colos) == 0 {
		return nil
	}
	if len(p.network.checks) == 0 {
		return fmt.Errorf("unknown check %q: the configuration has no checks", util.Cut(value))
	}
	return fmt.Errorf("unknown check %q%s", util.Cut(value), util.Hint(value, slices.Sorted(maps.Keys(p.network.checks))))
}

func (p *policyParser) parseTTL(value string) error {
	most, least, both := strings.Cut(value, "/")
	for _, bound := range []struct {
		text string
		to   *uint32
	}{{most, &p.TTL.Max}, {least, &p.TTL.Min}} {
		if bound.to == &p.TTL.Min && !both {
			continue
		}
		seconds, err := strconv.ParseUint(bound.text, 10, 31)
		if err != nil || seconds == 0 {
			return fmt.Errorf("must be MAX or MAX/MIN in seconds (example: 30/5)")
		}
		*bound.to = uint32(seconds)
	}
	if p.TTL.Min > p.TTL.Max {
		return fmt.Errorf("MIN is higher than MAX")
	}
	return nil
}

func (p *policyParser) parseEmpty(value string) error {
	switch value {
	case "open":
	case "closed":
		p.Closed = true
	default:
		return fmt.Errorf("must be open (give addresses of colos that are down) or closed (give none)")
	}
	return nil
}

// parseFallback parses the answer for the case that no colo is healthy: addresses, or one name.
func (p *policyParser) parseFallback(value string) error {
	for text := range strings.SplitSeq(value, ",") {
		text = strings.TrimSpace(text)
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.Zone() != "" {
			name, err := wireName(text)
			if err != nil {
				return err
			}
			p.FallbackName, p.fallbackHost = name, strings.ToLower(strings.TrimSuffix(text, "."))
			continue
		}
		if u := p.network.UplinkOf(addr); u != NoUplink {
			return fmt.Errorf("%s is in %s: fallback addresses must be outside all uplinks", addr, p.network.UplinkName(u))
		}
		addr = addr.Unmap()
		switch {
		case addr.IsUnspecified() || addr.IsMulticast() || addr == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
			return fmt.Errorf("%s is not the address of a host", addr)
		case slices.Contains(p.Fallback, addr):
			return fmt.Errorf("%s is listed twice", addr)
		}
		p.Fallback = append(p.Fallback, addr)
	}
	if p.FallbackName != nil && strings.Contains(value, ",") {
		return fmt.Errorf("must be addresses or a single name")
	}
	return nil
}

const (
	maxLabel = 63
	maxName  = 255
)

// wireName converts a host name to lower-case wire format. The name must have at least two labels, and may have underscores (RFC 1123,
// section 2.1).
func wireName(text string) ([]byte, error) {
	labels := strings.Split(strings.ToLower(strings.TrimSuffix(text, ".")), ".")
	last := labels[len(labels)-1]
	switch {
	case strings.Contains(text, "://"):
		return nil, fmt.Errorf("%q is a URL: write only the host name", util.Cut(text))
	case strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII && unicode.IsLetter(r) }):
		return nil, fmt.Errorf("%q is an international name: write its ASCII form, with xn--", util.Cut(text))
	case len(labels) < 2:
		return nil, fmt.Errorf("%q is neither an address nor a name with a dot: write the full name", util.Cut(text))
	case strings.Trim(last, "0123456789") == "":
		return nil, fmt.Errorf("%q is neither an address nor a host name", util.Cut(text))
	}

	var wire []byte
	for _, label := range labels {
		if len(label) == 0 || len(label) > maxLabel || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return nil, fmt.Errorf("%q is neither an address nor a host name", util.Cut(text))
		}
		wire = append(append(wire, byte(len(label))), label...)
	}
	if wire = append(wire, 0); len(wire) > maxName {
		return nil, fmt.Errorf("%q is too long for a name", util.Cut(text))
	}
	return wire, nil
}
