package pdns

import (
	"fmt"
	"net/netip"
	"net/url"
	"strconv"

	"leeward/cmd/leeward/internal/tools/importer"
	"leeward/steering"
)

// ifPortUp reads ifportup(PORT, ADDRESSES, OPTIONS).
func (c carrier) ifPortUp(e *expr) (*importer.Want, error) {
	if err := argCount(e, 2, 3); err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(e.args[0].text, 10, 16)
	if err != nil || port == 0 {
		return nil, fmt.Errorf("%q is not a port", e.args[0].text)
	}
	check := &importer.Check{Name: fmt.Sprintf("ifportup %d", port), At: c.at}
	check.Type, check.Port = steering.CheckTCP, uint16(port)
	return c.convertChecked(e, check)
}

// ifURLUp reads ifurlup(URL, ADDRESSES, OPTIONS).
func (c carrier) ifURLUp(e *expr) (*importer.Want, error) {
	if err := argCount(e, 2, 3); err != nil {
		return nil, err
	}
	u, err := url.Parse(e.args[0].text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil, fmt.Errorf("%q is not an URL of http or https", e.args[0].text)
	}
	check := &importer.Check{Name: "ifurlup " + u.String(), At: c.at}
	check.Type, check.Host, check.Path = steering.CheckType(u.Scheme), u.Hostname(), u.RequestURI()
	check.Port = map[string]uint16{"http": 80, "https": 443}[u.Scheme]
	if u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("%q is not a port", u.Port())
		}
		if check.Port != uint16(port) { // as in the Host field that PowerDNS sends
			check.Host = u.Host
		}
		check.Port = uint16(port)
	}

	if u.User != nil {
		check.Name = "ifurlup " + u.Redacted()
		c.note("user in the URL", "the probe logs in",
			"add an Authorization header to the check, with the secret in a file")
	}
	if _, err := netip.ParseAddr(u.Hostname()); err == nil {
		c.note("address in the URL", "it may probe "+u.Hostname()+" instead of the addresses of the record",
			"Leeward probes the addresses of the record: make sure that they answer "+check.Name)
	}
	check.Status = importer.WebStatus()
	c.site.Task("redirects", "ifurlup follows them, and then expects 200. Leeward follows none, and without httpcode "+
		"accepts 200 to 399: if a probed page redirects, probe its target instead")
	return c.convertChecked(e, check)
}

// convertChecked converts a list of sets of addresses, as in ifportup and ifurlup. Answers have addresses from the first set in which
// any address is up. The selector chooses among them.
func (c carrier) convertChecked(e *expr, check *importer.Check) (*importer.Want, error) {
	options := &expr{kind: sign}
	if len(e.args) == 3 {
		options = e.args[2]
	}
	check.Timeout = defaultTimeout
	choice, err := c.options(options, check)
	if err != nil {
		return nil, err
	}

	selector := choice.up
	sets := [][]netip.Addr{}
	if list := e.args[1]; len(list.fields) > 0 && list.fields[0].value.kind == sign {
		for _, f := range list.fields {
			set, err := c.addrs(f.value)
			if err != nil {
				return nil, err
			}
			sets = append(sets, set)
		}
	} else {
		set, err := c.addrs(list)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	w := among(kindOf(selector), sets[0])
	if w.Check, w.Closed = check, choice.backup == "empty"; len(sets) == 1 {
		return w, nil
	}

	w.Kind, w.Groups, w.Count = steering.PolicyFailover, nil, 0
	for _, set := range sets {
		w.Groups = append(w.Groups, importer.Group{Addrs: set})
		if len(set) > 1 && selector != "all" {
			w.Count = 1
		}
	}
	if selector == "pickclosest" && w.Count > 0 {
		c.note("selector='pickclosest' in a set", "an answer has the closest address of the set",
			"an answer has any healthy address of the set")
	}
	return w, nil
}

// kindOf returns the policy for a selector.
func kindOf(selector string) steering.PolicyKind {
	switch selector {
	case "all":
		return steering.PolicyAll
	case "pickclosest":
		return steering.PolicyNearest
	case "hashed":
		return steering.PolicySpread
	}
	return steering.PolicyWeighted
}
