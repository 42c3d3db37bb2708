package steering

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// State is the state of an uplink or a colo.
type State uint8

// The states from best to worst, except for Unknown, which counts as up.
const (
	Unknown State = iota // no vote was ever received
	Up
	AtRisk
	Down
	Drained // drained by an operator; the votes do not matter
)

var stateNames = [...]string{Unknown: "unknown", Up: "up", AtRisk: "at-risk", Down: "down", Drained: "drained"}

func (s State) String() string { return stateNames[s] }

// MarshalText returns the name of the state.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText parses the name of a state.
func (s *State) UnmarshalText(b []byte) error {
	i := slices.Index(stateNames[:], string(b))
	if i < 0 {
		return fmt.Errorf("unknown state %q", b)
	}
	*s = State(i)
	return nil
}

// Verdict is the conclusion of a node about one uplink.
type Verdict struct {
	State    State     // decides the answers: Drained during a drain, otherwise the same as Measured
	Measured State     // state that follows from the votes; drains do not matter
	Reason   string    // explanation for the operator
	Since    time.Time // last change of State
	Seen     time.Time // when a fresh vote last supported the verdict, in whole seconds; zero: not known
	Stale    bool      // there are no fresh votes, and Measured is the last known state
	Turning  bool      // the verdict may change soon
	Ramp     Ramp      // gradual return of clients to the uplink
	Votes    []Counted // all votes received, fresh or not
	Lossy    bool      // many connections fail: used only if nothing better is left
	Loss     float64   // share of connections that fail, beyond what the observers lose elsewhere

	// Families has one verdict for IPv4 and one for IPv6. Answers use the verdict on their own family. If only one family is probed,
	// Families is nil, and all answers use the verdict on the uplink.
	Families *[2]Verdict

	lossState     lossState
	answers       bool        // the failed probes got an answer, such as a refusal or a wrong page
	failure       gradeSet    // how it fails while it is down or lossy, see failureOf
	unreached     bool        // this node cannot judge it, and gets no answer from it
	newVoters     time.Time   // see lastNewVoters
	former        TargetID    // the service that this one has replaced; 0: none
	inherited     bool        // Measured is from the check that this one has replaced, so one success ends it
	measuredSince time.Time   // last change of Measured
	changes       changeTimes // recent changes of Measured
	lastShared    pastVerdict // last verdict reached while connected
	// by target: when a full quorum last found it down
	confirmed     map[TargetID]time.Time
	groupSaysDown map[string]bool // for each provider group that voted, whether it says down
}

// Usable reports whether clients are normally sent to the uplink: it is not down, drained or lossy.
func (v *Verdict) Usable() bool { return v.State != Down && v.State != Drained && !v.Lossy }

// Counted is the vote of one observer on a target, as used by Judge.
type Counted struct {
	Observer string
	Colo     string
	Vote     Vote
	Age      time.Duration // of the sheet
	Fresh    bool
	Blind    bool // the observer reaches nothing outside its colo

	doubted    bool // the observer may be the cause of this vote, see sight
	fromItself bool // the observer runs on the host of the target
}

// Verdicts is a node's judgement of the whole network. It is immutable.
type Verdicts struct {
	Uplinks        []Verdict         // by UplinkIndex
	Upstreams      []UpstreamVerdict // by position in Network.Upstreams
	Services       []ServiceVerdict  // sorted by ID; among many, only the notable ones: see AllServices
	Hosters        []HosterVerdict   // those that are failing, the largest failure first
	Strangers      int               // votes on targets that the network does not have
	Alone          string            // "" if this node hears nodes outside its colo, otherwise "alone" or "blind and alone"
	Blind          bool              // this node reaches nothing outside its colo
	unread         []string          // nodes that are heard, but whose bulletins do not arrive
	hearsOthers    bool
	needsObservers bool      // an observer has been in doubt since all votes were last up
	met            time.Time // when this node last heard others again, after it was alone
	aloneSince     time.Time
	legacy         bool                // a node of release 0.1 is in the cluster: its rules apply
	blamesAnswers  bool                // a node of release 0.1 or 0.2 is in the cluster: wrong answers count against upstreams
	badBorders     [families][]string  // upstreams that lose packets at their border: their colos have no vote on others
	doubtful       map[TargetID]bool   // targets that need extra probes
	left           map[string][]string // by name with return=manual: the addresses and colos that its clients have left
	flaws          map[TargetID]Flaw   // Facts.Flaws
	network        *Network
	basis          basis
	calm           calmServices
	homeColo       int // colo that answers before all others, or noColo
	gradeTables    [families]gradeTable
	allocation     *allocation // nil: no colo has a capacity or a load
	loads          []Load      // by ColoIndex, as reported by the colos; nil: not known
	sights         sights
	now            time.Time
	census         *census // nil: none was needed yet
	digest         Digest
	outside        Verdict // stands in for the uplink of an address outside all colos; always zero
}

// Digest returns a digest of the states of all uplinks, and of the distribution of demand. Nodes that agree have the same digest. It
// omits services, because nodes may serve different zones.
func (v *Verdicts) Digest() Digest { return v.digest }

// Demand returns the steered answers per second for the clients of a region, and for all clients. Both are 0 if no colo has a capacity
// or a load.
func (v *Verdicts) Demand(r *Region) (rate, all float64) {
	if v.allocation == nil || int(r.number) >= len(v.allocation.input.demand) {
		return 0, 0
	}
	return v.allocation.input.demand[r.number], v.allocation.total
}

// Load returns the load that a colo reports.
func (v *Verdicts) Load(c ColoIndex) Load {
	if v.loads == nil {
		return Load{}
	}
	return v.loads[c]
}

// Demands returns the demand on each colo, by ColoIndex, or nil if no colo has a capacity or a load.
func (v *Verdicts) Demands() []ColoDemand {
	if v.allocation == nil {
		return nil
	}
	return v.allocation.coloDemands
}

// Colo returns the state of a colo's best uplink. From best to worst, the states are up, unknown, at risk, down and drained.
func (v *Verdicts) Colo(n *Network, c ColoIndex) State {
	best := Drained
	for u := range n.uplinks {
		if n.coloOf[u] != c {
			continue
		}
		if v.Uplinks[u].State == Up {
			return Up
		}
		best = min(best, v.Uplinks[u].State)
	}
	return best
}

// finish computes the digest and the tables for choosing colos. All verdicts must be in place. If the input of the allocation has not
// changed, finish uses the previous allocation.
func (v *Verdicts) finish(n *Network, input allocationInput, before *allocation) *Verdicts {
	for f := range v.gradeTables {
		v.gradeTables[f] = newGradeTable(v, family(f))
	}
	v.allocation = allocate(v, input, before)
	h := sha256.New()
	for u := range v.Uplinks {
		verdict := &v.Uplinks[u]
		fmt.Fprintf(h, "%s %s %s\n", n.UplinkName(UplinkIndex(u)), verdict.State, verdict.Measured)
		if verdict.Lossy {
			fmt.Fprintln(h, "lossy")
		}
		for f := range families {
			if is := verdict.forFamily(f); is.State != verdict.State || is.Lossy != verdict.Lossy {
				fmt.Fprintf(h, "%s %s %v\n", familyNames[f], is.State, is.Lossy)
			}
		}
	}
	if v.allocation != nil {
		for r, steps := range v.allocation.afterRamps {
			for _, s := range steps {
				fmt.Fprintf(h, "region %d below %d from %d\n", r, s.endSlice, s.rank)
			}
		}
	}
	v.digest = Digest(h.Sum(nil)[:8])
	return v
}

// Change is a verdict that differs from the previous one.
type Change struct {
	On       string // "ams/northway" or "upstream northway"
	From, To string
	Reason   string
	Worse    bool
}

// Changes returns the verdicts that differ from the earlier ones. An uplink, service or upstream without an earlier verdict counts as
// having been up.
func (v *Verdicts) Changes(before *Verdicts) []Change {
	var list []Change
	n := v.network
	for u := range v.Uplinks {
		after, from := &v.Uplinks[u], Up
		if b := before.verdictOn(n, UplinkIndex(u)); b != nil {
			from = b.State
		}
		if after.State != from {
			list = append(list, Change{n.UplinkName(UplinkIndex(u)), from.String(), after.State.String(), after.Reason, after.State > from && after.State > Up})
		}
	}
	for i := range v.Services {
		after, from := &v.Services[i], Up
		if b := before.OfService(after.ID); b != nil {
			from = b.State
		}
		if after.State != from {
			list = append(list, Change{n.Service(after.Service), from.String(), after.State.String(), after.Reason, after.State > from && after.State > Up})
		}
	}
	for i, name := range n.upstreams {
		after, from := v.Upstreams[i], UpstreamUp
		if b := before.upstream(name); b != nil {
			from = b.State
		}
		if after.State != from {
			list = append(list, Change{"upstream " + name, from.String(), after.State.String(), after.Reason, after.State > UpstreamUp})
		}
	}
	return list
}

// IsDown reports whether the votes say that a service, or a target in n, is down. Without a verdict, it returns false.
func (v *Verdicts) IsDown(n *Network, id TargetID) bool {
	verdict := v.OfService(id)
	if t, ok := n.Target(id); ok {
		verdict = v.verdictOn(n, t.Uplink)
	}
	if verdict == nil || verdict.inherited {
		return false
	}
	_, down := verdict.confirmed[id]
	return down || len(verdict.confirmed) == 0 && verdict.Measured == Down // a restored verdict does not say which targets are down
}

// Suppose returns the verdicts as they would be if some uplinks were down and others drained. If this made an upstream fail, its
// remaining uplinks would be at risk. Suppose does not predict changes that will happen anyway.
//
//	an uplink is      supposed down             supposed drained
//	drained           drained, measured down    drained
//	anything else     down                      drained, measured as before
func (v *Verdicts) Suppose(down, drained []UplinkIndex) *Verdicts {
	w := &Verdicts{
		Uplinks:   slices.Clone(v.Uplinks),
		Upstreams: slices.Clone(v.Upstreams),
		Services:  v.Services,
		calm:      v.calm,
		legacy:    v.legacy,
		network:   v.network,
		homeColo:  v.homeColo,
	}
	w.left, w.flaws, w.Hosters, w.blamesAnswers = v.left, v.flaws, v.Hosters, v.blamesAnswers
	for u := range w.Uplinks {
		w.Uplinks[u].copyFamilies()
	}
	for _, u := range down {
		verdict := &w.Uplinks[u]
		verdict.Measured, verdict.Ramp, verdict.Turning, verdict.Stale, verdict.Families = Down, Ramp{}, false, false, nil
		verdict.answers = false
		if verdict.State != Drained {
			verdict.State, verdict.Reason = Down, "assumed down"
		}
	}
	for _, u := range drained {
		verdict := &w.Uplinks[u]
		verdict.drain()
		verdict.Reason = "assumed drained"
	}
	for name, found := range w.attribute(v).failedUpstreams {
		upstream := &w.Upstreams[slices.Index(w.network.upstreams, name)]
		upstream.Measured, upstream.failingFamilies = UpstreamFailing, w.familiesOf(found.through.down)
	}
	w.markAtRisk()
	input := allocationInput{}
	if v.allocation != nil {
		input = v.allocation.input
	}
	return w.finish(w.network, input, v.allocation)
}
