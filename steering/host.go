package steering

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// A host is steered like an address: it has a run, a service and a verdict. But its addresses come from the DNS, and
// differ from node to node. So each node probes those that it has, and makes one vote on the host of the results. What
// only one node knows of a host is a Flaw, and changes only the answers of that node.

// Flaw is a set of reasons for a node to avoid a host, whatever its verdict.
type Flaw uint8

// The flaws.
const (
	Unresolved Flaw = 1 << iota // the DNS of the host fails, so clients could not follow a CNAME
	NoAddress                   // the node has no address of it
	NotAsked                    // it has NoAddress only because its first lookup has not ended
	DeadIPv4                    // all IPv4 addresses that the node has of it are down
	DeadIPv6                    // the same for IPv6
)

// HostID returns the ID under which Facts.Flaws has a host that is a fallback, and so has no service.
func HostID(host string) TargetID { return hostID(host, "", 0) }

func hostID(host, request string, least int) TargetID {
	return serviceBit | hashToID(sha256.Sum256(fmt.Appendf(nil, "host\x00%s\x00%s\x00%d", host, request, least)))
}

// hostService returns the service for a host. least is the number of healthy addresses that it needs.
func (n *Network) hostService(host, check string, least int) Service {
	if check == "" || least < 2 {
		least = 0
	}
	t := Target{
		ID:     hostID(host, n.requestOf(check), least),
		Uplink: n.uplinkOf(endpoint{host: host}),
		Host:   host,
		Check:  check,
	}
	return Service{Target: t, byAddress: true, least: uint8(least)}
}

// ProbeOf returns the probe of one address of a host. Hosts with the same address and check share it.
func (n *Network) ProbeOf(s Service, addr netip.Addr) Target {
	id := hashToID(sha256.Sum256([]byte("of a host\x00" + addr.String() + "\x00" + s.Check)))
	return Target{ID: serviceBit | id, Uplink: NoUplink, Addr: addr, Check: s.Check}
}

// ReachOfHosts returns the reach of a name whose policy has hosts=. Its choices have one run. flat says that the name
// has an ALIAS, and no CNAME.
func (n *Network) ReachOfHosts(name string, p *Policy, flat bool) *Reach {
	_, r := n.reachOf(name, p.hosts, p)
	r.family, r.counting, r.avoids = ipv4, nil, Unresolved
	r.draws = r.draws || len(r.runs) > 1 && (r.policy.Kind != PolicyFailover || r.inColos)
	r.addressTraits &^= TraitHoster
	if flat {
		r.avoids = NoAddress
	}
	if p.FallbackName != nil {
		r.fallbackID = HostID(p.fallbackHost)
	}
	return r
}

// HasHosts reports whether the reach comes from ReachOfHosts. Its runs then stand for the entries of hosts=, and not
// for the records of an RRset.
func (r *Reach) HasHosts() bool { return r != nil && r.avoids != 0 }

// Host returns the host of a run, or "".
func (r *Reach) Host(run Run) string {
	if !r.ByAddress() {
		return ""
	}
	return r.addresses[run.From].host
}

// Label returns the host or the address of a run. The reach must be by address.
func (r *Reach) Label(run Run) string { return r.addresses[run.From].String() }

// Chosen returns the run that answers for a reach with hosts, if the row of the choice is at most RowNearest.
func (r *Reach) Chosen(c *Choice) *Run {
	at := 0
	for !c.given.has(&r.runs[at]) {
		at++
	}
	return &r.runs[at]
}

// flawOf returns the flaws of a host that matter for a client. With return=manual, clients must not move for a moment,
// or only at one node.
func (r *Reach) flawOf(id TargetID, client *Client, v *Verdicts) Flaw {
	flaw := v.flaws[id]
	switch {
	case r.manual != nil && flaw&NotAsked != 0:
		return 0
	case r.manual != nil || v.Blind:
		flaw &^= DeadIPv4 | DeadIPv6
	}

	avoids := cmp.Or(client.Avoids, r.avoids)
	if flaw&(Unresolved|NoAddress) == Unresolved|NoAddress {
		// No node can probe it: the name is probably mistyped or deleted. Even a CNAME to a host that is down is
		// better.
		if verdict := v.OfService(id); verdict != nil && verdict.Measured == Unknown {
			avoids |= NoAddress
		}
	}
	return flaw & avoids
}

// avoidFlawed keeps a client from hosts with a flaw, as long as it gets something better:
//
//	a host                      and there is                                   counts as
//	has no address              any other entry                                missing, in every row
//	has any flaw                another entry that is not down                 down
//	has no address, or no DNS   a fallback without a flaw                      down
//	has any flaw                nothing else                                   its verdict says
//
// A fallback with a flaw does not replace rows 3 and 4 of the chart.
func (r *Reach) avoidFlawed(client *Client, v *Verdicts) {
	client.noFallback = r.flawOf(r.fallbackID, client, v) != 0
	hasFallback := r.fallbackRow() == RowFallback && !client.noFallback

	flawed, missing := client.demoted, client.hidden
	hasAny, hasBetter, better := false, false, gradeUsable|gradeDrained
	if client.Avoids&DeadIPv6 != 0 { // an empty AAAA answer is better than a lossy host
		better &^= gradeLossy
	}
	for i := range r.runs {
		run := &r.runs[i]
		flaw, grade := r.flawOf(run.service, client, v), v.gradeTables[r.family].gradeOf(run, client)
		if flaw != 0 {
			flawed.add(run)
		}
		if hasFallback && flaw&(NoAddress|Unresolved) != 0 {
			client.demoted.add(run)
		}

		if flaw&NoAddress != 0 {
			missing.add(run)
		} else if grade != 0 && r.mayGet(client, run) {
			hasAny, hasBetter = true, hasBetter || flaw == 0 && grade&better != 0
		}
	}

	if hasAny {
		client.hidden = missing
	}
	if hasBetter {
		client.demoted = flawed
	}
}

// FlawOf returns the flaws of a run's host that matter for a client.
func (r *Reach) FlawOf(run Run, client Client, v *Verdicts) Flaw {
	return r.flawOf(run.service, &client, v)
}

func (f Flaw) String() string {
	switch {
	case f&Unresolved != 0:
		return "its DNS fails, so clients could not follow a CNAME"
	case f&NoAddress != 0:
		return "this node has no address of it"
	case f == DeadIPv6:
		return "all its IPv6 addresses that this node has fail"
	case f != 0:
		return "all its addresses that this node has are down"
	}
	return ""
}

// Probed is what a node knows of one address of a host.
type Probed struct {
	Addr    netip.Addr
	Vote    Vote
	Voted   bool
	Pending bool // it has no vote yet, but will get one. Without a vote, any other address cannot be probed
}

// VoteOn returns the vote on a host, given its addresses and the vote before, which may be nil. The first row that fits
// applies:
//
//	addresses that are not down                      the vote is
//	are at least min=, not counting those pending    the worst vote among the best min= of them
//	would reach min= with those that are pending     as before
//	are unknown, because none can be probed          none
//	are fewer                                        down
func (s Service) VoteOn(addresses []Probed, before *Vote, now time.Time) *Vote {
	var votes []Vote
	pending, usable, least := 0, 0, max(int(s.least), 1)
	for _, a := range addresses {
		switch {
		case a.Pending:
			pending++
		case a.Voted:
			if votes = append(votes, a.Vote); a.Vote.State != VoteDown {
				usable++
			}
		}
	}
	slices.SortStableFunc(votes, compareVotes)

	var vote Vote
	switch {
	case usable < least && usable+pending >= least, len(votes) == 0 && pending > 0:
		return before
	case len(votes) == 0:
		return nil
	case len(votes) >= least:
		vote = votes[least-1]
	default:
		vote = Vote{State: VoteDown, Detail: fmt.Sprintf("fewer addresses than min=%d", least)}
	}

	// The host keeps its own history, because its addresses come and go.
	switch vote.Target = s.ID; {
	case before != nil && before.State == vote.State:
		vote.Since, vote.Rose, vote.Falls, vote.Doubt = before.Since, before.Rose, before.Falls, before.Doubt
	case before != nil:
		vote.Since, vote.Rose = now.Truncate(time.Millisecond), before.State == VoteDown && vote.State == VoteUp
	case vote.Since.IsZero():
		vote.Since = now.Truncate(time.Millisecond)
	}
	return &vote
}

// compareVotes orders votes from the best to the worst.
func compareVotes(a, b Vote) int {
	worse := func(v Vote) int {
		if v.Turning == (v.State == VoteDown) {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.State, b.State), worse(a)-worse(b))
}

// AddressesToGive returns which addresses of one family of a host an ALIAS gives, and whether all of them are down.
// before is the last result. It takes the first of these that has any:
//
//	addresses that are up
//	addresses that are lossy
//	while some wait for their first probe: the last result, without those that are down now
//	addresses without a vote
//	all addresses
func AddressesToGive(addresses []Probed, before []netip.Addr) (given []netip.Addr, dead bool) {
	where := func(fits func(Probed) bool) (list []netip.Addr) {
		for _, a := range addresses {
			if fits(a) {
				list = append(list, a.Addr)
			}
		}
		return list
	}
	in := func(state VoteState) []netip.Addr {
		return where(func(a Probed) bool { return a.Voted && a.Vote.State == state })
	}

	var bridge []netip.Addr
	if down := in(VoteDown); slices.ContainsFunc(addresses, func(a Probed) bool { return a.Pending }) {
		bridge = slices.DeleteFunc(slices.Clone(before), func(addr netip.Addr) bool {
			return slices.Contains(down, addr)
		})
	}
	for _, list := range [][]netip.Addr{in(VoteUp), in(VoteLossy), bridge, where(func(a Probed) bool { return !a.Voted })} {
		if len(list) > 0 {
			return list, false
		}
	}
	return in(VoteDown), len(addresses) > 0
}
