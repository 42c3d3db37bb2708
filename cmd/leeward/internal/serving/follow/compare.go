package follow

import (
	"maps"
	"slices"

	"leeward/cluster"
	"leeward/zones"
	"leeward/zones/transfer"
)

// list is the parsed zone list of a followed node.
type list struct {
	from     *zones.Zone
	versions map[zones.Name]version
	private  []zones.Name
}

// read parses this node's copy of a followed node's list. It parses each version only once.
func (f *Follower) read(node string, from *zones.Zone) list {
	if f.lists[node].from != from {
		f.lists[node] = parseList(from)
	}
	return f.lists[node]
}

func parseList(from *zones.Zone) list {
	l := list{from: from, versions: map[zones.Name]version{}}
	if from != nil && from.Unready() == "" {
		members, _ := transfer.Members(from) // ignores errors in the list: the status of the secondary zone shows them
		for _, m := range members {
			l.versions[m.Origin] = parseVersion(m.Version)
			if m.Private {
				l.private = append(l.private, m.Origin)
			}
		}
	}
	return l
}

// Private returns the zones that followed nodes list as private, each with one of these nodes.
func (f *Follower) Private() map[zones.Name]string {
	now, nodes := f.opts.Current()
	private := map[zones.Name]string{}
	for _, node := range nodes {
		for _, origin := range f.read(node, now.Set.Zone(ListName(node))).private {
			private[origin] = node
		}
	}
	return private
}

// compare finds zones that are older here than on a followed node. It requests these zones, and also returns them.
//
//	the followed node has                the zone here                      then
//	a newer list                         any                                the list is requested
//	the same version, or none            any                                nothing
//	another version                      transferred from that node         the zone is requested; counts as behind
//	another version                      from elsewhere                     nothing; see findConflicts
func (f *Follower) compare(node string, set *zones.Set, members []cluster.Member) (lags []cluster.Lag) {
	at := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Name == node })
	if at < 0 {
		return nil
	}
	origin := ListName(node)
	newest, here := version{serial: members[at].Zones.Edition}, version{serial: versionOf(set.Zone(origin)).serial}
	if newest.serial != 0 && newest != here {
		f.request(origin, newest, here)
		lags = append(lags, cluster.Lag{Zone: "(list of " + node + ")", Serial: here.serial, Newest: newest.serial})
	}
	versions := f.read(node, set.Zone(origin)).versions
	for _, zone := range slices.Sorted(maps.Keys(versions)) {
		theirs, ours := versions[zone], versionOf(set.Zone(zone))
		source, transferred := f.opts.Secondaries.Source(zone)
		switch {
		case theirs.sameContent(version{}):
		case theirs.sameContent(ours):
			delete(f.requests, zone)
		case transferred && source == origin:
			f.request(zone, theirs, ours)
			lags = append(lags, cluster.Lag{Zone: zone.String(), Serial: ours.serial, Newest: theirs.serial})
		}
	}
	return lags
}

// findConflicts finds zones that are edited in two places: in files on two followed nodes, or on a followed node and here. Zones from a
// primary are never in conflict.
func (f *Follower) findConflicts(nodes []string, now *Zones) {
	found, set := []string{}, now.Set
	own := make(map[zones.Name]bool, len(f.own))
	for _, zone := range f.own {
		own[zone] = true
	}
	byList := make(map[zones.Name]string, len(nodes))
	for _, node := range nodes {
		byList[ListName(node)] = node
	}
	for _, node := range nodes {
		for zone, theirs := range f.lists[node].versions {
			if !now.counts(node, zone) {
				continue
			}
			ours, place := versionOf(set.Zone(zone)), "here"
			if !own[zone] {
				source, _ := f.opts.Secondaries.Source(zone)
				place = byList[source]
				ours = f.lists[place].versions[zone]
			}
			if place == "" || place == node || theirs.fromPrimary || ours.fromPrimary || theirs.sameContent(version{}) || theirs.sameContent(ours) {
				continue
			}
			found = append(found, conflict{zone, ours, theirs, place, node}.String())
		}
	}
	slices.Sort(found)
	publish(&f.conflicts, found, f.opts.Logger)
}
