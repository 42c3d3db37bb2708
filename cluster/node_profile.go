package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/memberlist"

	"leeward/internal/util"
)

// profileRetry is how often a node checks that its note has not aged, or been replaced by that of an earlier process.
const profileRetry = time.Minute

// SetProfile tells all members a value of this node, which they read with Member.Profile. It holds until the next
// process replaces the profile. The name "version" is taken, and all values together must fit into one note.
func (n *Node) SetProfile(name, value string) error {
	if err := n.facts.setProfile(name, value); err != nil {
		return err
	}
	util.Signal(n.newProfile)
	return nil
}

// shareProfile keeps the note with this node's profile up to date, until the context ends.
func (n *Node) shareProfile(ctx context.Context, _ *memberlist.Memberlist) {
	// Wait for the clocks of the members. If this one is far ahead, they would refuse the note and all that replace it.
	select {
	case <-ctx.Done():
	case <-n.ready:
	}
	if util.Sleep(ctx, silence*n.options.Heartbeat) != nil {
		return
	}

	for ctx.Err() == nil {
		if note, isDue := n.facts.dueProfile(n.now()); isDue {
			if _, err := n.Put(note); err != nil {
				n.logger.Debug("cannot share the profile of this node", "error", err)
			}
		}

		select {
		case <-ctx.Done():
		case <-n.newProfile:
		case <-time.After(profileRetry):
		}
	}
}
