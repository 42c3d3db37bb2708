package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"leeward/zones"
)

// SignedZoneSource knows the zones that the node signs.
type SignedZoneSource interface {
	SignedZones() []SignedZone
	// SignedZone returns the keys of a zone, and compares them with those of the other living members.
	SignedZone(context.Context, zones.Name) (SignedZoneMembers, error)
	// RollKey takes one step in changing the key of a zone.
	RollKey(zones.Name, KeyRollRequest) (SignedZone, error)
	// ComparedZones is SignedZone for all signed zones.
	ComparedZones(context.Context) []SignedZoneMembers
	// RollKeys is RollKey for many zones. A refusal is no error.
	RollKeys(KeyRollsRequest) ([]KeyStepResult, error)
}

// SignedZone is a zone that the node signs.
type SignedZone struct {
	Zone       string       `json:"zone"`
	Problem    string       `json:"problem"`     // why queries for the zone get SERVFAIL; "": they are answered
	Keys       []SigningKey `json:"keys"`        // all that the zone publishes
	FileSerial uint32       `json:"file_serial"` // of the zone file
	Serial     uint32       `json:"serial"`      // in service
	ValidUntil *time.Time   `json:"valid_until"` // no signature in service ends earlier; null: there are none
	Stage      string       `json:"stage"`       // of a change of the key: stable, published, switched or confirmed; or on the way to an unsigned zone: leaving, removed or unsigned; "": the keys are in files
	Steps      uint32       `json:"steps"`       // number of steps of all changes of the key so far
	Ready      *time.Time   `json:"ready"`       // when the next step of the change is safe; null: now
	Pinned     bool         `json:"pinned"`      // all nodes know which key signs the zone, and those that lack its secret answer SERVFAIL
	Flaws      []Finding    `json:"flaws"`       // what is wrong in the zone or its keys; level users: with a DS in the parent zone, resolvers reject answers
}

// KeyRollRequest is the body of POST /v1/dnssec/{zone}.
type KeyRollRequest struct {
	Action    string `json:"action"`     // roll (change the key; the default), unsign (return to an unsigned zone) or pin (tell all nodes which key signs the zone)
	Steps     uint32 `json:"steps"`      // as the zone has it now: refused if somebody else has taken a step in the meantime
	Back      bool   `json:"back"`       // return to the stage before
	ParentTTL uint32 `json:"parent_ttl"` // TTL of the DS in the parent zone, in seconds
	Force     bool   `json:"force"`      // do not wait for caches
	By        string `json:"by"`         // only used in requests through the admin socket; default: the system user
}

// The actions of a KeyRollRequest.
const (
	ActionRoll   = "roll"
	ActionUnsign = "unsign"
	ActionPin    = "pin"
)

// SigningKey is a key of a zone.
type SigningKey struct {
	Tag       uint16 `json:"tag"`       // key tag
	Algorithm string `json:"algorithm"` // such as ECDSAP256SHA256
	Signs     bool   `json:"signs"`     // signs the zone; false: signs at most its keys
	Parent    bool   `json:"parent"`    // the parent zone should have the DS of this key
	DS        string `json:"ds"`        // DS record, as in a zone file
	DNSKEY    string `json:"dnskey"`    // DNSKEY record, as in a zone file

	EntryPoint bool `json:"entry_point"` // it is a key-signing key that is not revoked
	Passive    bool `json:"passive"`     // its DS does not validate the answers of this node, because it is revoked or does not sign the DNSKEY records
	Foreign    bool `json:"foreign"`     // it comes from the records of the zone, such as an offline key or that of a second provider
}

// SignedZoneMembers is a signed zone, compared with other members.
type SignedZoneMembers struct {
	SignedZone
	Members     []SigningMember `json:"members"`     // the other members, except those that have left and do not answer
	Secondaries []SigningMember `json:"secondaries"` // while the key changes: the servers in zones.notify, the NS records and cluster.join that are not members
	OldSecret   bool            `json:"old_secret"`  // the secret file has a newer secret than that of the key
}

// SigningMember is a member of the cluster or a secondary server, and how it signs a zone.
type SigningMember struct {
	Name    string   `json:"name"`
	Tags    []uint16 `json:"tags"`    // key tags of the keys that it publishes
	State   string   `json:"state"`   // same (the same keys as this node), other (other keys), unsigned, absent (it does not serve the zone) or unknown
	Problem string   `json:"problem"` // why resolvers could reject its answers; "": no reason
	Do      string   `json:"do"`      // what to do about the problem; "": nothing
	Lost    bool     `json:"lost"`    // this node hears no gossip from it, so it learns of no step
}

// The states of members.
const (
	SigningSame     = "same"
	SigningOther    = "other"
	SigningUnsigned = "unsigned"
	SigningAbsent   = "absent"
	SigningUnknown  = "unknown"
)

// SigningStatus is the result of leeward dnssec status ZONE --json.
type SigningStatus struct {
	SignedZoneMembers
	Parent   ParentDS  `json:"parent"`
	Findings []Finding `json:"findings"` // the worst first
}

// ParentDS is what the parent zone publishes about the keys of a zone.
type ParentDS struct {
	DS      []string `json:"ds"`      // DS records, as in a zone file
	Problem string   `json:"problem"` // why they are unknown; "": they are known
}

// dnssecRoutes returns the requests about signed zones.
func dnssecRoutes(node SignedZoneSource) []Route {
	return append(signingRoutes(node), []Route{
		{Method: "GET", Pattern: dnssecPath, Role: RoleRead, Summary: "Zones that the node signs, with their keys", Reply: []SignedZone{}, Long: true,
			Handle: replyWith(func(*http.Request, Caller) (any, error) { return node.SignedZones(), nil })},
		{Method: "GET", Pattern: dnssecPath + "/{zone...}", Role: RoleRead, Summary: "Keys of a signed zone, compared with all living members", Reply: SignedZoneMembers{},
			Handle: replyWith(func(r *http.Request, _ Caller) (any, error) {
				name, err := zones.ParseOrigin(r.PathValue("zone"))
				if err != nil {
					return nil, fmt.Errorf("zone %w", err)
				}
				return node.SignedZone(r.Context(), name.Lower())
			})},
		{Method: "POST", Pattern: dnssecPath + "/{zone...}", Role: RoleAdmin, Summary: "Take one step, forward or back, in changing a zone's key", Body: KeyRollRequest{}, Reply: SignedZone{}, Long: true,
			Handle: replyWith(func(r *http.Request, who Caller) (any, error) {
				name, err := zones.ParseOrigin(r.PathValue("zone"))
				if err != nil {
					return nil, fmt.Errorf("zone %w", err)
				}
				var request KeyRollRequest
				if err := Read(r, &request); err != nil {
					return nil, err
				}
				request.By = who.By(request.By)
				return node.RollKey(name.Lower(), request)
			})},
	}...)
}

const dnssecPath = "/v1/dnssec"

// SignedZones returns the zones that the node signs.
func (c *Client) SignedZones() (list []SignedZone, err error) {
	return list, c.Do("GET", dnssecPath, nil, &list)
}

// SignedZone returns a zone that the node signs, compared with all living members.
func (c *Client) SignedZone(zone string) (z SignedZoneMembers, err error) {
	return z, c.Do("GET", dnssecPath+"/"+escapeZone(zone), nil, &z)
}

// RollKey takes a step of a change of the key that signs a zone.
func (c *Client) RollKey(zone string, r KeyRollRequest) (z SignedZone, err error) {
	return z, c.Do("POST", dnssecPath+"/"+escapeZone(zone), r, &z)
}

// escapeZone escapes the name of a zone for a path. It also escapes the dot of the root zone, which would mean the current directory.
func escapeZone(zone string) string {
	if strings.Trim(zone, ".") == "" {
		return strings.ReplaceAll(zone, ".", "%2E")
	}
	return url.PathEscape(zone)
}
