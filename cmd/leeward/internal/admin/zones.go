package admin

import (
	"fmt"
	"net/http"
	"net/url"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
	"leeward/zones"
)

// zoneRoutes returns the requests about one zone.
func zoneRoutes(node *control.Zones) []Route {
	versions := func(name zones.Name, _ *http.Request) ([]api.ZoneVersion, error) { return node.ZoneVersions(name) }
	return []Route{
		importRoute(),
		{Method: "GET", Pattern: "/v1/zones/{zone}/diff", Role: RoleRead, Summary: "Difference between a zone and its file", Long: true, Reply: api.ZoneDiff{},
			Handle: ofZone(func(name zones.Name, _ *http.Request) (any, error) { return node.ZoneDiff(name) })},
		{Method: "GET", Pattern: "/v1/zones/{zone}/versions", Role: RoleRead, Summary: "Versions of a zone that can be served again, oldest first", Reply: []api.ZoneVersion{},
			Scoped: true, Handle: ofOwnZone("has no versions on this node", versions, publicVersions)},
		{Method: "POST", Pattern: "/v1/zones/{zone}/rollback", Role: RoleAdmin, Summary: "Serve an earlier version of a zone, or the file again", Long: true, Body: api.RollbackRequest{}, Reply: api.ZoneResult{},
			Handle: ofZone(func(name zones.Name, r *http.Request) (any, error) {
				var request api.RollbackRequest
				if err := Read(r, &request); err != nil {
					return nil, err
				}
				return node.Rollback(name, request)
			})},
		{Method: "POST", Pattern: "/v1/zones/{zone}/convert", Role: RoleAdmin, Long: true,
			Summary: "Move a zone between its file and the API", Body: api.ConvertRequest{}, Reply: api.ConvertedZone{},
			Handle: ofZone(func(name zones.Name, r *http.Request) (any, error) {
				var request api.ConvertRequest
				if err := Read(r, &request); err != nil {
					return nil, err
				}
				if request.To != "file" && (request.To != "api" || request.Written) {
					return nil, fmt.Errorf("invalid to %.20q (use api or file; with written, file)", request.To)
				}
				return node.ConvertZone(r.Context(), name, request)
			})},
	}
}

// ofZone returns a Handle that parses the zone in the path, and calls do with it.
func ofZone(do func(zones.Name, *http.Request) (any, error)) Handle {
	return replyWith(func(r *http.Request, _ Caller) (any, error) {
		name, err := zones.ParseOrigin(r.PathValue("zone"))
		if err != nil {
			return nil, fmt.Errorf("zone %w", err)
		}
		return do(name.Lower(), r)
	})
}

// zonePath returns the path of a request about a zone.
func zonePath(zone, what string) string { return "/v1/zones/" + escapeZone(zone) + "/" + what }

// ZoneDiff returns what the file of a zone would change.
func (c *Client) ZoneDiff(zone string) (d api.ZoneDiff, err error) {
	return d, c.Do("GET", zonePath(zone, "diff"), nil, &d)
}

// ZoneVersions returns the versions of a zone, oldest first.
func (c *Client) ZoneVersions(zone string) (v []api.ZoneVersion, err error) {
	return v, c.Do("GET", zonePath(zone, "versions"), nil, &v)
}

// Rollback puts an earlier version of a zone into service, or returns to the version in the file.
func (c *Client) Rollback(zone string, r api.RollbackRequest) (result api.ZoneResult, err error) {
	return result, c.Do("POST", zonePath(zone, "rollback"), r, &result)
}

// ConvertZone carries out a step of moving a zone between its file and the API.
func (c *Client) ConvertZone(zone string, r api.ConvertRequest) (z api.ConvertedZone, err error) {
	return z, c.Do("POST", zonePath(zone, "convert"), r, &z)
}

// recordRoutes returns the requests about dynamic records. To remove some needs the role admin, as no rule of zones.dynamic applies.
func recordRoutes(node *control.Zones) []Route {
	records := func(name zones.Name, _ *http.Request) (api.ZoneRecords, error) { return node.ZoneRecords(name) }
	return []Route{
		{Method: "GET", Pattern: "/v1/zones/{zone}/records", Role: RoleRead, Summary: "Dynamic records of a zone", Long: true, Reply: api.ZoneRecords{},
			Scoped: true, Handle: ofOwnZone("this node lacks its records", records, publicRecords)},
		{Method: "DELETE", Pattern: "/v1/records/{name}", Role: RoleAdmin, Summary: "Remove the dynamic records of a name, on all nodes", Long: true,
			Query: []Param{{Name: "type", Words: "remove only records of this type; default: all"},
				{Name: "below", Words: "true: also remove the records of all names below"}},
			Reply: api.RemovedRecords{},
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) {
				removal, err := parseRemoval(r.PathValue("name"), r.URL.Query())
				if err != nil {
					return nil, err
				}
				removal.By = who.author()
				return node.RemoveRecords(removal)
			})},
		{
			Method:  "POST",
			Pattern: recoverPath,
			Role:    RoleAdmin,
			Summary: "Take updates without the missing voting nodes",
			Long:    true,
			Body:    api.RecoverRequest{},
			Reply:   api.Recovery{},
			Handle: withBody(func(request api.RecoverRequest, r *http.Request, _ Caller) (any, error) {
				return node.Recover(r.Context(), request)
			}),
		},
	}
}

func parseRemoval(name string, query url.Values) (r api.Removal, err error) {
	if r.Name, err = zones.ParseName(name); err != nil || name == "" {
		return r, fmt.Errorf("invalid domain name %.80q", name)
	}
	r.Name = r.Name.Lower()
	if text := query.Get("type"); text != "" {
		known := false
		if r.Type, known = zones.ParseType(text); !known {
			return r, fmt.Errorf("unknown record type %.20q", text)
		}
	}
	switch text := query.Get("below"); text {
	case "", "false":
	case "true":
		r.Below = true
	default:
		return r, fmt.Errorf("invalid below %.20q (use true or false)", text)
	}
	return r, nil
}

const (
	recordsPath = "/v1/records/"
	recoverPath = "/v1/recover"
)

// Recover lets the node take updates without the missing voting nodes.
func (c *Client) Recover(request api.RecoverRequest) (r api.Recovery, err error) {
	return r, c.Do("POST", recoverPath, request, &r)
}

// ZoneRecords returns the dynamic records of a zone.
func (c *Client) ZoneRecords(zone string) (r api.ZoneRecords, err error) {
	return r, c.Do("GET", zonePath(zone, "records"), nil, &r)
}

// RemoveRecords removes the dynamic records of a name, and of all names below if that is set. An empty type stands for all types.
func (c *Client) RemoveRecords(name, qtype string, below bool) (r api.RemovedRecords, err error) {
	query := url.Values{"type": {qtype}, "below": {fmt.Sprint(below)}}
	return r, c.Do("DELETE", recordsPath+escapeZone(name)+"?"+query.Encode(), nil, &r)
}
