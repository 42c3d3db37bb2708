package daemon

import (
	"context"
	"time"

	"leeward/dnsserver"
	"leeward/zones"
)

// refusesFor is how long a node refuses queries before it ends, once it knows that it is no node any more. Resolvers
// wait for a closed port, but after REFUSED they ask the next name server at once. After its end, the service manager
// starts it again, with files that the owner may have changed meanwhile.
const refusesFor = time.Minute

// runUntilDismissed returns an error that wraps membership.ErrNoNode if this host is no node any more. Before
// that, it ends the duties of the node, and refuses queries for a while.
func (d *Daemon) runUntilDismissed(ctx context.Context, endDuties func()) error {
	why := d.membership.Run(ctx)
	if why == nil || !d.Ready() {
		return why
	}

	endDuties()
	d.isDismissed.Store(true)
	d.inLoop(ctx, d.renew)
	d.log.Error("refusing all queries, and ending soon", "error", why, "after", refusesFor.String())
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(refusesFor):
		return why
	}
}

// withoutZones returns a view that refuses all queries, transfers and updates.
func withoutZones(v dnsserver.View) *dnsserver.View {
	v.Zones, v.Unsigned, v.Private, v.Access = zones.NewSet(), nil, nil, nil
	v.Incomplete = false
	return &v
}
