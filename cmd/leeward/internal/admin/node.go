// Package admin has the admin API of a node, and the client that the commands use. The API uses HTTP on a Unix socket and a TCP
// address.
//
// The package defines requests, JSON types and access control. The interface Node does the work.
package admin

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"leeward/dnsserver"
	"leeward/steering"
	"leeward/zones"
)

// Node does the work behind the API.
type Node interface {
	Readiness() Readiness
	Status() Status
	Explain(name zones.Name, qtype uint16, asker dnsserver.Asker) (*dnsserver.Explanation, error)
	WhatIf(what dnsserver.Supposition, client netip.Prefix) (*dnsserver.Forecast, error)
	Names(match string, most int) dnsserver.NameList
	// Stranded returns the names that have an address in the place, but no healthy colo.
	Stranded(place steering.Place) dnsserver.NameList
	Reload(ReloadRequest) (ReloadResult, error)
	Upgrade(UpgradeRequest) (UpgradeResult, error)
	Drain(context.Context, DrainRequest) (Override, error)
	Undrain(ctx context.Context, place steering.Place, by string) error
	Keys() (Keys, error)
	ReloadKeys() (Keys, error)
	ZoneKeeper
	SignedZoneSource
	Challenger
	LogLevelSetter
	FlowSource
	FeedSource
	IncidentSource
	BackupSource
}

// Refusal is the error of a valid request that the node refuses.
type Refusal struct{ Reason string }

func (r *Refusal) Error() string { return r.Reason }

// ErrStarting means that the node refuses changes, because it does not answer queries yet.
var ErrStarting = &Refusal{Reason: "the node is still starting: try again in a moment"}

// Route is a request of the API. Access control, the mux and /v1/openapi.yaml are made from the table of routes.
type Route struct {
	Method  string
	Pattern string // as for http.ServeMux
	Role    Role   // required
	Summary string // without a full stop
	Query   []Param
	Body    any  // zero value of the type of the body; nil: none
	Reply   any  // zero value of the type of the reply, or a Media if the reply is not JSON
	Long    bool // may take as long as loading zones
	Handle  Handle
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
		flowRoutes(node), listRoutes(node), feedRoutes(node), levelRoutes(node), incidentRoutes(node), backupRoutes(node), pageRoutes())
}

// replyWith returns a Handle that replies with the value or error of a function.
func replyWith(do func(r *http.Request, who Caller) (any, error)) Handle {
	return func(w http.ResponseWriter, r *http.Request, who Caller) {
		value, err := do(r, who)
		Reply(w, value, err)
	}
}
