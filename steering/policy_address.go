package steering

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"leeward/internal/util"
)

// The fields of a policy that concern single addresses.

// looksLikeAddress reports whether a word was meant as an address, so that an error can say what is wrong with it.
func looksLikeAddress(word string) bool {
	return strings.ContainsAny(word, "[:") || strings.Count(word, ".") >= 2 && strings.Trim(word, "0123456789./") == ""
}

// parseAddress parses an IPv4 address, or an IPv6 address in brackets. Without them, a colon would be ambiguous.
func (p *policyParser) parseAddress(word string) (netip.Addr, error) {
	bare := strings.TrimSuffix(strings.TrimPrefix(word, "["), "]")
	addr, err := netip.ParseAddr(bare)
	switch {
	case err != nil || addr.Zone() != "":
		return addr, fmt.Errorf("%q is not an address (examples: 192.0.2.10, [2001:db8::10])", util.Cut(word))
	case addr.Is6() && word != "["+bare+"]":
		return addr, fmt.Errorf("write an IPv6 address in brackets: [%s]", bare)
	}
	return addr.Unmap(), nil
}

// parseServer returns the words of an entry of order= or weight=, and notes the addresses that it joins with +.
func (p *policyParser) parseServer(entry string) (words []string, err error) {
	if !strings.Contains(entry, "+") {
		return []string{entry}, nil
	}
	if p.hosts != nil {
		return nil, errors.New("+ cannot be used with hosts=: give the server a host name, and list that")
	}

	var server [2]netip.Addr
	words = util.Map(strings.Split(entry, "+"), strings.TrimSpace)
	for _, word := range words {
		addr, err := p.parseAddress(word)
		if err != nil {
			return nil, fmt.Errorf("+ joins the addresses of one server: %w", err)
		}
		f := 0
		if addr.Is6() {
			f = 1
		}
		if server[f].IsValid() {
			return nil, fmt.Errorf("+ joins one IPv4 and one IPv6 address: put a comma between %s and %s", server[f], addr)
		}
		server[f] = addr
	}

	for _, other := range p.servers {
		for f, addr := range server {
			if other[f] == addr && other != server {
				return nil, fmt.Errorf("%s is in two servers, with %s and with %s", addr, other[1-f], server[1-f])
			}
		}
	}
	p.servers = append(p.servers, server)
	return words, nil
}

// indexOf returns the index with which an address or host stands for itself among the colos.
func (p *policyParser) indexOf(e endpoint) ColoIndex {
	p.named = util.AppendNew(p.named, e)
	return ColoIndex(len(p.network.colos) + slices.Index(p.named, e))
}

func (p *policyParser) parseExpect(value string) error {
	if len(value) > maxExpect {
		return fmt.Errorf("must have at most %d octets", maxExpect)
	}
	p.check.expect = value
	return nil
}

func (p *policyParser) parseInterval(value string) error {
	interval, err := time.ParseDuration(value)
	if err != nil || interval < minURLInterval || interval > maxURLInterval {
		return errors.New("must be a time from 100ms to 1h (example: 10s)")
	}
	p.check.interval = interval
	return nil
}

func (p *policyParser) parseMin(value string) error {
	n, err := strconv.Atoi(value)
	if err != nil || n < 1 || n > MaxAddresses {
		return fmt.Errorf("must be a number from 1 to %d", MaxAddresses)
	}
	p.Min = n
	return nil
}

func (p *policyParser) parseReturn(value string) error {
	if value != "manual" && value != "auto" {
		return errors.New("must be auto (clients return when an address is healthy again) or manual")
	}
	p.Manual = value == "manual"
	return nil
}

// parseUnchecked parses the addresses that check= leaves out.
func (p *policyParser) parseUnchecked(value string) error {
	for word := range strings.SplitSeq(value, ",") {
		e, err := p.parseEndpoint(strings.TrimSpace(word))
		if err != nil {
			return err
		}
		p.unchecked = append(p.unchecked, e)
	}
	return nil
}

// parseOnly parses who may get which addresses, such as 10.0.0.5@10.0.0.0/8+192.168.0.0/16,10.0.0.6@10.0.0.0/8.
func (p *policyParser) parseOnly(value string) error {
	p.only = map[endpoint][]netip.Prefix{}
	for rule := range strings.SplitSeq(value, ",") {
		word, networks, ok := strings.Cut(strings.TrimSpace(rule), "@")
		if !ok {
			return fmt.Errorf("%q must be ADDRESS@NETWORK or ADDRESS@NETWORK+NETWORK", util.Cut(rule))
		}
		e, err := p.parseEndpoint(word)
		if err != nil {
			return err
		}

		for text := range strings.SplitSeq(networks, "+") {
			network, err := parseNetwork(text)
			if err != nil {
				return err
			}
			p.only[e] = append(p.only[e], network)
		}
	}
	return nil
}

// parseNetwork parses a prefix or a single address. An IPv6 address may be in brackets.
func parseNetwork(text string) (netip.Prefix, error) {
	bare := strings.NewReplacer("[", "", "]", "").Replace(strings.TrimSpace(text))
	if addr, err := netip.ParseAddr(bare); err == nil {
		bare = fmt.Sprintf("%s/%d", addr, addr.BitLen())
	}

	network, err := netip.ParsePrefix(bare)
	switch {
	case err != nil || network.Addr().Is4In6():
		return network, fmt.Errorf("%q is not a network (example: 10.0.0.0/8)", util.Cut(text))
	case network != network.Masked():
		return network, fmt.Errorf("%s has bits set beyond its length: did you mean %s?", network, network.Masked())
	}
	return network, nil
}

// checkAddressFields checks that the fields for single addresses fit the others.
func (p *policyParser) checkAddressFields() error {
	scheme := p.check.url.Scheme
	for _, addr := range p.Fallback {
		if slices.Contains(p.Addresses(), addr) {
			return fmt.Errorf("%s cannot be the fallback and one of the steered addresses", addr)
		}
	}

	switch {
	case p.seen["expect"] && scheme != "http" && scheme != "https":
		return errors.New("expect= needs check=http://… or check=https://…; a named check has its own key expect")
	case p.seen["unchecked"] && p.Check == "":
		return errors.New("unchecked= needs check=")
	case p.seen["interval"] && scheme == "":
		return errors.New("interval= needs a check= that is a URL; a named check has its own key interval")
	case p.Kind != PolicyWeighted && len(p.coloWeights) > 0:
		return fmt.Errorf("weight= cannot be used with policy=%s, except for addresses", p.Kind)
	}
	return nil
}

// weighAddresses lets addresses with a weight stand for themselves, unless their colo has a weight.
func (p *policyParser) weighAddresses() {
	for _, e := range slices.SortedFunc(maps.Keys(p.weightOf), endpoint.compare) {
		if u := p.network.uplinkOf(e); u == NoUplink || p.coloWeights[p.network.coloOf[u]] == 0 {
			p.coloWeights[p.indexOf(e)] = p.weightOf[e]
		}
	}
}
