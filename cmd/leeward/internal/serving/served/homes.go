package served

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/edits/rollout"
	"leeward/cmd/leeward/internal/serving/follow"
	"leeward/internal/release"
	"leeward/internal/trouble"
	"leeward/internal/util"
	"leeward/steering"
	"leeward/zones"
	"leeward/zones/update"
)

// A zone has one home. After leeward zone convert, the log says which (see update.Home), and a node serves:
//
//	the home       the node                                  serves
//	the log        any                                       the log's records
//	a file         has it, or has a copy from that node      that file
//	a file         has served the zone since its start       its last version, until the file arrives
//	a file         has a file from before the move           that file, until the right one arrives
//	was deleted    any                                       nothing, until a node gets a new file: see reopen

// homeNodes returns the nodes whose files belong to the moved zones. A node without a cluster may have been renamed.
func (c *Chain) homeNodes(records *update.State) map[zones.Name]string {
	if !c.Clustered {
		return nil
	}
	return records.Homes()
}

// splitFiles separates the files of this node from those whose zones have moved to another node. It returns the second
// kind only if there is no copy from that node.
func (c *Chain) splitFiles(homes map[zones.Name]string) (own, lastResort []*zones.Zone) {
	for _, file := range c.inFiles() {
		if node := homes[file.Origin()]; node == "" || node == c.Settings().Config.Node.Name {
			own = append(own, file)
		} else if !c.hasCopy(file.Origin(), node) && !c.wasRemoved(file.Origin()) {
			lastResort = append(lastResort, file)
		}
	}
	return own, lastResort
}

// wasRemoved reports whether a moved zone had arrived from its home, whose list no longer has it.
func (c *Chain) wasRemoved(origin zones.Name) bool {
	home := c.Records.State().Home(origin)
	isList := func(z *zones.Zone) bool { return z.Origin() == follow.ListName(home.Node) && z.Unready() == "" }
	source, _ := c.Secondaries.Source(origin)
	return source == "" && slices.Contains(home.Replaced, c.Settings().Config.Node.Name) &&
		slices.ContainsFunc(c.Secondaries.Zones(), isList)
}

// LeftBehind reports whether a zone has moved, so that a file of this node is not served.
func (z *Zones) LeftBehind(origin zones.Name) bool {
	if z.records.Home(origin).Node == "" {
		return false
	}
	isIn := func(files []*zones.Zone) bool {
		return slices.ContainsFunc(files, func(file *zones.Zone) bool { return file.Origin() == origin })
	}
	return z.File(origin) == nil || !isIn(z.Shared.Files) && !isIn(z.lastResort)
}

// hasCopy reports whether a zone has arrived from a node.
func (c *Chain) hasCopy(origin zones.Name, node string) bool {
	source, _ := c.Secondaries.Source(origin)
	return source == follow.ListName(node) && slices.ContainsFunc(c.Secondaries.Zones(), func(z *zones.Zone) bool {
		return z.Origin() == origin && z.Unready() == ""
	})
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
		node, last := z.records.Home(origin).Node, before.WithRecords.Zone(origin)
		inLog := z.records.Head(origin) != nil || !z.records.Home(origin).Deleted.IsZero()
		arrived := z.Shared.Homes[origin] == node && !slices.Contains(z.lastResort, z.Chosen.Zone(origin)) &&
			z.Chosen.Zone(origin) != nil && z.Chosen.Zone(origin).Unready() == ""
		if node == "" || inLog || last == nil || !z.waits(origin) && (arrived || !c.Clustered) {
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

// AwaitMoved waits for the zones that have moved to a ready node. This node would otherwise begin to answer from its
// former files, and their serials could fall. Any goroutine may call it.
func (c *Chain) AwaitMoved(ctx context.Context) {
	isAwaited := func(m cluster.Member) bool {
		z := c.Current()
		comes := func(f *zones.Zone) bool { h := z.moves.Home(f.Origin()); return h.Node == m.Name && h.Deleted.IsZero() }
		return m.State == cluster.Alive && m.Ready && slices.Contains(c.Settings().Config.Zones.Follow, m.Name) &&
			slices.ContainsFunc(z.lastResort, comes)
	}

	util.Poll(ctx, homeTime, 20*time.Millisecond, func() bool {
		// A move that arrives while the chain runs is in the records at once, but in lastResort only after the next run.
		return c.Records.State().SameHomes(c.Current().moves) && !slices.ContainsFunc(c.Cluster.Members(), isAwaited)
	})
}

// Convert carries out a step of leeward zone convert. Any goroutine may call it.
//
//	to      written    step
//	api     -          the log takes the records of the file
//	file    no         the same; then the log names this node, and the reply has the text for its file
//	file    yes        when all living nodes have that file, the log gives up its records
func (c *Chain) Convert(ctx context.Context, origin zones.Name, r api.ConvertRequest) (api.ConvertedZone, error) {
	result := api.ConvertedZone{Zone: origin.String(), Node: c.Settings().Config.Node.Name, Warnings: []string{}}
	if nodes := c.nodesWithout(release.Moves); nodes != nil {
		return result, &api.Refusal{Reason: "moving a zone needs release 0.4 on all nodes: upgrade " +
			util.FirstFew(nodes, 5, ", ")}
	}

	// An update without changes returns when this node has caught up.
	if done := c.Update(update.Request{Zone: zones.Root, Key: zones.Root}); done.RCode == dns.RcodeServerFailure {
		return result, refusal(done)
	}

	var err error
	switch z := c.Current(); {
	case z.WithRecords.Zone(origin) == nil || z.WithRecords.Zone(origin).Hidden():
		err = fmt.Errorf("zone %s: no such zone is served here", origin.Bare())
	case r.Written:
		err = c.releaseToFile(ctx, origin)
	case r.To == "file" && z.File(origin) != nil && c.FileNode(z, origin) == result.Node:
	case r.To == "file":
		result.Text, err = c.prepareFile(origin, &result)
	default:
		err = c.takeFile(origin, &result)
	}

	if refused := (*api.Refusal)(nil); err != nil && !errors.As(err, &refused) {
		err = &api.Refusal{Reason: err.Error()}
	} else if zone := c.Current().Signed.Zone(origin); err == nil && zone != nil {
		result.Serial = zone.Serial()
	}
	return result, err
}

func refusal(r update.Result) error {
	if r.RCode == dns.RcodeSuccess {
		return nil
	}
	return &api.Refusal{Reason: "the zone cannot be moved: " + r.Why, Later: r.RCode == dns.RcodeServerFailure}
}

// move sends a request with the records of a file.
func (c *Chain) move(u update.Request, records []zones.Record) error {
	u.Key, u.Strict = zones.Root, true
	for _, r := range records {
		r.Owner = r.Owner.Lower()
		u.Changes = append(u.Changes, update.Record{Record: r, Class: dns.ClassINET})
	}
	return refusal(c.Update(u))
}

// FileNode returns the node whose file is served here, or "" if the zone comes from no file.
func (c *Chain) FileNode(z *Zones, origin zones.Name) string {
	cfg := c.Settings().Config
	switch {
	case !z.inFile[origin]:
		return ""
	case slices.ContainsFunc(z.Shared.Files, func(file *zones.Zone) bool { return file.Origin() == origin }):
		return cfg.Node.Name
	}

	source, _ := c.Secondaries.Source(origin)
	if at := slices.Index(follow.ListNames(cfg.Zones.Follow...), source); at >= 0 {
		return cfg.Zones.Follow[at]
	}
	return ""
}

// takeFile moves a zone into the log, unless it is there.
func (c *Chain) takeFile(origin zones.Name, result *api.ConvertedZone) error {
	z := c.Current()
	if z.Fileless(origin) {
		return nil
	}

	file, node := z.File(origin), c.FileNode(z, origin)
	switch {
	case z.held[origin] || slices.Contains(z.lastResort, file): // no newer version is within reach
		file, node = z.WithRecords.Zone(origin), z.records.Home(origin).Node
	case node == "":
		return fmt.Errorf("zone %s comes from a primary: only a zone in a file of a node can be moved", origin.Bare())
	case z.Newest.Zone(origin) != file:
		return fmt.Errorf("an edit of zone %s waits: first accept it with leeward reload %[1]s", origin.Bare())
	}
	if err := errors.Join(file.Bars(origin), c.keepsChecks(z, file)); err != nil {
		return err
	}

	if c.Secondaries.Lost(origin) { // no file is left, so the other nodes can drop their copies
		node = result.Node
	}
	switch rival := c.Follower.Rival(file, node); {
	case rival == "":
	case c.isAlive(rival):
		return fmt.Errorf("%s has another file of zone %s: remove the file that you do not want, and run leeward "+
			"reload on its node", rival, origin.Bare())
	default:
		result.Warnings = append(result.Warnings, fmt.Sprintf("%s has a file with other records, which will not be "+
			"served: leeward status names it when %[1]s is back", rival))
	}

	if node != result.Node && !c.isAlive(node) {
		result.Warnings = append(result.Warnings, fmt.Sprintf("%s has the file, and cannot be reached: the copy with "+
			"serial %d was used. Later edits of the file will not be served. They stay in it, and leeward status "+
			"names it when %[1]s is back", node, file.Serial()))
	}
	for _, r := range update.Hidden(file, z.records) {
		if update.Hides(file, r.Owner, r.Type) != "" {
			result.Warnings = append(result.Warnings, "removed a dynamic record that the file hid: "+r.String())
		}
	}

	named, general := c.Signer.Covers(origin)
	u := update.Request{Zone: origin, Order: update.ToLog, Signed: new(named || general)}
	u.Node, u.Digest = node, file.Digest().String()
	return c.move(u, slices.Collect(file.All()))
}

func (c *Chain) isAlive(node string) bool {
	return slices.ContainsFunc(c.Cluster.Members(), func(m cluster.Member) bool {
		return m.Name == node && m.State == cluster.Alive
	})
}

// keepsChecks returns an error if a zone has checks that only a file may ask for.
func (c *Chain) keepsChecks(z *Zones, file *zones.Zone) error {
	n, author := c.Settings().Network, steering.Stranger
	if z.tokens.customer(file.Origin()) != "" || z.tokens.byEntry[wildcard+zones.Root] != "" {
		author = steering.Customer
	}

	services := file.Services()
	for _, s := range z.WithRecords.Services() { // the addresses of a host are trusted only in a file, see vouches
		if s.Host == "" {
			continue
		}
		trail := z.WithRecords.Follow(zones.HostName(s.Host), func(zones.Name) zones.Name { return "" })
		for _, end := range trail.Ends {
			for _, addr := range end.Set.Addrs() {
				if end.Zone.Origin() == file.Origin() || file.HasService(s) && z.inFile[end.Zone.Origin()] {
					atAddress := s
					atAddress.Host, atAddress.Addr = "", addr
					services = append(services, atAddress)
				}
			}
		}
	}

	for _, s := range services {
		if why := n.RefusesService(s, author); why != "" && n.RefusesService(s, steering.Operator) == "" {
			return fmt.Errorf("outside a zone file, a check would stop: %s", why.AdviceOn(s))
		}
	}
	return nil
}

// prepareFile names this node in the log, so that the others fetch its file. It returns the text for that file.
func (c *Chain) prepareFile(origin zones.Name, result *api.ConvertedZone) (string, error) {
	if err := c.takeFile(origin, result); err != nil {
		return "", err
	}

	// The new file's serial must also be higher than the serial of an earlier file.
	var soa []zones.Record
	if old := c.Store.Set().Zone(origin); old != nil {
		soa = append(soa, soaOf(old))
	}
	if err := c.move(update.Request{Zone: origin, Order: update.ToLog, Node: result.Node}, soa); err != nil {
		return "", err
	}

	// Routers must go on to set their addresses, which a file would lock.
	z, routers := c.Current(), map[zones.Name]bool{}
	for t := range z.tokens.all {
		for _, name := range t.Names {
			routers[name] = true
		}
	}

	var text strings.Builder
	fmt.Fprintf(&text, "$ORIGIN %s\n", origin)
	for _, r := range z.records.ForFile(z.WithRecords.Zone(origin)) {
		data := r.Data()
		if r.Type == dns.TypeSOA {
			fields := strings.Fields(data)
			fields[2] = fmt.Sprint(z.Bases.Zone(origin).Serial() + 1)
			data = strings.Join(fields, " ")
		}
		if !routers[r.Owner] || r.Type != dns.TypeA && r.Type != dns.TypeAAAA {
			owner := strings.TrimSuffix(strings.TrimSuffix(r.Owner.String(), origin.String()), ".")
			fmt.Fprintf(&text, "%-24s %6d %-6s %s\n", cmp.Or(owner, "@"), r.TTL, zones.TypeName(r.Type), data)
		}
	}
	return text.String(), nil
}

func soaOf(z *zones.Zone) zones.Record {
	return zones.Record{Owner: z.Origin(), Type: dns.TypeSOA, TTL: z.SOA().TTL, RData: string(z.SOA().RData(0))}
}

// releaseToFile makes the file of this node the home of a zone, after prepareFile.
func (c *Chain) releaseToFile(ctx context.Context, origin zones.Name) error {
	file := c.Store.Set().Zone(origin)
	if file == nil {
		return fmt.Errorf("zone %s has no file on this node", origin.Bare())
	}

	ctx, cancel := context.WithTimeout(ctx, homeTime)
	defer cancel()
	if nodes := c.Follower.AwaitCopies(ctx, file); len(nodes) > 0 {
		return fmt.Errorf("the file has not reached %s: add %s to zones.follow there, and repeat the command",
			util.FirstFew(nodes, 5, ", "), c.Settings().Config.Node.Name)
	}

	u := update.Request{Zone: origin, Order: update.ToFile, Node: c.Settings().Config.Node.Name}
	return c.move(u, slices.Collect(file.All()))
}

// OutrunLostEdits keeps the serials of moved zones above those of their former files here, until the context ends.
// It also records that such a file was replaced, and reopens deleted zones.
func (c *Chain) OutrunLostEdits(ctx context.Context) error {
	for range util.Every(ctx, time.Second) {
		if c.nodesWithout(release.Moves) != nil {
			continue
		}

		z, self := c.Current(), c.Settings().Config.Node.Name
		for origin := range z.records.Homes() {
			file, base, home := c.Store.Set().Zone(origin), z.Bases.Zone(origin), z.records.Home(origin)
			if base == nil && !home.Deleted.IsZero() && cmp.Or(file, z.Newest.Zone(origin)) != nil {
				c.reopen(z, origin, file)
			} else if file != nil && home.Node != self && z.File(origin) != nil &&
				!slices.Contains(home.Replaced, self) && c.nodesWithout(release.Deletions) == nil &&
				c.hasCopy(origin, home.Node) {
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
	isNew := file == nil && slices.Contains(c.fromPrimaries(cfg, nil), z.Newest.Zone(origin))
	if info, err := os.Stat(c.Store.File(origin)); file != nil && err == nil && info.ModTime().After(home.Deleted) &&
		!slices.Contains(home.Left, file.Digest().String()) {
		unread, err := c.Store.Diff(origin)
		if isNew = unread == nil && err == nil; len(cfg.Zones.Follow) > 0 { // otherwise each node has its own copy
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
	repair, end := "start "+home+" and list it in zones.follow", "restart "+self
	if home == self {
		repair = "put the zone file back on " + self
	} else if file := c.Store.File(origin); file != "" { // a restart would serve it
		end = "remove " + file + ", run leeward reload, and " + end
	}

	const text = "%s, or keep this version: leeward zone convert %s --to api. If you have removed the zone, %s"
	return fmt.Sprintf(text, repair, origin.Bare(), end)
}

// HomeProblems reports files that are not served because their zones have moved. Any goroutine may call it.
func (c *Chain) HomeProblems(f *api.Findings) {
	z := c.Current()
	homes := z.records.Homes()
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
		name, home, file := origin.Bare(), z.records.Home(origin), c.Store.Set().Zone(origin)
		place := "the file on " + home.Node
		if z.records.Head(origin).ReplacesFile() || !home.Deleted.IsZero() {
			place = "the API"
		}

		switch {
		case z.held[origin] && z.waits(origin):
			f.Add(trouble.ZoneMoved, name,
				"zone %s has moved to %s, which waits like an edit: an older version is served", name, place).
				Do("wait, or serve it now: leeward reload %s", name)
		case z.held[origin], slices.Contains(z.lastResort, z.File(origin)):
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
		case file != nil && !unread[origin] && slices.Contains(home.Left, file.Digest().String()):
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
