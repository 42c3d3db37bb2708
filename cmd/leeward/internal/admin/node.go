// Package admin has the admin API of a node, and the client that the commands use. The API uses HTTP on a Unix socket and a TCP
// address.
//
// The package defines requests and access control. Package api has the JSON types, and the interface Node does the work.
package admin

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"leeward/cmd/leeward/internal/api"
	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Node does the work behind the API.
type Node interface {
	Readiness() api.Readiness
	Reporter
	BriefStatus() api.Status
	Customer(sees func(origin zones.Name) bool) Reporter
	WhatIf(what dnsserver.Supposition, client netip.Prefix) (*dnsserver.Forecast, error)
	WeakPoints(context.Context) (api.WeakPoints, error)
	// Stranded returns the names that have an address in the place, but no healthy colo.
	Stranded(place steering.Place) dnsserver.NameList
	Reload(api.ReloadRequest) (api.ReloadResult, error)
	Upgrade(api.UpgradeRequest) (api.UpgradeResult, error)
	Drain(context.Context, api.DrainRequest) (api.Override, error)
	Undrain(ctx context.Context, place steering.Place, by, over string) error
	Beacon() (api.Beacon, error)
	Keys() (api.Keys, error)
	ReloadKeys() (api.Keys, error)
	ZoneKeeper
	ZoneEditor
	SignedZoneSource
	Challenger
	LogLevelSetter
	FlowSource
	FeedSource
	IncidentSource
	NotifyTest(context.Context) api.NotifyTest
	UptimeSource
	BackupSource
}

// Route is a request of the API. Access control, the mux and /v1/openapi.yaml are made from the table of routes.
type Route struct {
	Method  string
	Pattern string // as for http.ServeMux
	Role    Role   // required
	Scoped  bool   // the handler shows only what Caller.Sees, so role edit may read it; implied by Role edit
	Summary string // without a full stop
	Query   []Param
	Body    any  // zero value of the type of the body; nil: none
	Reply   any  // zero value of the type of the reply, or a Media if the reply is not JSON
	Long    bool // may take as long as loading zones
	Handle  Handle

	Trial   bool  // it has a body, but changes nothing, so it is not logged
	MaxBody int64 // in bytes; 0: maxBody, or maxRecordsBody under /api
}

// Handle answers a request. The caller has the required role.
type Handle func(w http.ResponseWriter, r *http.Request, who Caller)

// Param is a query parameter.
type Param struct {
	Name     string
	Words    string // description
	Required bool
	Many     bool // may be repeated
}

// Media is the media type of a reply that is not JSON.
type Media string

// routes returns all requests.
func routes(node Node, metrics http.Handler, guard *Guard) []Route {
	return slices.Concat(processRoutes(node, metrics), answerRoutes(node), changeRoutes(node), upgradeRoutes(node), zoneRoutes(node), recordRoutes(node), dnssecRoutes(node), challengeRoutes(node), auditRoutes(guard.audit),
		uptimeRoutes(node), tokenRoutes(node, guard), sessionRoutes(guard), dynDNSRoutes(node), beaconRoutes(node),
		flowRoutes(node), listRoutes(node), feedRoutes(node), levelRoutes(node), incidentRoutes(node), backupRoutes(node),
		editRoutes(node), powerDNSRoutes(node), pageRoutes())
}

// replyWith returns a Handle that replies with the value or error of a function.
func replyWith(do func(r *http.Request, who Caller) (any, error)) Handle {
	return func(w http.ResponseWriter, r *http.Request, who Caller) {
		value, err := do(r, who)
		Reply(w, value, err)
	}
}

// withBody is like replyWith, for requests with a JSON body.
func withBody[T any](do func(body T, r *http.Request, who Caller) (any, error)) Handle {
	return replyWith(func(r *http.Request, who Caller) (any, error) {
		var body T
		if err := Read(r, &body); err != nil {
			return nil, err
		}
		return do(body, r, who)
	})
}
