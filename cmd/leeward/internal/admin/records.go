package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"leeward/zones"
)

// RecordKeeper shows and removes dynamic records.
type RecordKeeper interface {
	ZoneRecords(zones.Name) (ZoneRecords, error)
	RemoveRecords(Removal) (RemovedRecords, error)
}

// ZoneRecords has the dynamic records of a zone, as lines of a zone file with full names.
type ZoneRecords struct {
	Origin  string   `json:"origin"`
	Records []string `json:"records"` // in service, beside the zone file
	Hidden  []string `json:"hidden"`  // kept, but not in service, because the zone file has other records there, or they are errors
}

// Removal selects dynamic records to remove.
type Removal struct {
	Name  zones.Name // in lower case
	Type  uint16     // 0: all types
	Below bool       // also those of all names below Name
}

// RemovedRecords is the result of DELETE /v1/records/NAME.
type RemovedRecords struct {
	Origin  string   `json:"origin"`  // zone of the records
	Removed []string `json:"removed"` // as lines of a zone file with full names
}

// Dynamic tells whether dynamic updates are possible, as this node sees it.
type Dynamic struct {
	Batches  uint64  `json:"batches"`  // number of batches of updates in service on this node, since the first update
	Majority bool    `json:"majority"` // a majority of the voting nodes is connected, so updates are possible
	Leader   string  `json:"leader"`   // node that decides about updates; "": not known
	Problem  string  `json:"problem"`  // why this node does not store updates; "": it does
	Voters   []Voter `json:"voters"`   // nodes in cluster.voters; without a cluster, this node

	Members []string `json:"members"` // nodes that have the dynamic records
}

// Voter is a node in cluster.voters.
type Voter struct {
	Name    string     `json:"name"`
	Heard   *time.Time `json:"heard"`   // last answer to this node; null: none since this node started
	Problem string     `json:"problem"` // why it does not help to store updates; "": it does
}

// recordRoutes returns the requests about dynamic records. To remove some needs the role admin, as no rule of zones.dynamic applies.
func recordRoutes(node RecordKeeper) []Route {
	return []Route{
		{Method: "GET", Pattern: "/v1/zones/{zone}/records", Role: RoleRead, Summary: "Dynamic records of a zone", Long: true, Reply: ZoneRecords{},
			Handle: ofZone(func(name zones.Name, _ *http.Request) (any, error) { return node.ZoneRecords(name) })},
		{Method: "DELETE", Pattern: "/v1/records/{name}", Role: RoleAdmin, Summary: "Remove the dynamic records of a name, on all nodes", Long: true,
			Query: []Param{{Name: "type", Words: "remove only records of this type; default: all"},
				{Name: "below", Words: "true: also remove the records of all names below"}},
			Reply: RemovedRecords{},
			Handle: replyWith(func(r *http.Request, _ Caller) (any, error) {
				removal, err := parseRemoval(r.PathValue("name"), r.URL.Query())
				if err != nil {
					return nil, err
				}
				return node.RemoveRecords(removal)
			})},
	}
}

func parseRemoval(name string, query url.Values) (r Removal, err error) {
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

const recordsPath = "/v1/records/"

// ZoneRecords returns the dynamic records of a zone.
func (c *Client) ZoneRecords(zone string) (r ZoneRecords, err error) {
	return r, c.Do("GET", zonePath(zone, "records"), nil, &r)
}

// RemoveRecords removes the dynamic records of a name, and of all names below if that is set. An empty type stands for all types.
func (c *Client) RemoveRecords(name, qtype string, below bool) (r RemovedRecords, err error) {
	query := url.Values{"type": {qtype}, "below": {fmt.Sprint(below)}}
	return r, c.Do("DELETE", recordsPath+escapeZone(name)+"?"+query.Encode(), nil, &r)
}
