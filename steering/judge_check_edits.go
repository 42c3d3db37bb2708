package steering

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file keeps verdicts steady during an edit of check=, while some nodes still have the old check.

// inheritedVerdicts returns the previous verdicts for new services that replace others. An edit of check= creates new
// services, but the servers stay the same. So a new service starts with the verdict on the one that it replaces.
func inheritedVerdicts(v *Verdicts, f *Facts) map[TargetID]*Verdict {
	if f.Before == nil || f.Before.index.roster == v.index.roster {
		return nil
	}

	gone := map[endpoint]*Verdict{}
	for i := range f.Before.Services {
		s := &f.Before.Services[i]
		worse := gone[s.endpoint()]
		if v.index.roster.find(s.ID) != nil || worse != nil && worse.Measured >= s.Measured {
			continue
		}

		gone[s.endpoint()] = &Verdict{
			State: s.State, Measured: s.Measured, Since: s.Since, Seen: s.Seen, Lossy: s.Lossy,
			answers: s.answers, failure: s.failure, measuredSince: s.measuredSince, lastConnected: s.lastConnected,
			inherited: true, former: s.ID, newVoters: f.Now,
		}
	}

	heirs := map[TargetID]*Verdict{}
	for e, verdict := range gone {
		for _, s := range v.index.roster.with(e) {
			if s.byAddress && f.Before.OfService(s.ID) == nil {
				heirs[s.ID] = verdict
			}
		}
	}
	return heirs
}

// NamePort adds the address and port to vote, which is this node's own. It does so if the port is closed or silent, and
// another node does not have the same checks. That node then counts the vote for all its checks of the port. Without
// such votes, a node that runs on the server itself would never notice a firewall.
//
// NamePort uses the fields Self, Before, Sheets and Stale of f.
func (n *Network) NamePort(vote Vote, r *Roster, f *Facts) Vote {
	portFails := vote.State != VoteUp && (vote.unanswered() || vote.Detail == refused)
	if !portFails || !f.checksDiffer(r, vote.Target) {
		return vote
	}

	s, fault := r.find(vote.Target), portRefuses
	if s == nil || f.Before == nil {
		return vote
	}

	if vote.Silent() {
		if fault = portSilent; f.Before.trust[f.Self.Name][s.family()].doubts(vote) {
			fault = portDoubted
		}
	}
	if detail := fmt.Sprintf("%s port %d %s", s.Label(), n.portOf(s), fault); len(detail) <= 64 {
		vote.Detail = detail
	}
	return vote
}

// checksDiffer reports whether a node that is heard may lack a service.
func (f *Facts) checksDiffer(r *Roster, id TargetID) bool {
	return slices.ContainsFunc(f.Sheets, func(h Heard) bool { return h.Age <= f.Stale && !r.sharedBy(&h, id.Bucket()) })
}

// The following words end the Detail of a vote that names a port. Earlier releases read "unreachable" as silence.
const (
	portSilent  = "unreachable"
	portDoubted = "seems unreachable" // the observer may be the cause: other nodes react, but do not count the vote
	portRefuses = "refuses"

	refused = "connection refused"
)

// namedPort returns the address or host, and the port, that NamePort has put into a vote.
func (v Vote) namedPort() (e endpoint, port string, ok bool) {
	host, rest, _ := strings.Cut(v.Detail, " port ")
	port, fault, _ := strings.Cut(rest, " ")
	if fault != portSilent && fault != portDoubted && fault != portRefuses {
		return e, "", false
	}

	if e.addr, _ = netip.ParseAddr(host); !e.addr.IsValid() {
		e.host = host
	}
	return e, port, true
}

// Concerned returns this node's services for which a vote of another node counts.
func (n *Network) Concerned(vote Vote, r *Roster) []TargetID {
	e, port, ok := vote.namedPort()
	if !ok || r.find(vote.Target) != nil {
		return []TargetID{vote.Target}
	}

	var list []TargetID
	for _, s := range r.with(e) {
		if s.Check != "" && s.byAddress && fmt.Sprint(n.portOf(s)) == port {
			list = append(list, s.ID)
		}
	}
	return list
}

// translateSheets returns the sheets as if all nodes had this node's checks. Two kinds of votes can be translated:
// votes that name a port, and votes on a check that this node has replaced.
func translateSheets(v *Verdicts, f *Facts) []Heard {
	own := map[TargetID][]TargetID{} // this node's services, by the ID in such a vote
	for i := range f.Sheets {
		for vote := range f.Sheets[i].votes() {
			if _, _, ok := vote.namedPort(); ok && own[vote.Target] == nil {
				own[vote.Target] = v.network.Concerned(vote, v.index.roster)
			}
		}
	}

	for i := range f.Before.listedServices() {
		s := &f.Before.Services[i]
		votesOnIt := func(h Heard) bool { _, ok := h.voteOn(s.former); return ok }
		if s.former != 0 && v.index.roster.find(s.former) == nil && slices.ContainsFunc(f.Sheets, votesOnIt) {
			own[s.former] = append(own[s.former], s.ID)
		}
	}

	if len(own) == 0 {
		return f.Sheets
	}

	sheets := slices.Clone(f.Sheets)
	for i, h := range f.Sheets {
		sheets[i].Sheet = new(*h.Sheet)
		if sheets[i].Sheet.Votes = h.translated(h.Sheet.Votes, own); h.Bulletin != nil {
			sheets[i].Bulletin = &Bulletin{h.Bulletin.Buckets, h.translated(h.Bulletin.Votes, own)}
		}
	}
	return sheets
}

// translated returns votes, plus copies that refer to this node's checks. own maps the observer's check IDs to this
// node's. If the observer also votes on this node's own check, that vote wins. A vote that reports a wrong page is not
// copied, because it says nothing about another check.
func (h *Heard) translated(votes []Vote, own map[TargetID][]TargetID) (list []Vote) {
	for _, vote := range votes {
		id, trusted := vote.Target, vote.State == VoteUp || vote.unanswered() || vote.Detail == refused
		if _, _, ok := vote.namedPort(); ok {
			trusted = !strings.HasSuffix(vote.Detail, portDoubted)
			if vote.Silent() {
				vote.Detail = "timeout"
			} else {
				vote.Detail = refused
			}
		}

		list = append(list, vote)
		for _, vote.Target = range own[id] {
			if _, has := h.voteOn(vote.Target); trusted && !has {
				list = append(list, vote)
			}
		}
	}

	slices.SortStableFunc(list, byTarget)
	return slices.CompactFunc(list, func(a, b Vote) bool { return a.Target == b.Target })
}
