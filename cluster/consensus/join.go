package consensus

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

// applicant is a node that asks to become a member.
type applicant = struct {
	Name    string
	Cluster string // the name of its cluster
	Empty   bool   // it has no entries
}

// joinWithin limits how long a leader may take to accept a new member. It includes the wait until the leader is ready.
const joinWithin = ioTimeout / 2

var errOtherCluster = errors.New("this node has the log of another cluster")

// Join makes a node a member, and returns the name of the cluster. It fails unless this node leads.
//
// A voter without entries has lost its directory, and has forgotten the entries that it confirmed. If it kept its vote,
// entries could be lost. So Join removes it and adds it as a new member, which gets its vote back later.
func (s *service) Join(a applicant, cluster *string) error {
	ctx, cancel := context.WithTimeout(s.ctx, joinWithin)
	defer cancel()

	s.log.wait(ctx, func() bool { return s.log.lead != nil && s.log.lead.decides })
	session := s.log.leading()
	if session == nil {
		return ErrNotLeader
	}

	return session.confirm(ctx, func() error {
		*cluster = session.cluster
		if !a.Empty && a.Cluster != session.cluster {
			return errOtherCluster
		}

		id := raft.ServerID(a.Name)
		members := session.raft.GetConfiguration().Configuration().Servers
		i := slices.IndexFunc(members, func(m raft.Server) bool { return m.ID == id })
		if i >= 0 && a.Empty && members[i].Suffrage == raft.Voter {
			if err := session.raft.RemoveServer(id, 0, 0).Error(); err != nil {
				return err
			}
			i = -1
		}

		if i >= 0 {
			return nil
		}
		return session.raft.AddNonvoter(id, raft.ServerAddress(a.Name), 0, 0).Error()
	})
}

// askToJoin asks the leader for the log, and returns the name of the cluster.
func (l *Log) askToJoin(ctx context.Context, leader string, a applicant) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()

	cluster := new(string)
	if _, err := l.streams.call(ctx, leader, "Join", a, cluster); err != nil {
		return "", err
	}
	return *cluster, nil
}

// rejoin asks the leader to make this node a member again, if this node has a log but no leader sends to it. The node
// may have been away for so long that the others have removed it.
func (l *Log) rejoin(ctx context.Context) {
	a, leader := applicant{Name: l.Self}, ""
	l.mu.Lock()
	if l.session != nil && l.leader == "" {
		a.Cluster = l.session.cluster
		for _, c := range l.contacts {
			if c.greeting.Leader != "" && c.greeting.Leader != l.Self {
				leader = c.greeting.Leader
			}
		}
	}
	l.mu.Unlock()

	if leader == "" {
		return
	}
	if _, err := l.askToJoin(ctx, leader, a); err != nil {
		l.Logger.Debug("could not get the log of dynamic zones", "leader", leader, "error", err)
	}
}
