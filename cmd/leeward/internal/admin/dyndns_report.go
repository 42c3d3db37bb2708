package admin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"leeward/internal/util"
)

// paramKind is what a parameter of a router's request means.
type paramKind int

const (
	unknownParam paramKind = iota // may mean anything, such as an address
	ignoredParam                  // says nothing about names or addresses
	hostParam
	addressParam
	ipv6Param
)

// kindOfParam knows the names that dyndns2 and the common providers use.
func kindOfParam(name string) paramKind {
	switch strings.ToLower(name) {
	case "hostname", "hostnames", "host", "domain", "domains":
		return hostParam
	case "myip", "myipv4", "myip4", "ip", "ipv4", "ip4", "ipaddr":
		return addressParam
	case "myipv6", "myip6", "ipv6", "ip6", "ip6addr":
		return ipv6Param
	case "system", "wildcard", "mx", "backmx", "offline", "ttl",
		"user", "username", "login", "pass", "password", "token", "key":
		return ignoredParam
	}
	return unknownParam
}

// routerReport has the parameters of a router's request.
type routerReport struct {
	hosts     []string
	emptyHost bool         // a name is empty
	strays    []netip.Addr // addresses in unknown parameters that may be the router's
	addresses []string     // as written
	emptyIPv6 bool         // a parameter for IPv6 is empty
	unknown   string       // an unknown parameter; "": none
}

// readRouterReport reads the query and the body of a request, which may be a form.
func readRouterReport(r *http.Request) (report routerReport, err error) {
	form, _ := io.ReadAll(r.Body) // it is in memory
	r.Body = http.NoBody          // it may have a password, so the audit log must not get it

	values, err := url.ParseQuery(r.URL.RawQuery + "&" + strings.TrimSpace(string(form)))
	if err != nil { // the unreadable part may have the address
		return report, errors.New("invalid query: it has a semicolon, or a % that is no escape")
	}

	for _, name := range slices.Sorted(maps.Keys(values)) {
		list := strings.Join(values[name], ",")
		switch kind := kindOfParam(name); {
		case kind == hostParam && name != "hostname" && values.Get("hostname") != "":
		case kind == addressParam && !strings.HasPrefix(name, "myip") && values.Get("myip") != "": // may be the LAN's
		case strings.EqualFold(name, "offline") && strings.EqualFold(list, "yes"):
			report.unknown = "offline=YES"
		case kind == hostParam:
			names := strings.FieldsFunc(list, isSeparator)
			report.hosts, report.emptyHost = append(report.hosts, names...), report.emptyHost || len(names) == 0
		case kind == addressParam, kind == ipv6Param:
			texts := strings.FieldsFunc(list, isSeparator)
			report.addresses = append(report.addresses, texts...)
			report.emptyIPv6 = report.emptyIPv6 || kind == ipv6Param && len(texts) == 0
		case kind == unknownParam && list == "": // the name may be a password
			report.unknown = cmp.Or(report.unknown, "without a value")
		case kind == unknownParam:
			report.unknown = fmt.Sprintf("%.20q", name)
			report.strays = append(report.strays, straysIn(name, list)...)
		}
	}
	return report, nil
}

func isSeparator(c rune) bool { return c == ',' || c == ' ' }

// straysIn returns the public addresses in an unknown parameter that may be the router's. Brackets, lengths and other
// text around them do not matter.
//
//	the address                                                      may be the router's
//	is IPv6, and its last 64 bits are zero                           no: it is a prefix
//	is any other IPv6                                                yes
//	is IPv4, and the name of the parameter has ip, addr, wan or 4    yes
//	is any other IPv4                                                no: version numbers look the same
func straysIn(name, value string) (addrs []netip.Addr) {
	inName := func(word string) bool { return strings.Contains(strings.ToLower(name), word) }
	meansIPv4 := slices.ContainsFunc([]string{"ip", "addr", "wan", "4"}, inName)
	isAround := func(c rune) bool { return !strings.ContainsRune("0123456789abcdefABCDEF.:", c) }

	for text := range strings.FieldsFuncSeq(value, isAround) {
		addr, _ := netip.ParseAddr(text)
		switch addr = addr.Unmap(); {
		case !addr.IsGlobalUnicast(), addr.IsPrivate():
		case addr.Is4() && meansIPv4, addr.Is6() && netip.PrefixFrom(addr, 64).Masked().Addr() != addr:
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// missed returns an address in an unknown parameter whose family is not among some addresses. It may be the router's.
func (report routerReport) missed(addrs []netip.Addr) (stray netip.Addr, found bool) {
	for _, stray := range report.strays {
		if !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return a.Is4() == stray.Is4() }) {
			return stray, true
		}
	}
	return netip.Addr{}, false
}

// names returns the names to set. Without any in the request, it is the token's only name, or else the user name.
func (report routerReport) names(who Caller, user string) []string {
	switch {
	case len(report.hosts) > 0:
		return report.hosts
	case report.unknown != "": // it may have the name
		return []string{""} // invalid
	case len(who.Names) == 1 && len(who.Zones) == 0:
		return []string{who.Names[0].Bare()}
	case report.emptyHost: // a script may have lost the name, and the token permits others
		return []string{""}
	}
	return []string{user}
}

// addrs returns at most one address of each family, IPv4 first. The zero address removes the records of its family.
//
//	the request has                          result
//	a usable address                         it is set
//	the address ::                           IPv6 is removed, unless it is set
//	0.0.0.0, or a link-local address         its family is removed, but an error if no address is set
//	an empty parameter for IPv6              IPv6 is removed, if the request has another address
//	a mistyped address                       an error
//	a prefix, or text such as a placeholder  ignored, but an error if no address is set
//	no address, and an unknown parameter     an error
//	no address                               the address of the client is set
func (report routerReport) addrs(client string) ([]netip.Addr, error) {
	texts := report.addresses
	switch {
	case len(texts) > 0:
	case report.unknown != "":
		return nil, fmt.Errorf("no myip, but the unknown parameter %s, which may have the address", report.unknown)
	case loopbackHost(client):
		return nil, errors.New("no myip, and the request comes from loopback: let the proxy send X-Forwarded-For")
	default:
		texts = []string{client}
	}

	var set []netip.Addr
	lacks4, lacks6, invalid := false, report.emptyIPv6 && len(report.addresses) > 0, false
	for _, text := range texts {
		addr, _ := netip.ParseAddr(text)
		prefix, err := netip.ParsePrefix(text)
		isNetwork := err == nil && prefix == prefix.Masked() && !prefix.IsSingleIP()
		switch addr = addr.Unmap(); {
		case addr.IsUnspecified(), addr.IsLinkLocalUnicast():
			lacks4, lacks6 = lacks4 || addr.Is4(), lacks6 || addr.Is6()
			invalid = invalid || !addr.IsUnspecified()
		case addr.Zone() == "" && (addr.IsGlobalUnicast() || addr.IsLoopback()):
			set = util.AppendNew(set, addr)
		case strings.ContainsAny(text, ".:") && !isNetwork:
			return nil, fmt.Errorf("invalid address %.100q", text)
		default:
			invalid = true
		}
	}

	switch {
	case len(set) == 0 && (invalid || lacks4): // a line that is down keeps its name
		return nil, fmt.Errorf("no usable address in %.200q", strings.Join(texts, ","))
	case len(set) > 2, len(set) == 2 && set[0].Is4() == set[1].Is4():
		return nil, fmt.Errorf("more than one address of a family in %.200q", strings.Join(texts, ","))
	}

	if lacks4 && !slices.ContainsFunc(set, netip.Addr.Is4) {
		set = append(set, netip.IPv4Unspecified())
	}
	if lacks6 && !slices.ContainsFunc(set, netip.Addr.Is6) {
		set = append(set, netip.IPv6Unspecified())
	}
	slices.SortFunc(set, netip.Addr.Compare)
	return set, nil
}
