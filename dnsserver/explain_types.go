package dnsserver

import "leeward/steering"

// Explanation is why a client gets its answer.
type Explanation struct {
	Name      string          `json:"name"`
	Type      string          `json:"type"`
	Zone      string          `json:"zone"`       // zone of the first name; "": none here
	Client    ExplainedClient `json:"client"`     // that the answer is for
	Region    string          `json:"region"`     // order of colos for this client, nearest first, at most eight; "": the answer is not steered
	Scope     int             `json:"scope"`      // scope of the client subnet in the answer
	TTL       uint32          `json:"ttl"`        // of the last RRset of the answer, in seconds
	TTLReason string          `json:"ttl_reason"` // what limits the TTL
	Colos     []ExplainedColo `json:"colos"`      // colos in which the RRset has an address, nearest first
	Colo      string          `json:"colo"`       // that answers; "": the answer is not steered
	Row       int             `json:"row"`        // row of the table of choice, 1 to 4; 5: fallback of a policy; 6: no address because of a policy; 0: the answer is not steered
	Answer    []string        `json:"answer"`     // records as text
	Rcode     string          `json:"rcode"`      // of the response
	Steps     []string        `json:"steps"`      // what happened, in order
	Reason    string          `json:"reason"`     // the last step

	Addresses []ExplainedAddress `json:"addresses,omitempty"` // if the RRset is steered by address, in the client's order
	Hosts     []ExplainedHost    `json:"hosts,omitempty"`     // those of the policy, and the one to which an ALIAS leads
}

// ExplainedClient is the client that an answer is for.
type ExplainedClient struct {
	Address   string             `json:"address"`            // client subnet, or address of the resolver
	Source    string             `json:"source"`             // ecs or resolver
	Location  *ExplainedLocation `json:"location,omitempty"` // null: there are no colos, or the geo database has changed since the client map was made
	LocatedBy string             `json:"located_by"`         // file or entry that locates the client
}

// ExplainedLocation is a place on the earth in degrees.
type ExplainedLocation struct {
	Lat float64 `json:"lat"` // north is positive
	Lon float64 `json:"lon"` // east is positive
}

// ExplainedColo is a colo as the choice saw it.
type ExplainedColo struct {
	Name      string            `json:"name"`
	Km        float64           `json:"km"`             // distance from the client; from the nearest colo if the client has no location
	Uplinks   []ExplainedUplink `json:"uplinks"`        // with addresses of the RRset
	Addresses []string          `json:"addresses"`      // of the RRset in this colo
	Row       int               `json:"row"`            // that the colo matches by itself
	Ramp      *ExplainedRamp    `json:"ramp,omitempty"` // while clients return to it
}

// ExplainedRamp is the gradual return of clients to a colo.
type ExplainedRamp struct {
	Back       int  `json:"back"`        // slices that are back, of 100
	Slice      int  `json:"slice"`       // slice of the client; it is back if below back
	PassedOver bool `json:"passed_over"` // the slice of the client is not back, and another colo answers
}

// ExplainedUplink is an uplink as the choice saw it.
type ExplainedUplink struct {
	Upstreams []string       `json:"upstreams"`
	Verdict   steering.State `json:"verdict"` // up, at-risk, down, drained or unknown
	Reason    string         `json:"reason"`  // evidence for the verdict
}

// ExplainedAddress is an address or host of an RRset that is steered by address, as the choice saw it.
type ExplainedAddress struct {
	Address string         `json:"address"` // or the name of a host
	Verdict steering.State `json:"verdict"` // up, at-risk, down, drained or unknown
	Reason  string         `json:"reason"`  // evidence for the verdict, or why the policy keeps the client away
	Share   float64        `json:"share"`   // of this client's queries whose answer has the address, 0 to 1
}

// ExplainedHost is what this node knows about a host.
type ExplainedHost struct {
	Name      string                 `json:"name"`      // without the last dot
	Check     string                 `json:"check"`     // that probes each address; "": none
	Problem   string                 `json:"problem"`   // why the node avoids the host if it can, or cannot resolve it; "": none
	Addresses []ExplainedHostAddress `json:"addresses"` // that this node has; other nodes may have others
}

// ExplainedHostAddress is an address of a host.
type ExplainedHostAddress struct {
	Address string `json:"address"`
	State   string `json:"state"`  // by the probes of this node: up, lossy, down, pending or unchecked; refused: it is not public
	Detail  string `json:"detail"` // last error, such as timeout
	Age     string `json:"age"`    // time since a resolver last gave the address; "": it is in a zone here
}
