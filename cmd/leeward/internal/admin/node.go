// Package admin has the admin API of a node, and the client that the commands use. The API uses HTTP on a Unix socket and a TCP
// address.
//
// The package defines requests and access control. Package api has the JSON types, and the Parts do the work.
package admin

import (
	"net/http"
	"slices"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/admin/pdnsapi"
	"leeward/cmd/leeward/internal/incidents"
	"leeward/cmd/leeward/internal/observe/uptime"
	"leeward/cmd/leeward/internal/serving/acme"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/state/backup"
)

// Parts do the work behind the API. Each group of routes gets only the part that it calls.
type Parts struct {
	Control       *control.Control
	Zones         *control.Zones
	Editor        pdnsapi.Node
	Signing       *dnssec.Monitor
	Challenges    *acme.Challenges
	Incidents     *incidents.Recorder
	Notifications *incidents.Notifications
	Uptime        *uptime.Recorder
	Backups       backup.Node
	Upgrader      Upgrader
	Level         LogLevelSetter
	Feed          *Feed
	Metrics       http.Handler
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
func routes(p Parts, guard *Guard) []Route {
	return slices.Concat(
		processRoutes(p.Control, p.Metrics),
		answerRoutes(p.Control),
		changeRoutes(p.Control, p.Notifications),
		upgradeRoutes(p.Upgrader),
		zoneRoutes(p.Zones),
		recordRoutes(p.Zones),
		dnssecRoutes(p.Signing),
		challengeRoutes(p.Challenges),
		auditRoutes(guard.audit),
		uptimeRoutes(p.Uptime),
		tokenRoutes(p.Editor, guard),
		sessionRoutes(guard),
		dynDNSRoutes(p.Editor),
		beaconRoutes(p.Control),
		flowRoutes(p.Control),
		listRoutes(p.Control),
		feedRoutes(p.Feed, p.Control),
		levelRoutes(p.Level),
		incidentRoutes(p.Incidents),
		backupRoutes(p.Backups),
		editRoutes(p.Editor),
		powerDNSRoutes(p.Editor),
		pageRoutes(),
	)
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
