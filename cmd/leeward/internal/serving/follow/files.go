package follow

import (
	"context"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/zones"
)

// InFile returns a function that reports whether a transferred zone is in a file on a followed node, and does not come
// from a primary there. Its argument was is the result for the last version of the zone. Only the node's loop may call
// InFile.
//
//	the list of the node has the zone      result
//	from a primary                         false
//	from a file, in this version           true
//	no longer, after the loss of its disk  true
//	in another version, or in none         was: the list and the zone do not arrive together
func (f *Follower) InFile(nodes []string, set *zones.Set) func(z *zones.Zone, was bool) bool {
	lists := map[zones.Name]list{}
	for _, node := range nodes {
		lists[ListName(node)] = f.read(node, set.Zone(ListName(node)))
	}

	return func(z *zones.Zone, was bool) bool {
		source, _ := f.opts.Secondaries.Source(z.Origin())
		l, followed := lists[source]
		theirs := l.versions[z.Origin()]
		was = was || f.opts.Secondaries.Lost(z.Origin())
		return followed && !theirs.fromPrimary && (was || theirs != version{} && theirs.sameContent(versionOf(z)))
	}
}

// AwaitCopies waits until all living nodes have a file of this node. It returns those that lack it when the context
// ends. Any goroutine may call it.
func (f *Follower) AwaitCopies(ctx context.Context, file *zones.Zone) (lacking []string) {
	isDone := func(m cluster.Member) bool {
		if m.State != cluster.Alive || !f.canAsk(m) {
			return true
		}
		theirs, err := f.fetch(ctx, m, file.Origin())
		return err == nil && versionOf(theirs) == versionOf(file)
	}

	members := slices.Clone(f.opts.Cluster.Members())
	for {
		if members = slices.DeleteFunc(members, isDone); len(members) == 0 || util.Sleep(ctx, time.Second/4) != nil {
			return util.Map(members, func(m cluster.Member) string { return m.Name })
		}
	}
}
