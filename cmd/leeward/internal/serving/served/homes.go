package served

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/serving/follow"
	"leeward/internal/release"
	"leeward/internal/trouble"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/update"
)

// A zone has one home. After leeward zone convert, the log (see update.Home) or a claim (see claims.go) says which, and
// a node serves:
//
//	the home       the node                                  serves
//	the log        any                                       the log's records
//	a file         has it, or has a copy from that node      that file
//	a file         has served the zone since its start       its last version, until the file arrives
//	a file         has a file from before the move           that file, until the right one arrives
//	was deleted    any                                       nothing, until a node gets a new file: see reopen

// findHomes reads the moves and the claims. Its result has the nodes whose files belong to the moved zones, and the
// nodes to follow.
func (c *Chain) findHomes(z *Zones) *follow.Zones {
	cfg, shared := c.Settings().Config, &follow.Zones{Claims: c.claims.Current()}
	z.moves = c.Records.State()
	z.claims = claimsInForce(shared.Claims, z.moves)
	if c.Clustered { // a node without a cluster may have been renamed
		shared.Homes = z.moves.Homes()
	}

	nodes := map[string]bool{}
	for origin, claim := range z.claims {
		nodes[claim.Node] = true
		if claim.Here.Source != "" {
			shared.Homes[origin] = claim.Here.Source
		}
	}
	for origin, node := range shared.Homes {
		if !nodes[node] && z.moves.Home(origin).Deleted.IsZero() {
			nodes[node] = true
		}
	}
	delete(nodes, cfg.Node.Name)
	shared.Follow(cfg.Zones.Follow, slices.Sorted(maps.Keys(nodes)))
	return shared
}

// splitFiles separates the files of this node from those whose zones have moved to another node. It keeps the second
// kind as a last resort, if there is no copy from that node.
func (c *Chain) splitFiles(z *Zones, shared *follow.Zones, fetched []*zones.Zone) {
	z.lastResort, z.ownFiles, z.formerFiles = nil, map[zones.Name]bool{}, map[zones.Name]bool{}
	for _, file := range c.inFiles() {
		origin := file.Origin()
		if node := shared.Homes[origin]; node == "" || node == c.Settings().Config.Node.Name {
			shared.Files, z.ownFiles[origin] = append(shared.Files, file), true
		} else if !c.hasCopy(fetched, origin, node) && !c.wasRemoved(z, origin, fetched) {
			z.lastResort, z.formerFiles[origin] = append(z.lastResort, file), true
		}
	}
}

// findUnsettled returns the moved zones whose version here may be from a former home. It may have edits that were
// lost, and a higher serial.
func (c *Chain) findUnsettled(z *Zones, homes map[zones.Name]string, fetched []*zones.Zone) map[zones.Name]bool {
	before, unsettled := c.Current().Shared, map[zones.Name]bool{}
	for origin := range z.claims {
		if z.awaitsClaim(origin) {
			unsettled[origin] = true
		}
	}

	for origin, node := range homes {
		hasNewHome := before.Homes != nil && before.Homes[origin] != node
		hasMoved := before.Unsettled[origin] || hasNewHome
		if !hasMoved || node == c.Settings().Config.Node.Name {
			continue
		}
		if !c.Follower.Matches(node, zoneIn(fetched, follow.ListName(node)), zoneIn(fetched, origin)) {
			unsettled[origin] = true
		}
	}
	return unsettled
}

// relayed returns the zones that have moved from this node to another, and stay in its list. Followers that have not
// heard of the move would otherwise drop them.
func (c *Chain) relayed(z *Zones, shared *follow.Zones, fetched []*zones.Zone) (list []*zones.Zone) {
	for origin, node := range shared.Homes {
		wasHere := shared.Claims.Of[origin].Here.Relays || c.Store.File(origin) != ""
		switch copied := zoneIn(fetched, origin); {
		case !wasHere, z.ownFiles[origin], c.isFromPrimary(origin), !z.moves.Home(origin).Deleted.IsZero():
		case c.hasCopy(fetched, origin, node) && !shared.Unsettled[origin]:
			list = append(list, copied)
		case copied != nil, z.formerFiles[origin]:
			list = append(list, zones.Unready(origin, "the zone has moved"))
		}
	}
	return list
}

// isFromPrimary reports whether a zone is fetched from a server that is no followed node.
func (c *Chain) isFromPrimary(origin zones.Name) bool {
	source, isFetched := c.Secondaries.Source(origin)
	return isFetched && !follow.IsInternal(source)
}

// wasRemoved reports whether a moved zone had arrived from its home, whose list no longer has it.
func (c *Chain) wasRemoved(z *Zones, origin zones.Name, fetched []*zones.Zone) bool {
	if node := z.claims[origin].Here.Source; node != "" {
		return c.Follower.Lacks(node, zoneIn(fetched, follow.ListName(node)), origin)
	}

	home := z.moves.Home(origin)
	source, _ := c.Secondaries.Source(origin)
	return source == "" && slices.Contains(home.Replaced, c.Settings().Config.Node.Name) &&
		isReady(zoneIn(fetched, follow.ListName(home.Node)))
}

// LeftBehind reports whether a zone has moved, so that a file of this node is not served.
func (z *Zones) LeftBehind(origin zones.Name) bool {
	if z.home(origin).Node == "" {
		return false
	}

	usesLocalFile := z.ownFiles[origin] || z.formerFiles[origin]
	return z.File(origin) == nil || !usesLocalFile
}

// hasCopy reports whether a zone has arrived from a node.
func (c *Chain) hasCopy(fetched []*zones.Zone, origin zones.Name, node string) bool {
	source, _ := c.Secondaries.Source(origin)
	return source == follow.ListName(node) && isReady(zoneIn(fetched, origin))
}

func isReady(z *zones.Zone) bool { return z != nil && z.Unready() == "" }

// zoneIn returns a zone from the result of Secondaries.Zones, or nil.
func zoneIn(fetched []*zones.Zone, origin zones.Name) *zones.Zone {
	compare := func(z *zones.Zone, origin zones.Name) int { return cmp.Compare(z.Origin(), origin) }
	if at, found := slices.BinarySearchFunc(fetched, origin, compare); found {
		return fetched[at]
	}
	return nil
}

// holdMoved keeps the last version of each zone that has just moved to a file which this node does not serve yet.
func (c *Chain) holdMoved(z Zones) Zones {
	before := c.Current()
	origins := slices.Collect(maps.Keys(before.held))
	if !z.records.SameHomes(before.records) || len(origins) > 0 {
		for origin, node := range z.records.Homes() {
			if before.records.Head(origin) != nil || before.records.Home(origin).Node != node {
				origins = append(origins, origin)
			}
		}
	}

	z.held = map[zones.Name]bool{}
	for _, origin := range origins {
		node := cmp.Or(z.claims[origin].Here.Source, z.records.Home(origin).Node)
		last := before.WithRecords.Zone(origin)
		inLog := z.records.Head(origin) != nil || !z.records.Home(origin).Deleted.IsZero()
		usesLocalFile := z.ownFiles[origin] || z.formerFiles[origin]
		usesCopy := !usesLocalFile && c.hasCopy(c.Secondaries.Zones(), origin, node)
		isFromHome := z.ownFiles[origin] || usesCopy
		arrived := z.Shared.Homes[origin] == node && isFromHome && isReady(z.Chosen.Zone(origin))
		isOnItsWay := c.Clustered && !arrived
		isSettled := !z.waits(origin) && !isOnItsWay
		if node == "" || inLog || last == nil || isSettled {
			continue
		}

		if network := c.Settings().Network; last.Network() != network {
			last = last.Resteer(network)
		}
		z.held[origin] = true
		z.Bases, z.WithRecords = z.Bases.With(before.Bases.Zone(origin)), z.WithRecords.With(last)
	}
	return z
}

// waits reports whether the newest version of a zone is not served yet.
func (z *Zones) waits(origin zones.Name) bool {
	return slices.ContainsFunc(z.Pending, func(p rollout.Pending) bool { return p.Newest.Origin() == origin })
}

// homeTime limits the wait for a new file to reach other nodes.
const homeTime = 15 * time.Second

const homePoll = 20 * time.Millisecond

// AwaitMoved waits for the zones that have moved to a ready node. This node would otherwise begin to answer from its
// former files, and their serials could fall. Any goroutine may call it.
func (c *Chain) AwaitMoved(ctx context.Context) {
	isAwaited := func(m cluster.Member) bool {
		if m.State != cluster.Alive || !m.Ready || m.Name == c.Settings().Config.Node.Name {
			return false
		}
		return c.Follower.HasUnreadClaims(m) || c.Current().expects(m.Name)
	}

	util.Poll(ctx, homeTime, homePoll, func() bool {
		// A move that arrives while the chain runs is stored at once, but in lastResort only after the next run.
		z := c.Current()
		return !slices.ContainsFunc(c.Cluster.Members(), isAwaited) &&
			c.Records.State().SameHomes(z.moves) && c.claims.Current() == z.Shared.Claims
	})
}

// expects reports whether a zone has moved to a node, and is still served in a version from before.
func (z *Zones) expects(node string) bool {
	for origin := range z.Shared.Unsettled {
		if z.claims[origin].Node == node {
			return true
		}
	}
	return slices.ContainsFunc(z.lastResort, func(file *zones.Zone) bool {
		return z.Shared.Homes[file.Origin()] == node && z.moves.Home(file.Origin()).Deleted.IsZero()
	})
}

// OutrunLostEdits keeps the serials of moved zones above those of their former files here, until the context ends.
// It also records that such a file was replaced, and reopens deleted zones.
func (c *Chain) OutrunLostEdits(ctx context.Context) error {
	for range util.Every(ctx, time.Second) {
		if err := c.outrunClaimed(c.Current()); err != nil {
			c.Logger.Debug("cannot save the homes of zones yet", "error", err)
		}
		if c.nodesWithout(release.Moves) != nil {
			continue
		}

		z, self := c.Current(), c.Settings().Config.Node.Name
		for origin := range z.records.Homes() {
			if _, isClaimed := z.claims[origin]; isClaimed {
				continue
			}

			file, base, home := c.Store.Set().Zone(origin), z.Bases.Zone(origin), z.records.Home(origin)
			if base == nil && !home.Deleted.IsZero() && cmp.Or(file, z.Newest.Zone(origin)) != nil {
				c.reopen(z, origin, file)
			} else if file != nil && home.Node != self && z.File(origin) != nil &&
				!slices.Contains(home.Replaced, self) && c.nodesWithout(release.Deletions) == nil &&
				c.hasCopy(c.Secondaries.Zones(), origin, home.Node) {
				_ = c.move(update.Request{Zone: origin, Order: update.Outrun, Node: self}, nil) // or in the next round
			}
			if file == nil || base == nil || !z.LeftBehind(origin) || !zones.Ahead(file.Serial(), base.Serial()+1) {
				continue
			}

			u := update.Request{Zone: origin, Order: update.Outrun, Digest: fmt.Sprint(file.Digest(), file.Serial())}
			if slices.Contains(home.Outrun, u.Digest) {
				continue
			}
			if err := c.move(u, []zones.Record{soaOf(file)}); err != nil {
				c.Logger.Debug("cannot raise the serial of a moved zone yet", "zone", origin.Bare(), "error", err)
			}
		}
	}
	return nil
}

// reopen ends the deletion of a zone that now comes from a primary, or from a file that was written after the deletion
// and has other records than those that were moved. The file may be nil.
func (c *Chain) reopen(z *Zones, origin zones.Name, file *zones.Zone) {
	cfg, home, u := c.Settings().Config, z.records.Home(origin), update.Request{Zone: origin, Order: update.ToFile}
	isNew := file == nil && slices.Contains(c.fromPrimaries(nil), z.Newest.Zone(origin))
	if info, err := os.Stat(c.Store.File(origin)); file != nil && err == nil && info.ModTime().After(home.Deleted) &&
		!slices.Contains(home.Left, file.Digest().String()) {
		unread, err := c.Store.Diff(origin)
		isNew = unread == nil && err == nil
		if len(cfg.Zones.Follow) > 0 || z.Shared.Claims.Of[origin].Node != "" { // otherwise each node has its own copy
			u.Node = cfg.Node.Name
		}
	}
	if isNew {
		_ = c.move(u, nil) // HomeProblems names the file until a later attempt succeeds
	}
}

// movedAdvice says what to do about a zone that is not in service from the file in its home.
func (c *Chain) movedAdvice(origin zones.Name, home string) string {
	self := c.Settings().Config.Node.Name
	repair, end := "start "+home, "restart "+self
	if home == self {
		repair = "put the zone file back on " + self
	} else if file := c.Store.File(origin); file != "" { // a restart would serve it
		end = "remove " + file + ", run leeward reload, and " + end
	}

	to := "api"
	if c.Current().claims[origin].Node != "" { // there may be no log
		to = "file"
	}
	const text = "%s, or keep this version: leeward zone convert %s --to %s. If you have removed the zone, %s"
	return fmt.Sprintf(text, repair, origin.Bare(), to, end)
}

// wasTakenOver reports whether a move has taken along all records of a file.
func (z *Zones) wasTakenOver(file *zones.Zone) bool {
	origin, digest := file.Origin(), file.Digest().String()
	return slices.Contains(z.records.Home(origin).Left, digest) ||
		slices.Contains(z.Shared.Claims.Of[origin].Left, digest)
}

// reportHomesDown says how to edit the zones whose files are on nodes that are down.
func (c *Chain) reportHomesDown(f *api.Findings, z *Zones) {
	for _, node := range z.Shared.Followed {
		if c.isAlive(node) {
			continue
		}

		var names []string
		list := follow.ListName(node)
		for origin, inFile := range z.inFile {
			if source, _ := c.Secondaries.Source(origin); inFile && source == list && isReady(z.File(origin)) {
				names = append(names, origin.Bare())
			}
		}

		const text = "%s has the %s. To edit %s here: leeward zone convert %s --to file"
		if len(names) == 1 {
			f.Add(trouble.HomeDown, node, text, node, "zone file", "it", names[0])
		} else if len(names) > 1 {
			f.Add(trouble.HomeDown, node, text, node, "files of "+util.Plural(len(names), "zone"), "one", "ZONE")
		}
	}
}

// HomeProblems reports files that are not served because their zones have moved. Any goroutine may call it.
func (c *Chain) HomeProblems(f *api.Findings) {
	z := c.Current()
	c.reportHomesDown(f, z)
	c.reportOlderMembers(f, z)

	homes := z.records.Homes()
	for origin, claim := range z.claims {
		homes[origin] = claim.Node
	}
	if len(homes) == 0 {
		return
	}

	unread := map[zones.Name]bool{} // the store still has the version before the last edit
	for s := range c.Store.Status() {
		if s.Error != "" && homes[s.Origin] != "" {
			_, err := os.Stat(s.File)
			unread[s.Origin] = err == nil
		}
	}

	const mostNotes = 3
	removable, earlier := 0, c.nodesWithout(release.Deletions)
	for _, origin := range slices.Sorted(maps.Keys(homes)) {
		name, home, file := origin.Bare(), z.home(origin), c.Store.Set().Zone(origin)
		place := "the file on " + home.Node
		if z.records.Head(origin).ReplacesFile() || !home.Deleted.IsZero() {
			place = "the API"
		}

		switch {
		case z.held[origin] && z.waits(origin):
			f.Add(trouble.ZoneMoved, name,
				"zone %s has moved to %s, which waits like an edit: an older version is served", name, place).
				Do("wait, or serve it now: leeward reload %s", name)
		case z.held[origin], z.File(origin) != nil && (z.formerFiles[origin] || z.awaitsClaim(origin)):
			f.Add(trouble.ZoneMoved, name,
				"zone %s has moved to %s, which is not in service here: an older version is served", name, place).
				Do("%s", c.movedAdvice(origin, home.Node))
		case !home.Deleted.IsZero() && z.Bases.Zone(origin) == nil && z.Newest.Zone(origin) != nil && earlier != nil:
			f.Add(trouble.ZoneMoved, name,
				"zone %s was deleted, but nodes of an earlier release may serve it from a file or a primary", name).
				Do("remove that source of the zone, or upgrade %s", util.FirstFew(earlier, 5, ", "))
		case c.Store.File(origin) == "" || !z.LeftBehind(origin):
		case !home.Deleted.IsZero() && z.records.Head(origin) == nil:
			f.Add(trouble.ZoneMoved, name, "zone %s was deleted: %s is not served", name, c.Store.File(origin)).
				Do("remove that file, and run leeward reload; or change a record in it, to serve the zone again")
		case z.Bases.Zone(origin) == nil:
			f.Add(trouble.ZoneMoved, name,
				"zone %s has moved to %s, which is gone: %s is not served", name, place, c.Store.File(origin)).
				Do("remove that file, and run leeward reload; or put a file on %s", home.Node)
		case file != nil && !unread[origin] && z.wasTakenOver(file):
			if removable++; removable <= mostNotes {
				f.Add(trouble.FileLeftOver, name,
					"zone %s has moved to %s: remove %s, and run leeward reload", name, place, c.Store.File(origin))
			}
		default:
			f.Add(trouble.ZoneMoved, name,
				"zone %s has moved to %s: edits in %s are not served", name, place, c.Store.File(origin)).
				Do("repeat them in %s; then remove that file, and run leeward reload", place)
		}
	}
	if more := removable - mostNotes; more > 0 {
		f.Add(trouble.FileLeftOver, trouble.ThisNode, "the same goes for %s", util.Plural(more, "more zone"))
	}
}
