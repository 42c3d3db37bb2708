package admin

import (
	"net/http"

	"leeward/cmd/leeward/internal/admin/control"
	"leeward/cmd/leeward/internal/api"
)

// beaconRoutes returns the request about the evidence from clients.
func beaconRoutes(node *control.Control) []Route {
	return []Route{{
		Method: "GET", Pattern: "/v1/beacon", Role: RoleRead, Reply: api.Beacon{},
		Summary: "All client networks that are cut off from an uplink, or that have a faster colo",
		Handle:  replyWith(func(*http.Request, Caller) (any, error) { return node.Beacon() }),
	}}
}

// Beacon returns all cuts and overtakes.
func (c *Client) Beacon() (b api.Beacon, err error) { return b, c.Do("GET", "/v1/beacon", nil, &b) }
