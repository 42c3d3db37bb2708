package admin

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// answerRoutes returns the requests about DNS answers and their reasons.
func answerRoutes(node *control.Control) []Route {
	client := Param{Name: "client", Words: "address of a resolver, or a client subnet; default 127.0.0.1"}
	return []Route{
		{Method: "GET", Pattern: "/v1/status", Role: RoleRead, Scoped: true, Summary: "Everything the node knows: findings, verdicts, members, zones", Reply: api.Status{},
			Query: []Param{{Name: "brief", Words: "true: faster, but only version, members and overrides are valid"}},
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) {
				if r.URL.Query().Get("brief") == "true" && who.Role != RoleEdit {
					return node.BriefStatus(), nil
				}
				return who.reporter(node).Status(), nil
			})},
		{Method: "GET", Pattern: "/v1/explain", Role: RoleRead, Scoped: true, Summary: "Why a client gets its answer, step by step",
			Query:  []Param{{Name: "name", Words: "domain name", Required: true}, {Name: "type", Words: "record type; default A"}, client},
			Reply:  dnsserver.Explanation{},
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) { return explain(r, who.reporter(node)) })},
		{Method: "GET", Pattern: "/v1/whatif", Role: RoleRead, Summary: "How answers would change if colos, uplinks or upstreams were down or drained",
			Query: []Param{{Name: "down", Words: "assumed to be down, such as upstream:northway", Many: true}, {Name: "drained", Words: "assumed to be drained, such as colo:ams", Many: true},
				{Name: "share", Words: "percent of the clients that the drains move, from 1 to 100; default 100"},
				{Name: "client", Words: "also show the answers of this client"}},
			Reply:  dnsserver.Forecast{},
			Handle: replyWith(func(r *http.Request, _ Caller) (any, error) { return whatIf(r, node) })},
		{Method: "GET", Pattern: weakPointsPath, Role: RoleRead, Summary: "The single failures that would hurt",
			Reply:  api.WeakPoints{},
			Long:   true,
			Handle: replyWith(func(r *http.Request, _ Caller) (any, error) { return node.WeakPoints(r.Context()) })},
	}
}

func explain(r *http.Request, node Reporter) (any, error) {
	query := r.URL.Query()
	name, err := zones.ParseName(query.Get("name"))
	if err != nil || query.Get("name") == "" {
		return nil, fmt.Errorf("invalid domain name %q", query.Get("name"))
	}
	kind := cmp.Or(strings.ToUpper(query.Get("type")), "A")
	qtype, ok := zones.ParseType(kind)
	if !ok {
		return nil, fmt.Errorf("unknown record type %q", query.Get("type"))
	}
	asker, err := parseClient(query.Get("client"))
	if err != nil {
		return nil, err
	}
	return node.Explain(name, qtype, asker)
}

func whatIf(r *http.Request, node *control.Control) (any, error) {
	query := r.URL.Query()
	var what dnsserver.Supposition
	for key, to := range map[string]*[]steering.Place{"down": &what.Down, "drained": &what.Drained} {
		for _, text := range query[key] {
			place, err := steering.ParsePlace(text)
			if err != nil {
				return nil, err
			}
			*to = append(*to, place)
		}
	}

	text := cmp.Or(query.Get("share"), "100")
	share, err := strconv.Atoi(strings.TrimSuffix(text, "%"))
	if err != nil || share < 1 || share > steering.Slices {
		return nil, fmt.Errorf("invalid share %.20q: must be from 1 to 100 percent", text)
	}
	what.Share = uint8(share % steering.Slices)

	var client netip.Prefix
	if text := query.Get("client"); text != "" {
		asker, err := parseClient(text)
		if err != nil {
			return nil, err
		}
		if client = asker.Subnet; !client.IsValid() {
			client = netip.PrefixFrom(asker.Resolver, asker.Resolver.BitLen())
		}
	}
	return node.WhatIf(what, client)
}

// parseClient parses the address of a resolver, or a client subnet, which then comes from a resolver on this host. An empty string
// means a resolver on this host that sends no subnet.
func parseClient(s string) (dnsserver.Asker, error) {
	asker := dnsserver.Asker{Resolver: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if s == "" {
		return asker, nil
	}
	if strings.Contains(s, "/") {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return asker, fmt.Errorf("invalid client subnet %q (example: 81.2.69.0/24)", s)
		}
		asker.Subnet = p.Masked()
		return asker, nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return asker, fmt.Errorf("invalid client %q (examples: 81.2.69.142, 81.2.69.0/24)", s)
	}
	asker.Resolver = a.Unmap().WithZone("")
	return asker, nil
}

// FlowSource knows where clients are sent.
type FlowSource interface {
	// Flows returns the flows for a steered RRset. An empty name stands for an RRset with addresses in every uplink.
	Flows(name zones.Name, qtype uint16) (api.Flows, error)
}

// flowRoutes returns the request about the flows of all clients.
func flowRoutes(node FlowSource) []Route {
	return []Route{{Method: "GET", Pattern: "/v1/flows", Role: RoleRead, Summary: "Where clients are sent, now and before the newest open incident",
		Query: []Param{{Name: "name", Words: "steered name; default: an RRset with addresses in every uplink"},
			{Name: "type", Words: "A or AAAA; default A"}},
		Reply:  api.Flows{},
		Handle: replyWith(func(r *http.Request, _ Caller) (any, error) { return flows(r, node) })}}
}

func flows(r *http.Request, node FlowSource) (any, error) {
	query := r.URL.Query()
	text, kind := query.Get("name"), strings.ToUpper(query.Get("type"))
	if text == "" {
		return node.Flows("", 0)
	}
	name, err := zones.ParseName(text)
	if err != nil {
		return nil, fmt.Errorf("invalid domain name %.80q", text)
	}
	kind = cmp.Or(kind, "A")
	if kind != "A" && kind != "AAAA" {
		return nil, fmt.Errorf("invalid type %.20q: only A and AAAA are steered", kind)
	}
	qtype, _ := zones.ParseType(kind)
	return node.Flows(name, qtype)
}

// Status returns the status.
func (c *Client) Status() (s api.Status, err error) { return s, c.Do("GET", "/v1/status", nil, &s) }

// BriefStatus returns at least the version, the members and the overrides. Releases up to 0.4 refuse the parameter.
func (c *Client) BriefStatus() (s api.Status, err error) {
	if err = c.Do("GET", "/v1/status?brief=true", nil, &s); err != nil && !isNoServer(err) {
		return c.Status()
	}
	return s, err
}

// Explain returns why a client gets its answer.
func (c *Client) Explain(name, qtype, client string) (*dnsserver.Explanation, error) {
	query := url.Values{"name": {name}, "type": {qtype}, "client": {client}}
	var e dnsserver.Explanation
	return &e, c.Do("GET", "/v1/explain?"+query.Encode(), nil, &e)
}

// WhatIf returns how answers would change if places were down or drained. The query has the parameters of the
// request.
func (c *Client) WhatIf(query url.Values) (*dnsserver.Forecast, error) {
	var f dnsserver.Forecast
	return &f, c.Do("GET", "/v1/whatif?"+query.Encode(), nil, &f)
}

// WeakPoints returns the single failures that would hurt.
func (c *Client) WeakPoints() (w api.WeakPoints, err error) {
	return w, c.Do("GET", weakPointsPath, nil, &w)
}
