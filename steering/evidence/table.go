package evidence

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"leeward/internal/util"
	"leeward/steering"
)

// Options configures a Table.
type Options struct {
	Network *steering.Network
	Node    string   // the name of this node
	Secret  [16]byte // key for the hashes of subnets; the same on all nodes
}

// Table holds the evidence of all nodes.
type Table struct {
	network *steering.Network
	outpost uint64          // identifies this node as a voter
	digest  steering.Digest // of the network and the secret
	cipher  cipher.Block
	block   [aes.BlockSize]byte // buffer for the cipher; a local variable would escape to the heap

	networks   map[owner]*group
	resolvers  map[owner]*group
	tallies    int // number of tallies in all networks
	lookups    lookups
	heard      map[subject]decision // recently received from other nodes
	overloads  []instant            // by colo: when a beacon there last refused connections
	overloaded instant              // when this node last refused connections
	colo       steering.ColoIndex   // of this node, once it has been overloaded

	unsent  []*group // groups with votes to send, the longest waiting first
	turn    int      // position of the next decision to repeat
	round   instant  // when the last round of repeats began
	started instant
	swept   instant
	learned instant // end of the last NELWindow
	windows int     // number of NELWindows that have ended
}

// group holds the tallies of one owner.
type group struct {
	owner    owner
	tallies  []tally // sorted by topic
	queued   bool    // the group is in Table.unsent
	alarm    instant // when several recent votes were last bad; such groups are sent first
	sent     instant // when the group was last sent
	usualNEL float64 // usual number of subnets that report failures in a NELWindow
	lastNEL  float64 // the same for the last window, which is not part of usualNEL yet
}

const (
	sweepInterval = 10 * time.Second
	sends         = 3 // how often a node sends each vote, since packets may be lost
	nelWindows    = int(NELMemory / NELWindow)
)

// NewTable returns an empty table.
func NewTable(o Options) *Table {
	block, _ := aes.NewCipher(o.Secret[:]) // fails only for a key of another length
	name, digest := sha256.Sum256([]byte(o.Node)), o.Network.Digest()
	both := sha256.Sum256(append(digest[:], o.Secret[:]...))

	return &Table{
		network:   o.Network,
		outpost:   binary.BigEndian.Uint64(name[:]),
		digest:    steering.Digest(both[:]),
		cipher:    block,
		networks:  map[owner]*group{},
		resolvers: map[owner]*group{},
		overloads: make([]instant, len(o.Network.Colos())),
		heard:     map[subject]decision{},
	}
}

// Add counts a client's report. It ignores results for uplinks that are not configured.
func (t *Table) Add(r Report, now time.Time) {
	t.sweep(instantOf(now))
	network, at, voter := owner(r.Network), instantOf(now).add(-max(r.Age, 0)), t.outpost
	if r.Source != Outpost {
		voter = uint64(subnetCode(r.Subnet))
	}
	if !network.isNetwork() || voter == 0 || r.Source > Outpost || r.Age >= kind(r.Source).horizon() {
		return
	}

	unknown := func(result Result) bool {
		return int(result.Uplink) >= len(t.network.Uplinks()) || result.Outcome > Failed
	}
	if slices.ContainsFunc(r.Results, unknown) {
		r.Results = slices.DeleteFunc(slices.Clone(r.Results), unknown)
	}

	for _, result := range r.Results {
		if t.counts(r, result) {
			about := topic{kind: kind(r.Source), index: uint16(result.Uplink)}
			t.cast(subject{network, about}, voter, vote{at: at, class: uint8(result.Outcome)})
		}
	}

	if r.Source == Script {
		t.cast(subject{network, topic{kind: kindSize}}, voter, vote{at: at})
		t.addLatency(r, voter, at)
		t.join(r.Lookup, lookup{network: r.Network, subnet: voter}, at)
	}
}

// AddOverload notes that this node, in the given colo, has refused connections. To clients, this looks like a broken
// path.
func (t *Table) AddOverload(colo steering.ColoIndex, now time.Time) {
	t.overloads[colo], t.overloaded, t.colo = instantOf(now), instantOf(now), colo
}

// counts reports whether a result is evidence. A failure counts only if the client has reached another colo, because
// otherwise the client's own line may be dead. A NEL report needs no such test: it is sent to another colo, so its
// arrival shows that the line works.
func (t *Table) counts(r Report, result Result) bool {
	if r.Source == NEL {
		return result.Outcome == Failed
	}
	return result.Outcome == Reached || slices.ContainsFunc(r.Results, func(other Result) bool {
		return other.Outcome == Reached && t.network.ColoOf(other.Uplink) != t.network.ColoOf(result.Uplink)
	})
}

// addLatency pairs the round trip to the nearest colo with that to each other colo. A colo's best uplink counts.
func (t *Table) addLatency(r Report, voter uint64, at instant) {
	best := func(colo steering.ColoIndex) (ms uint32) {
		for _, result := range r.Results {
			if result.RTT > 0 && result.Outcome != Failed && t.network.ColoOf(result.Uplink) == colo {
				if this := uint32(min(max(result.RTT.Milliseconds(), 1), 1<<16-1)); ms == 0 || this < ms {
					ms = this
				}
			}
		}
		return ms
	}

	near := best(r.Nearest)
	for _, result := range r.Results {
		colo := t.network.ColoOf(result.Uplink)
		if other := best(colo); near > 0 && other > 0 && colo != r.Nearest {
			about := subject{owner(r.Network), topic{kindLatency, r.Nearest, uint16(colo)}}
			t.cast(about, voter, vote{at: at, value: near<<16 | other})
		}
	}
}

// cast counts a vote that this node has received directly. It replaces the voter with a tag, which differs from tally
// to tally.
func (t *Table) cast(s subject, voter uint64, v vote) {
	binary.BigEndian.PutUint64(t.block[:], voter)
	binary.BigEndian.PutUint64(t.block[8:], s.number())
	t.cipher.Encrypt(t.block[:], t.block[:])
	v.tag, v.unsent = binary.BigEndian.Uint16(t.block[:]), sends

	if g := t.merge(s, v); g != nil && !g.queued {
		g.queued = true
		t.unsent = append(t.unsent, g)
	}
}

// merge counts a vote. It returns the owner's group if the vote has changed it, and otherwise nil.
func (t *Table) merge(s subject, v vote) *group {
	groups, full := t.networks, t.tallies >= MaxTallies && s.kind != kindOutpost
	if s.kind == kindResolver {
		groups, full = t.resolvers, len(t.resolvers) >= MaxResolvers
	}

	g := groups[s.owner]
	in := g.tally(s.topic)
	if in == nil {
		if full {
			return nil
		}

		if g == nil {
			g = &group{owner: s.owner}
			groups[s.owner] = g
		}

		i, _ := g.search(s.topic)
		g.tallies = slices.Insert(g.tallies, i, tally{topic: s.topic})
		in = &g.tallies[i]
		if s.kind != kindResolver {
			t.tallies++
		}
	}

	if !in.add(v) {
		return nil
	}

	if s.kind == kindOutpost || s.kind <= kindNEL && util.Count(in.votes[:min(len(in.votes), 4)], vote.bad) >= 2 {
		g.alarm = max(g.alarm, v.at)
	}
	return g
}

func (g *group) search(about topic) (int, bool) {
	return slices.BinarySearchFunc(g.tallies, about, func(t tally, about topic) int { return t.compare(about) })
}

// tally returns the tally on a topic, or nil. The group may be nil.
func (g *group) tally(about topic) *tally {
	if g == nil {
		return nil
	}
	if i, ok := g.search(about); ok {
		return &g.tallies[i]
	}
	return nil
}

// ofKind returns the tallies of one kind.
func (g *group) ofKind(k kind) []tally {
	from, _ := g.search(topic{kind: k})
	to, _ := g.search(topic{kind: k + 1})
	return g.tallies[from:to]
}

// sweep forgets old evidence. It does its work at most once in each sweepInterval.
func (t *Table) sweep(now instant) {
	if t.swept != 0 && now.sub(t.swept).Abs() < sweepInterval {
		return
	}

	if t.swept == 0 || t.swept > now {
		t.started, t.learned = now, now
		for c, at := range t.overloads {
			t.overloads[c] = min(at, now)
		}
	}

	t.swept = now
	t.learnNEL(now)
	t.lookups.rotate()
	maps.DeleteFunc(t.heard, func(_ subject, d decision) bool { return now.sub(d.noted).Abs() > sweepInterval })

	t.tallies = sweepGroups(t.networks, t.tallies >= MaxTallies, now)
	sweepGroups(t.resolvers, len(t.resolvers) >= MaxResolvers, now)
	t.unsent = slices.DeleteFunc(t.unsent, func(g *group) bool {
		g.queued = len(g.tallies) > 0
		return !g.queued
	})
}

// sweepGroups drops old votes. It also drops votes from the future, which appear if the clock is set back. It returns
// the number of tallies that are left.
func sweepGroups(groups map[owner]*group, full bool, now instant) (left int) {
	for o, g := range groups {
		for i := range g.tallies {
			t := &g.tallies[i]
			t.votes = t.after(now.add(-t.kind.horizon()))
			t.votes = slices.Delete(t.votes, 0, len(t.after(now.add(MaxSkew))))
			if t.kind == kindScript && len(t.votes) > 0 {
				t.stalls += (float32(util.Count(t.votes, vote.stalled))/float32(len(t.votes)) - t.stalls) / 12
			}
		}

		g.tallies = slices.DeleteFunc(g.tallies, func(t tally) bool {
			weak := len(t.votes) == 1 || len(t.votes) < MinSubnets && len(t.after(now.add(-time.Minute))) == 0
			return len(t.votes) == 0 || full && weak && t.kind != kindOutpost
		})

		left += len(g.tallies)
		if len(g.tallies) == 0 && (g.usualNEL+g.lastNEL < 0.01 || len(groups) > MaxTallies) {
			delete(groups, o)
		}
	}
	return left
}

// learnNEL updates each network's usual failure count when a NELWindow ends. It adds up all uplinks, because clients
// that are moved to another uplink keep their usual failures.
func (t *Table) learnNEL(now instant) {
	if now.sub(t.learned) < NELWindow {
		return
	}

	for _, g := range t.networks {
		if t.windows > 0 {
			g.usualNEL += (g.lastNEL - g.usualNEL) / float64(min(t.windows, nelWindows))
		}

		g.lastNEL = 0
		for _, failures := range g.ofKind(kindNEL) {
			g.lastNEL += float64(failures.subnets(now.add(-NELWindow)))
		}
		if t.windows > 1 { // an outage must not become the usual level
			g.lastNEL = min(g.lastNEL, NELFactor*g.usualNEL+MinSubnets)
		}
	}

	t.learned = now
	t.windows++
}
