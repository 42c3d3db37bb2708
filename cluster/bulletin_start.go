package cluster

import (
	"slices"
	"strings"

	"leeward/steering"
)

// export encodes the bulletin of this node for the process that replaces this one.
func (s *bulletins) export() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []byte(strings.Join(s.log, ""))
}

// resume publishes the bulletin that the previous process has exported.
func (s *bulletins) resume(exported []byte) error {
	changes, err := readChanges(exported)
	if err == nil {
		s.publish(combineChanges(changes).applyTo(&steering.Bulletin{}))
	}
	return err
}

// LacksBulletins reports whether the bulletin of a living member has not arrived. A member without services sends no
// bulletin.
func (n *Node) LacksBulletins() bool {
	peers, s := n.facts.ledgerPeers(), n.bulletins
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(peers, func(p peer) bool {
		return s.copies[p.name] == nil || s.copies[p.name].current == nil
	})
}
