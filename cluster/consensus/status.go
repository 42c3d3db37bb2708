package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// Status is the state of the log, as this node sees it.
type Status struct {
	Leader   string // empty if unknown
	Majority bool   // a majority of the voting nodes is connected, so entries can be appended
	Index    uint64 // last entry on this node
	// Applied is the last entry that has changed the Machine. After a start, it is lower than Index until there is a
	// leader.
	Applied uint64
	Problem string // why this node does not take part, such as a full disk; empty: it does
	Voters  []Voter
	// Members has the names of all nodes that get the log, and true for those that vote. It differs from Voters while
	// the list of voting nodes changes.
	Members map[string]bool

	Unused    bool // when this node opened its directory, it had a log without entries for the Machine
	Recovered bool // this process has made this node the only voter, at an operator's request
}

// Voter is the state of a voting node, as this node sees it.
type Voter struct {
	Name    string
	Contact time.Time // last answer; zero: none since this node started; this node itself: now
	Problem string    // why the last request failed, or how the node's configuration differs; empty: none
}

// Status returns the state of the log.
func (l *Log) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()

	st := Status{
		Leader:    l.leader,
		Majority:  l.leader != "",
		Problem:   l.problem,
		Unused:    l.unused,
		Recovered: l.recovered,
	}
	if l.session != nil {
		st.Index, st.Applied = l.session.raft.LastIndex(), l.session.raft.AppliedIndex()
		st.Members = map[string]bool{}
		for _, m := range l.session.raft.GetConfiguration().Configuration().Servers {
			st.Members[string(m.ID)] = m.Suffrage == raft.Voter
		}
	}

	for _, name := range l.listed {
		v := Voter{Name: name, Contact: time.Now(), Problem: l.problem}
		if c := l.contacts[name]; c != nil {
			v.Contact, v.Problem = c.time, c.problem
		}
		st.Voters = append(st.Voters, v)
	}
	return st
}
