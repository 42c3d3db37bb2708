// Package pdnsapi does the work behind the zones and records part of PowerDNS' HTTP API. It reads from the zones in
// service, and turns each change into one request to the log of dynamic records.
//
//	pdns.go       finds the zones that a client may see
//	format.go     names and records in PowerDNS' notation
//	read.go       list, read, export, search
//	rrsets.go     RRsets of a request become the changes of an update
//	notes.go      comments, disabled records, and texts as they were sent
//	write.go      create, change, delete, restore
//	keys.go       DNSSEC keys
//	console.go    pages of RRsets, and the check before saving
//	history.go    the changes of a zone, and undoing one
//	sources.go    the zone as one source sees it, and removing a source
//	describe.go   the requests in a form from which clients generate their code
//
// Package admin has the routes.
package pdnsapi

import (
	"fmt"
	"net/http"

	"github.com/miekg/dns"

	"leeward/cmd/leeward/internal/serving/served"
	"leeward/zones"
	"leeward/zones/update"
)

// Node has the parts of a node that the API uses.
type Node struct {
	Chain  *served.Chain
	Update func(update.Request) update.Result // Chain.Update, also during an upgrade

	Customer update.Token // hash and date of the client's token; empty for operators and panels
	Source   string       // of the client's token; "": none
}

// Error is an error with the status of its response. All other errors of this package mean that the request is invalid.
type Error struct {
	Status int
	Reason string
}

func (e *Error) Error() string { return e.Reason }

func errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Sprintf(format, args...)}
}

// Unsupported returns the error for a feature of PowerDNS that Leeward lacks.
func Unsupported(what string) error { return fmt.Errorf("this server does not support %s", what) }

// errorOf returns the error for the result of an update, or nil.
func errorOf(r update.Result) error {
	status := http.StatusUnprocessableEntity
	switch r.RCode {
	case dns.RcodeSuccess:
		return nil
	case dns.RcodeNotAuth:
		status = http.StatusNotFound
	case dns.RcodeYXDomain:
		status = http.StatusConflict
	case dns.RcodeServerFailure:
		status = http.StatusServiceUnavailable
	}
	return &Error{status, r.Why}
}

// View has the zones of one moment, as far as one client may see them.
type View struct {
	node  Node
	scope update.Scope
	zones *served.Zones
}

// View returns the zones in a scope. It fails while the node does not know which zones and records exist, because a
// client would take an incomplete list for the truth.
func (n Node) View(scope []zones.Name) (*View, error) {
	if why := n.Chain.Records.Lacking(); why != "" {
		return nil, errorf(http.StatusServiceUnavailable, "ask another node instead of this one: %s", why)
	}

	v := &View{node: n, scope: scope, zones: n.Chain.Current()}
	if v.zones.Chosen == nil {
		return nil, errorf(http.StatusServiceUnavailable, "the node is starting")
	}
	return v, nil
}

// Zone is a zone of a View.
type Zone struct {
	view    *View
	origin  zones.Name
	source  string       // whose dynamic records these are; "": the operator's
	records *zones.Zone  // with dynamic records, before signing
	head    *update.Head // nil: the zone comes from a file or another server
}

// find returns a zone, or nil if the client may not see it.
func (v *View) find(origin zones.Name) *Zone {
	z := v.zones.WithRecords.Zone(origin)
	if z == nil || z.Hidden() || !v.scope.Has(origin) {
		return nil
	}
	return (&Zone{view: v, origin: origin, head: v.zones.Head(origin)}).as(v.node.Source)
}

// all returns the zones that the client may see, in a fixed order.
func (v *View) all() (list []*Zone) {
	for _, z := range v.zones.WithRecords.All() {
		if found := v.find(z.Origin()); found != nil {
			list = append(list, found)
		}
	}
	return list
}

// Open returns the zone with an ID. The zones of others get the same error as missing ones.
func (v *View) Open(id string) (*Zone, error) {
	origin, err := ParseID(id)
	if err != nil {
		return nil, err
	}

	z := v.find(origin)
	if z == nil {
		return nil, errorf(http.StatusNotFound, "there is no zone %s", origin)
	}
	if why := z.records.Unready(); why != "" {
		return nil, errorf(http.StatusServiceUnavailable, "zone %s is not ready: %s", origin, why)
	}
	return z, nil
}

// OpenToChange is like Open, but asks the leader before it reports a missing zone: behind a load balancer, another node
// may just have created it. An update without changes returns when this node has caught up.
func (v *View) OpenToChange(id string) (*Zone, error) {
	origin, err := ParseID(id)
	if err != nil || v.find(origin) != nil || !v.scope.Has(origin) {
		return v.Open(id)
	}

	result := v.node.Update(update.Request{Zone: origin, Key: zones.Root})
	if result.RCode == dns.RcodeServerFailure {
		return nil, errorOf(result)
	}
	return v.after(origin)
}

// signed returns the zone as it is served.
func (z *Zone) signed() *zones.Zone {
	if s := z.view.zones.Signed.Zone(z.origin); s != nil {
		return s
	}
	return z.records
}

// file returns the zone as its file or primary has it, or nil if the API has made it. A source sees no file.
func (z *Zone) file() *zones.Zone {
	if z.source != "" {
		return nil
	}
	return z.view.zones.File(z.origin)
}

// path returns the path of the zone's file, or "" if this node has none, or the client is a customer.
func (z *Zone) path() string {
	if z.view.scope != nil || z.view.zones.LeftBehind(z.origin) {
		return ""
	}
	return z.view.node.Chain.Store.File(z.origin)
}

// after returns the zone as it is after an update.
func (v *View) after(origin zones.Name) (*Zone, error) {
	now, err := v.node.View(v.scope)
	if err != nil {
		return nil, err
	}
	return now.Open(idOf(origin))
}
