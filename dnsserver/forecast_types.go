package dnsserver

// Forecast describes how steered answers would change if uplinks were down or drained. It changes nothing.
type Forecast struct {
	Down    []string         `json:"down"`             // uplinks, addresses and hosts assumed to be down
	Drained []string         `json:"drained"`          // uplinks, addresses and hosts assumed to be drained
	Already []string         `json:"already_drained"`  // uplinks, addresses and hosts that are drained already
	Failing []string         `json:"failing"`          // upstreams that would be failing
	Lost    ForecastLost     `json:"lost"`             // names that would have no healthy colo
	Demand  []ForecastDemand `json:"demand"`           // traffic of all colos; empty: no colo has a capacity or load
	Names   int              `json:"names"`            // number of steered RRsets
	Changes []ForecastChange `json:"changes"`          // sorted by the number of RRsets, the largest first
	Single  []ForecastSingle `json:"single"`           // RRsets that would newly depend on a single upstream
	Client  *ForecastClient  `json:"client,omitempty"` // null: no client was given

	// at most 8 names that would keep an address or host, because they do not steer it
	Unaffected []string `json:"unaffected,omitempty"`
}

// ForecastLost describes the steered names that would have no healthy colo.
type ForecastLost struct {
	Now   int          `json:"now"`   // number of names that have none now, and would not get worse
	Then  int          `json:"then"`  // number of all names that would have none
	Names []NameHealth `json:"names"` // some of the names that would get worse, with their new health
}

// ForecastChange describes RRsets whose clients would move in the same way.
type ForecastChange struct {
	Names    int            `json:"names"`    // number of RRsets
	Examples []string       `json:"examples"` // at most 8, such as "www.example.com. A"
	Moves    []ForecastMove `json:"moves"`    // the largest first
}

// ForecastMove describes clients that would be sent elsewhere.
type ForecastMove struct {
	From string `json:"from"` // where the clients are sent now, in the same format as to

	// a colo, several colos joined by +, "fallback" or "nothing"; followed by " (failing open)" if these colos are not
	// healthy
	To string `json:"to"`

	Drained     bool    `json:"to_drained"`   // drained colos would answer, because nothing is healthy
	DemandShare float64 `json:"demand_share"` // share of recent steered answers, 0 to 1; 0: not known
	ClientShare float64 `json:"client_share"` // share of all IPv4 addresses, not of your users, 0 to 1

	// order of colos for these clients, for at most 4 regions, the largest first; empty: clients of all regions
	Regions []string `json:"regions"`

	InAll int `json:"regions_in_all"` // number of regions
}

// maxRegions limits the regions listed for a move.
const maxRegions = 4

// ForecastDemand is the traffic of a colo, in steered answers per second.
type ForecastDemand struct {
	Colo     string  `json:"colo"`
	Capacity float64 `json:"capacity"` // as configured; 0: none
	Now      float64 `json:"now"`      // at present
	Then     float64 `json:"then"`     // after the change
}

// ForecastSingle describes the RRsets that would depend on a single upstream.
type ForecastSingle struct {
	Upstream string   `json:"upstream"`
	Names    int      `json:"names"`    // number of RRsets
	Examples []string `json:"examples"` // at most 8
}

// ForecastClient describes how the answers of one client would change.
type ForecastClient struct {
	Address string           `json:"address"`
	Answers []ForecastAnswer `json:"answers"` // at most 1000
	Same    int              `json:"same"`    // number of RRsets with the same answer
}

// ForecastAnswer lists the addresses or hosts that the client gets for an RRset.
type ForecastAnswer struct {
	Name   string   `json:"name"`   // owner of the RRset
	Type   string   `json:"type"`   // A, AAAA, CNAME or ALIAS
	Before []string `json:"before"` // now
	After  []string `json:"after"`  // after the change
}

// Flows describes where clients are sent.
type Flows struct {
	// steered RRset, such as "www.example.com. A"; "": an assumed RRset with addresses in every uplink
	Name string `json:"name"`

	Compared bool       `json:"compared"` // whether before is known
	Colos    []FlowColo `json:"colos"`    // in the order of the configuration

	// the largest first, at most 200; small flows to the same colos are merged
	Flows []Flow `json:"flows"`

	// share of all IPv4 addresses that are sent elsewhere than before
	Moved float64 `json:"moved_client_share"`

	LeftOut   float64 `json:"left_out_client_share"` // share of all IPv4 addresses in flows not listed
	LeftOutOf int     `json:"left_out"`              // number of flows not listed

	// share of recent steered answers that changed; 0: none, or not known
	MovedDemand float64 `json:"moved_demand_share"`
}

// FlowColo is a colo's share of the clients. A client that gets several colos is divided equally among them.
type FlowColo struct {
	Name   string  `json:"name"`
	Now    float64 `json:"now_client_share"`    // share of all IPv4 addresses, 0 to 1
	Before float64 `json:"before_client_share"` // share of all IPv4 addresses, 0 to 1

	NowDemand    float64 `json:"now_demand_share"`    // share of recent steered answers, 0 to 1; 0: none, or not known
	BeforeDemand float64 `json:"before_demand_share"` // share of recent steered answers, 0 to 1; 0: none, or not known
}

// Flow describes the clients of one region that are sent to the same colos.
type Flow struct {
	// order of colos for these clients, or the number of merged regions
	Region string `json:"region"`

	Location    *ExplainedLocation `json:"location"`     // middle of the region; null: not known
	Now         FlowEnd            `json:"now"`          // where they are sent
	Before      *FlowEnd           `json:"before"`       // where they were sent; null: not known
	ClientShare float64            `json:"client_share"` // share of all IPv4 addresses, not of your users, 0 to 1
	DemandShare float64            `json:"demand_share"` // share of recent steered answers, 0 to 1; 0: not known
}

// FlowEnd is the destination of a flow.
type FlowEnd struct {
	Colos []string `json:"colos"` // empty: the answer has no colo
	Words string   `json:"words"` // the destination as text, in the format of ForecastMove.to

	drained bool // drained colos answer
}

// Moved is the effect of a change of verdicts on steered answers. It covers only RRsets with an address in an uplink
// that became usable or unusable.
type Moved struct {
	Names    []string // examples, such as "www.example.com. A", sorted by the share of moved clients
	Worst    float64  // share of all IPv4 addresses that were moved for the first example, 0 to 1
	Total    int      // number of RRsets
	Share    float64  // share of all IPv4 addresses that were moved, on average over the RRsets, 0 to 1
	TTL      uint32   // longest time in seconds for which old answers may be cached
	Complete bool     // all RRsets were compared

	Counted     bool    // the demand is known, and Names is sorted by it
	Demand      float64 // like Share, but as a share of the recent steered answers
	WorstDemand float64 // like Worst, but as a share of the recent steered answers
}
