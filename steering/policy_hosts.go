package steering

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"leeward/internal/util"
)

// endpoint is what a policy can name besides colos: an address or a host.
type endpoint struct {
	addr netip.Addr
	host string // in lower case, without the last dot
}

func endpointOf(addr netip.Addr) endpoint { return endpoint{addr: addr.Unmap()} }

func (e endpoint) String() string {
	if e.host != "" {
		return e.host
	}
	return e.addr.String()
}

func (e endpoint) compare(other endpoint) int {
	return cmp.Or(e.addr.Compare(other.addr), strings.Compare(e.host, other.host))
}

// ParseHost returns a host name in lower case, without the last dot. The name is always a full one.
func ParseHost(text string) (string, error) {
	if _, err := wireName(text); err != nil {
		return "", err
	}
	return strings.ToLower(strings.TrimSuffix(text, ".")), nil
}

// HasHosts reports whether the policy has hosts=. It then steers a CNAME or an ALIAS, and no A or AAAA records.
func (p *Policy) HasHosts() bool { return p != nil && p.hosts != nil }

// Hosts returns the host names and the addresses in hosts=, each in the order of the list.
func (p *Policy) Hosts() (names []string, addrs []netip.Addr) {
	for _, e := range p.hosts {
		if e.host != "" {
			names = append(names, e.host)
		} else {
			addrs = append(addrs, e.addr)
		}
	}
	return names, addrs
}

// parseHosts parses the targets that a CNAME or ALIAS may have. It runs before the fields that name them.
func (p *policyParser) parseHosts(value string) error {
	for word := range strings.SplitSeq(value, ",") {
		e, err := p.parseListed(strings.TrimSpace(word))
		switch {
		case err != nil:
			return err
		case slices.Contains(p.hosts, e):
			return fmt.Errorf("%s is listed twice", e)
		case len(p.hosts) == MaxAddresses:
			return fmt.Errorf("must have at most %d entries", MaxAddresses)
		}
		p.hosts = append(p.hosts, e)
	}

	if names, _ := p.Hosts(); names == nil {
		return errors.New("must have a host name: to steer only addresses, write them as A and AAAA records")
	}
	return nil
}

// parseListed parses an address or a host name.
func (p *policyParser) parseListed(word string) (e endpoint, err error) {
	_, port, _ := strings.Cut(word, ":")
	switch isHost := !looksLikeAddress(word) || strings.Contains(word, "://"); {
	case word == "":
		err = errors.New("an entry is empty: remove the comma")
	case strings.ContainsAny(word, " \t"):
		err = fmt.Errorf("%q has a space: separate the entries with commas", util.Cut(word))
	case isHost:
		e.host, err = ParseHost(word)
	case strings.Contains(word, ".") && port != "" && strings.Trim(port, "0123456789") == "":
		err = fmt.Errorf("%q has a port: write it into check=, as in https://:%s/, or a weight into weight=",
			util.Cut(word), port)
	default:
		e.addr, err = p.parseAddress(word)
	}
	return e, err
}

// namesEndpoint reports whether a word that is no colo was meant as an address or a host.
func (p *policyParser) namesEndpoint(word string) bool {
	return looksLikeAddress(word) || strings.Contains(word, ".") && (p.hosts != nil || strings.HasSuffix(word, "."))
}

// parseEndpoint parses an address, or an entry of hosts=.
func (p *policyParser) parseEndpoint(word string) (endpoint, error) {
	if p.hosts == nil {
		if !looksLikeAddress(word) && p.namesEndpoint(word) {
			return endpoint{}, fmt.Errorf("%q is a host name: list it in hosts=, too", util.Cut(word))
		}
		addr, err := p.parseAddress(word)
		return endpoint{addr: addr}, err
	}

	e, err := p.parseListed(word)
	if err == nil && !slices.Contains(p.hosts, e) {
		err = fmt.Errorf("%s is not in hosts=%s", e, util.Hint(e.String(), util.Map(p.hosts, endpoint.String)))
	}
	return e, err
}

// completeHosts gives a failover without order= the order of hosts=, and checks that the other fields fit.
func (p *policyParser) completeHosts() error {
	if p.hosts == nil {
		return nil
	}
	if _, addrs := p.Hosts(); p.Count > 0 && addrs == nil {
		return errors.New("count= needs addresses in hosts=: an answer has only one host")
	}

	if p.Kind == PolicyFailover && !p.seen["order"] {
		p.seen["order"], p.orderOption = true, util.Map(p.hosts, p.indexOf)
	}
	return nil
}
