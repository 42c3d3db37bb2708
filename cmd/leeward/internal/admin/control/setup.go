package control

import (
	"context"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/util"
)

// Waiting reports whether this is the primary of a new cluster, which no other node has joined yet.
func (c *Control) Waiting() bool { return c.Setup.Is(state.Waiting) && len(c.Cluster.Members()) == 1 }

// setupProblems adds the next step after leeward init. Only the missing standby is a warning.
func (c *Control) setupProblems(f *api.Findings) {
	cl, to := c.Config.Cluster, c.Current().Config.Incidents
	if c.Waiting() {
		f.Warn("waiting for %s to join", cl.Nodes[1].Name).
			Do("open port %d (UDP and TCP) between the nodes, and run on %s: leeward join", cl.Listen.Port(), cl.Nodes[1].Name)
	}
	if cl != nil && cl.FirstToken != [32]byte{} && len(to.Webhooks)+len(to.Exec) == 0 {
		f.Note("nobody is notified of a failure: set incidents.webhooks (docs/reference/notifications.md)")
	}
}

// FollowSetup records that another node has joined.
func (c *Control) FollowSetup(ctx context.Context) error {
	enter := func(stage string) {
		if err := c.Setup.Enter(stage); err != nil {
			c.Logger.Warn("cannot save the stage of the set-up", "error", err)
		}
	}
	for c.Setup.Is(state.Unknown, state.Empty, state.Waiting) && util.Sleep(ctx, time.Second) == nil {
		if heard := len(c.Cluster.Members()) > 1; heard && c.Setup.Is(state.Unknown) {
			enter(state.Done)
		} else if heard {
			enter(state.Joined)
		}
	}
	return nil
}
