package dnsserver

// Forecast is how steered answers would change if uplinks were down or drained. It changes nothing.
type Forecast struct {
	Down    []string         `json:"down"`             // uplinks, addresses and hosts assumed to be down
	Drained []string         `json:"drained"`          // uplinks, addresses and hosts assumed to be drained
	Already []string         `json:"already_drained"`  // uplinks, addresses and hosts that are drained now, and stay so
	Failing []string         `json:"failing"`          // upstreams that would be failing
	Lost    ForecastLost     `json:"lost"`             // names that would have no healthy colo
	Demand  []ForecastDemand `json:"demand"`           // of all colos; none: no colo has a capacity or load
	Names   int              `json:"names"`            // number of steered RRsets
	Changes []ForecastChange `json:"changes"`          // those of most RRsets first
	Single  []ForecastSingle `json:"single"`           // RRsets that would newly depend on a single upstream
	Client  *ForecastClient  `json:"client,omitempty"` // null: none was given

	Unaffected []string `json:"unaffected,omitempty"` // at most 8 names that would keep an address or host, because they do not steer it
}

// ForecastLost is the steered names that would have no healthy colo.
type ForecastLost struct {
	Now   int          `json:"now"`   // number that have none now, and would be no worse off
	Then  int          `json:"then"`  // number with those that would lose their last, or be worse off
	Names []NameHealth `json:"names"` // some of the latter, as they would be
}

// ForecastChange is RRsets whose clients would move in the same way.
type ForecastChange struct {
	Names    int            `json:"names"`    // number of RRsets
	Examples []string       `json:"examples"` // at most 8, such as "www.example.com. A"
	Moves    []ForecastMove `json:"moves"`    // the largest first
}

// ForecastMove is clients that would be sent elsewhere.
type ForecastMove struct {
	From        string   `json:"from"`           // as to
	To          string   `json:"to"`             // a colo, or several joined by +; "fallback" or "nothing"; with " (failing open)" if nothing there is healthy
	Drained     bool     `json:"to_drained"`     // they would be sent to a drained colo, because nothing is healthy
	DemandShare float64  `json:"demand_share"`   // share of recent steered answers, 0 to 1; 0: not known
	ClientShare float64  `json:"client_share"`   // share of all IPv4 addresses, not of your users, 0 to 1
	Regions     []string `json:"regions"`        // order of colos for these clients: at most 4, the largest first; none: clients everywhere
	InAll       int      `json:"regions_in_all"` // number of regions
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

// ForecastClient is how the answers of one client would change.
type ForecastClient struct {
	Address string           `json:"address"`
	Answers []ForecastAnswer `json:"answers"` // at most 1000
	Same    int              `json:"same"`    // number of RRsets with the same answer
}

// ForecastAnswer is the addresses or hosts of an RRset for the client.
type ForecastAnswer struct {
	Name   string   `json:"name"`   // of the RRset
	Type   string   `json:"type"`   // A, AAAA, CNAME or ALIAS
	Before []string `json:"before"` // now
	After  []string `json:"after"`  // after the change
}

// Flows is where clients are sent.
type Flows struct {
	Name      string     `json:"name"`                  // steered RRset, such as "www.example.com. A"; "": one with addresses in every uplink
	Compared  bool       `json:"compared"`              // whether before is known
	Colos     []FlowColo `json:"colos"`                 // in the order of the configuration
	Flows     []Flow     `json:"flows"`                 // the largest first, at most 200; small ones to the same colos are merged
	Moved     float64    `json:"moved_client_share"`    // share of all IPv4 addresses that are sent elsewhere than before
	LeftOut   float64    `json:"left_out_client_share"` // their share of all IPv4 addresses
	LeftOutOf int        `json:"left_out"`              // number of flows not listed

	MovedDemand float64 `json:"moved_demand_share"` // share of recent steered answers that changed; 0: none, or not known
}

// FlowColo is the share of the clients that a colo has. A client with several colos counts in part for each.
type FlowColo struct {
	Name   string  `json:"name"`
	Now    float64 `json:"now_client_share"`    // share of all IPv4 addresses, 0 to 1
	Before float64 `json:"before_client_share"` // share of all IPv4 addresses, 0 to 1

	NowDemand    float64 `json:"now_demand_share"`    // share of recent steered answers, 0 to 1; 0: none, or not known
	BeforeDemand float64 `json:"before_demand_share"` // share of recent steered answers, 0 to 1; 0: none, or not known
}

// Flow is clients of one region that are sent to the same colos.
type Flow struct {
	Region      string             `json:"region"`       // order of colos for these clients, or the number of merged regions
	Location    *ExplainedLocation `json:"location"`     // middle of the region; null: not known
	Now         FlowEnd            `json:"now"`          // where they are sent
	Before      *FlowEnd           `json:"before"`       // where they were sent; null: not known
	ClientShare float64            `json:"client_share"` // share of all IPv4 addresses, not of your users, 0 to 1
	DemandShare float64            `json:"demand_share"` // share of recent steered answers, 0 to 1; 0: not known
}

// FlowEnd is where clients are sent.
type FlowEnd struct {
	Colos []string `json:"colos"` // none: no colo
	Words string   `json:"words"` // as ForecastMove.to

	drained bool // drained colos answer
}

// Moved is the effect of a change of verdicts on steered answers. It covers only RRsets with an address in an uplink
// that became usable or unusable.
type Moved struct {
	Names    []string // examples, such as "www.example.com. A", the one with the largest share of moved clients first
	Worst    float64  // share of all IPv4 addresses that were moved for the first example, 0 to 1
	Total    int      // number of RRsets
	Share    float64  // share of all IPv4 addresses that were moved, on average over the RRsets, 0 to 1
	TTL      uint32   // longest time in seconds for which old answers may be cached
	Complete bool     // all RRsets were compared

	Counted     bool    // the demand is known; then it decides the order of Names
	Demand      float64 // like Share, of the recent steered answers
	WorstDemand float64 // like Worst, of the recent steered answers
}
