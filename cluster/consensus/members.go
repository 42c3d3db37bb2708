package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	changeEvery = time.Second        // how often the leader compares the members with the list of voting nodes
	forgetAfter = 3 * 24 * time.Hour // how long a member must be gone before it is removed; it can join again
)

// The changes that a leader makes.
const (
	nothing  = ""
	promote  = "let the node vote"
	demote   = "let the node no longer vote"
	forget   = "forget the node"
	handOver = "let another node lead"
)

// nextChange returns the next step that brings Raft's voters closer to the list of voting nodes. No step needs the
// consent of a dead node. No step reduces the number of living voters, unless there are more voters than listed nodes.
//
//	present members                                                    step
//	a dead voter is not listed                                         demote it
//	a voter is not listed, and there are more voters than listed       demote it, but not the leader
//	a listed node does not vote, and lives                             promote it
//	the leader is not listed, and there are more voters than listed    hand over: the next leader demotes this one
//	a node that does not vote has been gone for days                   forget it
//	anything else                                                      nothing
func nextChange(
	members []raft.Server, leader string, listed []string, living, gone map[string]bool,
) (step, node string) {
	voters := 0
	for _, m := range members {
		if m.Suffrage == raft.Voter {
			voters++
		}
	}

	first := func(is func(name string, votes, wanted bool) bool) bool {
		for _, m := range members {
			if node = string(m.ID); is(node, m.Suffrage == raft.Voter, slices.Contains(listed, node)) {
				return true
			}
		}
		node = ""
		return false
	}

	switch more := voters > len(listed); {
	case first(func(name string, votes, wanted bool) bool { return votes && !wanted && !living[name] }):
		return demote, node
	case more && first(func(name string, votes, wanted bool) bool { return votes && !wanted && name != leader }):
		return demote, node
	case first(func(name string, votes, wanted bool) bool { return !votes && wanted && living[name] }):
		return promote, node
	case more && !slices.Contains(listed, leader):
		return handOver, ""
	case first(func(name string, votes, wanted bool) bool { return !votes && gone[name] }):
		return forget, node
	}
	return nothing, ""
}

// changeMembers changes Raft's members until the context ends, one at a time.
func (s *session) changeMembers(ctx context.Context) {
	ticker := time.NewTicker(changeEvery)
	defer ticker.Stop()

	seen := map[string]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.changeMember(ctx, seen)
	}
}

// changeMember makes at most one change. It records in seen when each member was last alive.
func (s *session) changeMember(ctx context.Context, seen map[string]time.Time) {
	l := s.log
	members := s.raft.GetConfiguration().Configuration().Servers
	living, gone := map[string]bool{l.Self: true}, map[string]bool{}
	if l.Members != nil {
		for _, name := range l.Members() {
			living[name] = true
		}
	}

	for _, m := range members {
		name := string(m.ID)
		if _, known := seen[name]; living[name] || !known {
			seen[name] = time.Now()
		}
		gone[name] = time.Since(seen[name]) > forgetAfter
	}

	l.mu.Lock()
	listed := l.listed
	l.mu.Unlock()
	step, name := nextChange(members, l.Self, listed, living, gone)
	if step == nothing {
		return
	}

	l.update(func() { s.pending++ })
	err := s.confirm(ctx, func() error {
		id := raft.ServerID(name)
		switch step {
		case promote:
			return s.raft.AddVoter(id, raft.ServerAddress(name), 0, 0).Error()
		case demote:
			return s.raft.DemoteVoter(id, 0, 0).Error()
		case forget:
			return s.raft.RemoveServer(id, 0, 0).Error()
		}
		return s.raft.LeadershipTransfer().Error()
	})

	if ctx.Err() != nil {
		return // another node leads
	}
	if err != nil {
		l.Logger.Warn("could not change the members of the log of dynamic zones",
			"change", step, "node", name, "error", err)
		if step == handOver {
			s.store.fail(errTransferFailed)
		}
		return
	}

	l.Logger.Info("changed the members of the log of dynamic zones", "change", step, "node", name)
}
