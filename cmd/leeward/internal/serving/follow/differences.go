package follow

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"leeward/cluster"
	"leeward/internal/util"
	"leeward/zones"
	"leeward/zones/transfer"
)

// Nodes that do not follow each other should have the same zone files. A difference is reported only if it lasts, because files differ
// for a while when a change is deployed node by node.
const (
	compareEvery = 5 * time.Second  // after a change
	repeatEvery  = 30 * time.Second // otherwise, because a comparison may fetch long lists
	reportAfter  = 8 * time.Second
	mostZones    = 3 // one sentence names at most this many zones, and counts the rest
)

// difference is a zone that is in files on this node and on others, but with different contents.
type difference struct {
	nodes        string // nodes with the other content
	zone         zones.Name
	here, theirs uint32 // serials
}

// Differences contains the results of the last comparison, each with the time when it was first found.
type Differences map[difference]time.Time

// compareAgain returns the differences after another comparison. If a difference has changed, for example because one more node has the
// edit, its time begins again.
func (d Differences) compareAgain(found []difference, now time.Time) Differences {
	compareAgain := Differences{}
	for _, one := range found {
		since, known := d[one]
		if !known {
			since = now
		}
		compareAgain[one] = since
	}
	return compareAgain
}

// describeLasting describes the differences that have lasted, in one sentence per group of nodes.
func (d Differences) describeLasting(now time.Time) []string {
	byNodes := map[string][]string{}
	for one, since := range d {
		if now.Sub(since) >= reportAfter {
			byNodes[one.nodes] = append(byNodes[one.nodes], fmt.Sprintf("%s (serial %d here, %d there)", one.zone.Bare(), one.here, one.theirs))
		}
	}
	sentences := []string{}
	for nodes, list := range byNodes {
		slices.Sort(list)
		listed := util.FirstFew(list, mostZones, ", ")
		sentences = append(sentences, fmt.Sprintf("zones differ from those on %s: %s", nodes, listed))
	}
	slices.Sort(sentences)
	return sentences
}

// Run compares the zone files of the nodes regularly until the context ends.
func (f *Follower) Run(ctx context.Context) error {
	var found Differences
	var last state
	var changed, compared time.Time
	for now := range util.Every(ctx, compareEvery) {
		here, _ := f.opts.Current()
		serials := util.Map(f.opts.Cluster.Members(), func(m cluster.Member) uint32 { return m.Zones.Edition })
		if present := (state{here, serials}); !present.same(last) {
			last, changed = present, now
		}

		if compared.Sub(changed) < reportAfter || now.Sub(compared) >= repeatEvery {
			found, compared = f.FindDifferences(ctx, found, now), now
		}
	}
	return nil
}

// FindDifferences compares the zone files of this node with those of the other nodes, and publishes the differences that have lasted.
func (f *Follower) FindDifferences(ctx context.Context, before Differences, now time.Time) Differences {
	here, followed := f.opts.Current()
	var found []difference
	for _, group := range f.otherFiles(here.Files, followed) {
		found = append(found, f.compareFiles(ctx, group, here.Files)...)
	}
	next := before.compareAgain(found, now)
	publish(&f.differences, next.describeLasting(now), f.opts.Logger)
	return next
}

// otherFiles returns the living nodes whose zone files differ from the given ones, in groups with the same files. It omits followed
// nodes, which compare() checks.
func (f *Follower) otherFiles(files []*zones.Zone, followed []string) (groups [][]cluster.Member) {
	if len(files) == 0 {
		return nil
	}
	at := map[uint16]int{}
	for _, m := range f.opts.Cluster.Members() {
		hash := uint16(m.Zones.Edition)
		if !f.canAsk(m) || m.State != cluster.Alive || m.Zones.Edition == 0 ||
			hash == fileHash(files) || hash == fileHash(nil) || slices.Contains(followed, m.Name) {
			continue
		}
		i, known := at[hash]
		if !known {
			i, at[hash] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], m)
	}
	return groups
}

// compareFiles compares zones with those of a group of nodes. It fetches only the list of the first node, because all nodes of the
// group have the same files.
func (f *Follower) compareFiles(ctx context.Context, group []cluster.Member, files []*zones.Zone) (found []difference) {
	list, err := f.fetch(ctx, group[0], ListName(group[0].Name))
	if err != nil {
		f.opts.Logger.Debug("cannot compare zones with those of a node", "node", group[0].Name, "error", err)
		return nil
	}
	here := make(map[zones.Name]version, len(files))
	for _, z := range files {
		here[z.Origin()] = versionOf(z)
	}
	names := util.Map(group, func(m cluster.Member) string { return m.Name })
	entries, _ := transfer.Members(list) // ignores errors in the list, because the followers of that node report them
	for _, e := range entries {
		ours, theirs := here[e.Origin], parseVersion(e.Version)
		if ours.digest != "" && theirs.digest != "" && !theirs.fromPrimary && ours.digest != theirs.digest {
			found = append(found, difference{strings.Join(names, ", "), e.Origin, ours.serial, theirs.serial})
		}
	}
	return found
}
