package admin

import (
	"fmt"
	"net/http"
	"time"

	"leeward/zones"
	"leeward/zones/lint"
)

// ZoneKeeper provides the versions of zones, and their dynamic records.
type ZoneKeeper interface {
	ZoneDiff(zones.Name) (ZoneDiff, error)
	ZoneVersions(zones.Name) ([]ZoneVersion, error)
	Rollback(zones.Name, RollbackRequest) (ZoneResult, error)
	RecordKeeper
}

// ZoneDiff is the difference between the zone in service and its file, as lines of a zone file. It has the SOA only if that differs.
type ZoneDiff struct {
	Origin     string   `json:"origin"`
	Serial     uint32   `json:"serial"`      // in service
	FileSerial uint32   `json:"file_serial"` // that the file would be served with; the serial in service if nothing changes
	Removed    []string `json:"removed"`     // records that would go
	Added      []string `json:"added"`       // records that would be added
	Dynamic    []string `json:"dynamic"`     // dynamic records that are served beside the file
	Hidden     []string `json:"hidden"`      // dynamic records that are not served, because the file has other records there, or they are errors
}

// Same reports whether the zone and its file are equal.
func (d ZoneDiff) Same() bool { return len(d.Removed)+len(d.Added) == 0 }

// ZoneVersion is the version of a zone in service, or an earlier one that can be served again.
type ZoneVersion struct {
	Serial    uint32     `json:"serial"`     // of the version
	At        *time.Time `json:"at"`         // start of service; null: not known
	Removed   int        `json:"removed"`    // number of records removed
	Added     int        `json:"added"`      // number of records added
	InService bool       `json:"in_service"` // it is served now
	Waiting   string     `json:"waiting"`    // if it is newer than the one in service, why; "": it is not
}

// RollbackRequest is the body of POST /v1/zones/NAME/rollback.
type RollbackRequest struct {
	Serial uint32 `json:"serial"` // of the version to serve; 0: the previous one
	Undo   bool   `json:"undo"`   // serve the file again
}

// zoneRoutes returns the requests about one zone.
func zoneRoutes(node ZoneKeeper) []Route {
	return []Route{
		{Method: "GET", Pattern: "/v1/zones/{zone}/diff", Role: RoleRead, Summary: "Difference between a zone and its file", Long: true, Reply: ZoneDiff{},
			Handle: ofZone(func(name zones.Name, _ *http.Request) (any, error) { return node.ZoneDiff(name) })},
		{Method: "GET", Pattern: "/v1/zones/{zone}/versions", Role: RoleRead, Summary: "Versions of a zone that can be served again, oldest first", Reply: []ZoneVersion{},
			Handle: ofZone(func(name zones.Name, _ *http.Request) (any, error) { return node.ZoneVersions(name) })},
		{Method: "POST", Pattern: "/v1/zones/{zone}/rollback", Role: RoleAdmin, Summary: "Serve an earlier version of a zone, or the file again", Long: true, Body: RollbackRequest{}, Reply: ZoneResult{},
			Handle: ofZone(func(name zones.Name, r *http.Request) (any, error) {
				var request RollbackRequest
				if err := Read(r, &request); err != nil {
					return nil, err
				}
				return node.Rollback(name, request)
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
func (c *Client) ZoneDiff(zone string) (d ZoneDiff, err error) {
	return d, c.Do("GET", zonePath(zone, "diff"), nil, &d)
}

// ZoneVersions returns the versions of a zone, oldest first.
func (c *Client) ZoneVersions(zone string) (v []ZoneVersion, err error) {
	return v, c.Do("GET", zonePath(zone, "versions"), nil, &v)
}

// Rollback puts an earlier version of a zone into service, or returns to the version in the file.
func (c *Client) Rollback(zone string, r RollbackRequest) (result ZoneResult, err error) {
	return result, c.Do("POST", zonePath(zone, "rollback"), r, &result)
}

// CheckResult is the result of leeward check --json.
type CheckResult struct {
	Zones  []CheckedZone `json:"zones"`            // all zones that were read
	Config string        `json:"config,omitempty"` // error in the configuration

	PassedOver []string `json:"passed_over,omitempty"` // files in zones.directory that are no zones, for their names
}

// CheckedZone is the result of checking one zone. Its error is the first finding.
type CheckedZone struct {
	ZoneResult
	Findings []lint.Finding `json:"findings"` // errors and warnings
}

// OK reports whether no zone has errors or, if strict, warnings.
func (r CheckResult) OK(strict bool) bool {
	for _, z := range r.Zones {
		if z.Bad() || strict && len(z.Warnings) > 0 {
			return false
		}
	}
	return true
}
