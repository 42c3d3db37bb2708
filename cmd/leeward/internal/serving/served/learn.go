package served

import (
	"context"
	"errors"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/serving/follow"
	"leeward/internal/util"
	"leeward/zones"
)

// copyID names a follower's copy of a zone or, without an origin, all its copies.
type copyID struct {
	node   string
	origin zones.Name
}

// learnTime limits LearnFirst.
const learnTime = 3 * time.Second

// LearnFirst calls Learn before the first answer of a node with a new disk. Followers cannot ask for zones until then.
// Any goroutine may call it.
func (c *Chain) LearnFirst(ctx context.Context, publish func()) {
	if !c.newDisk || c.disk == "" || c.Store.Set().Len() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, learnTime)
	defer cancel()

	self := c.Settings().Config.Node.Name
	isUnheard := func(m cluster.Member) bool { return m.Name != self && m.State == cluster.Alive && m.Zones.Edition == 0 }
	util.Poll(ctx, learnTime, 20*time.Millisecond, func() bool {
		return !slices.ContainsFunc(c.Cluster.Members(), isUnheard)
	})
	for _, m := range c.Cluster.Members() {
		for _, origin := range c.Follower.Copied(ctx, m) {
			if c.Learn(ctx, m.Name, origin, publish) != nil { // the first transfer tries again
				break
			}
		}
	}
}

// Learn runs before a follower gets a zone, and an error stops the transfer. This node may have lost its disk, or
// returned with an old one. So once after each start it fetches the copy that it is about to replace, and adopts that
// if its file would lose records. publish must put changed zones into service. Any goroutine may call it.
func (c *Chain) Learn(ctx context.Context, node string, origin zones.Name, publish func()) error {
	z, file := c.Current(), c.Store.Set().Zone(origin)
	_, compared := c.compared.Load(copyID{node, origin})
	_, unreachable := c.compared.Load(copyID{node: node})
	if compared || unreachable || file == nil || c.disk == "" || !c.Settings().Config.Zones.Hold || z.LeftBehind(origin) {
		return nil
	}

	// A file from before a move is no copy. The view hides it, but that of release 0.4 does not.
	home, members := z.records.Home(origin).Node, c.Cluster.Members()
	members = util.Filter(members, func(m cluster.Member) bool { return m.Version != "" && m.State != cluster.Left })
	mixed := slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Version != members[0].Version })
	if home != "" && home != c.Settings().Config.Node.Name {
		publish()
		return nil
	} else if home != "" && mixed {
		return nil
	}

	if _, busy := c.comparing.LoadOrStore(copyID{node, origin}, true); busy { // two nodes may ask each other
		return errors.New("the copy is being compared")
	}
	defer c.comparing.Delete(copyID{node, origin})

	theirs, err := c.Follower.CopyOn(ctx, node, origin)
	if errors.Is(err, follow.ErrOneWay) { // it must still get edits
		c.Logger.Warn("cannot fetch the copies of a follower: the files here replace them", "node", node, "error", err)
		origin = ""
	} else if err != nil {
		return err
	}

	forgotten := theirs != nil && file.Forgets(theirs)
	if forgotten {
		theirs = c.Follower.Newest(ctx, theirs, home != "")
	}

	c.adopting.Lock()
	defer c.adopting.Unlock()
	if forgotten && c.Store.Adopt(theirs) {
		publish()
	}
	c.compared.Store(copyID{node, origin}, true)
	return ctx.Err()
}
