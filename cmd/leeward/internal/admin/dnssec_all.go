package admin

import "net/http"

// KeyRollsRequest is the body of POST /v1/signing.
type KeyRollsRequest struct {
	Action string    `json:"action"` // roll (the default), unsign or pin, as for one zone
	Back   bool      `json:"back"`   // return to the stage before
	Force  bool      `json:"force"`  // do not wait for caches
	By     string    `json:"by"`     // only used in requests through the admin socket; default: the system user
	Zones  []KeyStep `json:"zones"`
}

// KeyStep is a zone in a KeyRollsRequest.
type KeyStep struct {
	Zone      string `json:"zone"`
	Steps     uint32 `json:"steps"`      // as the zone has it now: refused if somebody else has taken a step in the meantime
	ParentTTL uint32 `json:"parent_ttl"` // TTL of the DS in the parent zone, in seconds; 0: unknown
}

// KeyStepResult is a zone after a step was taken or refused.
type KeyStepResult struct {
	SignedZone
	Refused string `json:"refused"` // why the step was not taken; "": it was
}

const signingPath = "/v1/signing"

// signingRoutes returns the requests about many signed zones at once.
func signingRoutes(node SignedZoneSource) []Route {
	roll := func(r *http.Request, who Caller) (any, error) {
		var request KeyRollsRequest
		if err := Read(r, &request); err != nil {
			return nil, err
		}
		request.By = who.By(request.By)
		return node.RollKeys(request)
	}
	list := func(r *http.Request, _ Caller) (any, error) { return node.ComparedZones(r.Context()), nil }
	return []Route{
		{Method: "GET", Pattern: signingPath, Role: RoleAdmin,
			Summary: "Keys of all signed zones, compared with other servers",
			Reply:   []SignedZoneMembers{}, Long: true, Handle: replyWith(list)},
		{Method: "POST", Pattern: signingPath, Role: RoleAdmin, Summary: "Take one step in changing the keys of many zones",
			Body: KeyRollsRequest{}, Reply: []KeyStepResult{}, Long: true, Handle: replyWith(roll)},
	}
}

// ComparedZones returns all zones that the node signs, compared with other servers.
func (c *Client) ComparedZones() (list []SignedZoneMembers, err error) {
	return list, c.Do("GET", signingPath, nil, &list)
}

// RollKeys takes a step for each of some zones, and returns the results in the same order.
func (c *Client) RollKeys(r KeyRollsRequest) (list []KeyStepResult, err error) {
	return list, c.Do("POST", signingPath, r, &list)
}
