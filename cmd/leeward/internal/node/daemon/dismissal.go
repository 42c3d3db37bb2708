package daemon

import (
	"context"
	"time"

	"leeward/dnsserver"
	"leeward/zones"
)

// refusesFor is how long a node refuses queries before it ends, once it knows that it is no node any more. Resolvers
// wait for a closed port, but after REFUSED they ask the next name server at once. The time is short, because the node
// still accepts commands that reach no other node.
const refusesFor = time.Minute

// runUntilDismissed returns an error that wraps membership.ErrNoNode if this host is no node any more.
func (d *Daemon) runUntilDismissed(ctx context.Context) error {
	why := d.membership.Run(ctx)
	if why == nil || !d.Ready() {
		return why
	}

	d.isDismissed.Store(true)
	d.renewNow()
	d.log.Error("refusing all queries, and ending soon", "error", why, "after", refusesFor.String())
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(refusesFor):
		return why
	}
}

// isShutOut reports whether the other nodes go on without this one. What it sees of them is then not true.
func (d *Daemon) isShutOut() bool { return d.isDismissed.Load() || d.membership.IsLockedOut() }

// withoutZones returns a view that refuses all queries, transfers and updates.
func withoutZones(v dnsserver.View) *dnsserver.View {
	v.Zones, v.Unsigned, v.Private, v.Access = zones.NewSet(), nil, nil, nil
	v.Incomplete = false
	return &v
}
