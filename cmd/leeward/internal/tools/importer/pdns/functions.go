package pdns

import (
	"fmt"
	"net/netip"
	"strconv"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// functions returns the supported functions.
//
//	in the Lua script                in Leeward
//	constant, {constants}, all       the addresses as they are written
//	pickrandom                       policy=weighted, with equal weights
//	pickhashed                       policy=spread
//	pickrandomsample                 policy=spread; count=
//	pickwrandom                      policy=weighted
//	pickwhashed, pickchashed         policy=weighted; count=1, with which a client keeps its address
//	pickclosest                      policy=nearest; count=1
//	ifportup, ifurlup                policy=failover for several sets of addresses; for one set, the selector decides
func functions() map[string]func(carrier, *expr) (*importer.Want, error) {
	return map[string]func(carrier, *expr) (*importer.Want, error){
		"all":              pick(steering.PolicyNone),
		"pickrandom":       pick(steering.PolicyWeighted),
		"pickhashed":       pick(steering.PolicySpread),
		"pickclosest":      pick(steering.PolicyNearest),
		"pickrandomsample": carrier.sample,
		"pickwrandom":      carrier.convertWeighted,
		"pickwhashed":      carrier.convertWeighted,
		"pickchashed":      carrier.convertWeighted,
		"ifportup":         carrier.ifPortUp,
		"ifurlup":          carrier.ifURLUp,
	}
}

// value converts an expression.
func (c carrier) value(e *expr) (*importer.Want, error) {
	switch {
	case e.call:
		f, known := functions()[e.text]
		if !known {
			return nil, fmt.Errorf("function %s is not supported", e.text)
		}
		return f(c, e)
	case e.kind == name:
		return nil, fmt.Errorf("unknown variable %s", e.text)
	}
	return c.addressList(steering.PolicyNone, e)
}

// addressList converts a list of addresses. With PolicyNone, each answer has all of them. Other policies choose among them.
func (c carrier) addressList(kind steering.PolicyKind, e *expr) (*importer.Want, error) {
	if c.names {
		return c.hostList(kind, e)
	}
	addrs, err := c.addrs(e)
	return among(kind, addrs), err
}

// hostList converts a list of names, of which a policy chooses one.
func (c carrier) hostList(kind steering.PolicyKind, e *expr) (*importer.Want, error) {
	w := &importer.Want{Kind: kind}
	for _, s := range strs(e) {
		host, ok := importer.Name(dns.Fqdn(s)) // names in scripts are absolute
		if !ok || s == "" {
			return nil, fmt.Errorf("%q is not a name", s)
		}
		w.Groups = append(w.Groups, importer.Group{Host: host, Weight: 1})
	}

	if len(w.Groups) == 0 || len(w.Groups) > 1 && kind == steering.PolicyNone || kind == steering.PolicyNearest {
		return nil, fmt.Errorf("unsupported list of names")
	}
	return w, nil
}

// among returns a policy for one list of addresses.
func among(kind steering.PolicyKind, addrs []netip.Addr) *importer.Want {
	w := &importer.Want{Kind: kind}
	switch kind {
	case steering.PolicyNone, steering.PolicyAll:
		w.Groups = []importer.Group{{Addrs: addrs}}
		return w
	case steering.PolicyNearest: // addresses may have the same location
		w.Count = 1
	}

	for _, a := range addrs {
		w.Groups = append(w.Groups, importer.Group{Addrs: []netip.Addr{a}, Weight: 1})
	}
	return w
}

// addrs returns the addresses of an expression: a single address, or a table of them.
func (c carrier) addrs(e *expr) (all []netip.Addr, err error) {
	list := strs(e)
	if len(list) == 0 {
		return nil, fmt.Errorf("unsupported list of addresses")
	}
	for _, s := range list {
		a, err := netip.ParseAddr(s)
		if err != nil || c.names || a.Is4() != c.is4 || a.Zone() != "" {
			return nil, fmt.Errorf("%q is not an address of this type", s)
		}
		all = append(all, a)
	}
	return all, nil
}

// argCount checks the number of arguments of a call.
func argCount(e *expr, least, most int) error {
	if n := len(e.args); n < least || n > most {
		return fmt.Errorf("%s with %d arguments is not supported", e.text, n)
	}
	return nil
}

func pick(kind steering.PolicyKind) func(carrier, *expr) (*importer.Want, error) {
	return func(c carrier, e *expr) (*importer.Want, error) {
		if err := argCount(e, 1, 1); err != nil {
			return nil, err
		}
		return c.addressList(kind, e.args[0])
	}
}

func (c carrier) sample(e *expr) (*importer.Want, error) {
	if err := argCount(e, 2, 2); err != nil {
		return nil, err
	}
	n, err := strconv.Atoi(e.args[0].text)
	if err != nil || n < 1 {
		return nil, fmt.Errorf("%q is not a number of addresses", e.args[0].text)
	}
	w, err := c.addressList(steering.PolicySpread, e.args[1])
	if err != nil {
		return nil, err
	}
	if n >= len(w.Groups) || n > 1 && c.names {
		return c.addressList(steering.PolicyNone, e.args[1])
	}
	w.Count = n
	return w, nil
}

// convertWeighted converts { {WEIGHT, ADDRESS}, ... }.
func (c carrier) convertWeighted(e *expr) (*importer.Want, error) {
	if err := argCount(e, 1, 1); err != nil {
		return nil, err
	}
	w := &importer.Want{Kind: steering.PolicyWeighted}
	if e.text != "pickwrandom" {
		w.Count = 1
	}
	for _, f := range e.args[0].fields {
		pair := f.value.fields
		if len(pair) != 2 || pair[0].value.kind == sign {
			return nil, fmt.Errorf("expected {WEIGHT, ADDRESS} in %s", e.text)
		}
		weight, err := strconv.ParseUint(pair[0].value.text, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("%q is not a weight", pair[0].value.text)
		}
		one, err := c.addressList(steering.PolicyNone, pair[1].value)
		if err != nil {
			return nil, err
		}
		one.Groups[0].Weight = int(weight)
		w.Groups = append(w.Groups, one.Groups[0])
	}
	if len(w.Groups) == 0 {
		return nil, fmt.Errorf("%s without addresses", e.text)
	}
	if c.names && w.Count > 0 && len(w.Groups) > 1 {
		c.note(e.text+" of names", "a client always gets the same name",
			"the shares are the same, but a client may get another name with each query")
	}
	return w, nil
}
