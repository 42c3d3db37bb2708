package membership

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/supervisor"
	"leeward/internal/release"
	"leeward/internal/trouble"
	"leeward/internal/util"
)

// Problems reports removed servers that run, a change of the key that waits, and nodes with another key.
func (k *Keeper) Problems(f *api.Findings) {
	if k.isOff() {
		k.reportOtherKeys(f, nil)
		return
	}

	r, met := k.roster(), k.recentlyMet()
	for _, m := range met {
		r.reportHost(f, m)
	}
	k.reportChange(f, r)

	if k.IsLockedOut() {
		r.reportLockedOut(f, r.self.Name)
	} else {
		k.reportOtherKeys(f, met)
	}
}

// recentlyMet returns one meeting for each host that was not current, and has not become a member since.
func (k *Keeper) recentlyMet() (list []meeting) {
	members := k.node.Members()
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, at := range slices.SortedFunc(maps.Keys(k.met), netip.Addr.Compare) {
		m := k.met[at]
		isBack := m.standing == lockedOut && isLiving(memberNamed(members, m.other.Name))
		if m.counts() && !isBack {
			list = append(list, m.meeting)
		}
	}
	return list
}

// reportHost never advises to switch off a host at an address in the list, which may have got it since the meeting.
func (r roster) reportHost(f *api.Findings, m meeting) {
	name, disable := util.Cut(m.other.Name), supervisor.Here().Disable
	switch {
	case m.standing == lockedOut:
		r.reportLockedOut(f, name)
	case r.lists(m.at):
	case m.standing == removed:
		f.Add(trouble.RemovedServer, m.at.String(), "the former %s still runs at %s, and is kept out", name, m.at).
			Do("switch it off: on %s, run: %s", m.at, disable)
	case m.standing == twin:
		f.Add(trouble.RemovedServer, m.at.String(), "a second machine with the files of %s runs at %s", name, m.at).
			Do("switch it off: on %s, run: %s. If it is not yours, see: docs/running/security.md", m.at, disable)
	}
}

func (r roster) reportLockedOut(f *api.Findings, name string) {
	found := f.Add(trouble.FormerKey, name,
		"node %s has the gossip key and the nodes from before a removal, perhaps from a snapshot, and is cut off", name)
	if (&config.Cluster{Nodes: r.nodes}).Lists(name) {
		found.Do("run leeward join --print on another node, and paste that line on %s into: %s",
			name, supervisor.Here().Join)
	} else {
		found.Do("give %s the gossip key of the other nodes, and restart it", name)
	}
}

// reportChange reports each node that keeps the key of a removed server valid.
func (k *Keeper) reportChange(f *api.Findings, r roster) {
	if len(r.keys.Removed) == 0 {
		return
	}
	const stillValid = "the gossip key of a removed server is still valid: "
	members := k.node.Members()

	switch {
	case !r.isChanging():
		for _, m := range members {
			if isLiving(m) && m.NextKey == r.self.Key && release.Lacks(m.Version, release.Removals) {
				f.Add(trouble.KeyChange, m.Name, stillValid+"node %s accepts it", m.Name).
					Do("run on %s: leeward keys rotate --finish", m.Name)
			}
		}
	case r.keys.Next == nil:
		f.Add(trouble.KeyChange, r.self.Name, stillValid+"node %s has no other", r.self.Name).
			Do("change the key on all nodes: docs/running/security.md")
	default:
		for _, name := range k.progress(r).lacking {
			f.Add(trouble.KeyChange, name, stillValid+"node %s lacks the new one", name).
				Do("%s", k.howToGetKey(r, memberNamed(members, name), name))
		}
	}
}

func (k *Keeper) howToGetKey(r roster, m cluster.Member, name string) string {
	byHand := fmt.Sprintf("copy %s from %s to %s, and run there: leeward keys rotate FILE",
		config.NextKeyFile(k.opts.Config.Cluster.KeyFile), r.self.Name, name)

	switch {
	case !(&config.Cluster{Nodes: r.nodes}).Lists(name):
		return byHand + ". If it is gone for good, run on each node: leeward keys rotate --finish --force"
	case release.Lacks(m.Version, release.Removals):
		return byHand
	case r.awaitsSuccessor(name) && m.Name == "":
		return fmt.Sprintf("set up the new %s: run leeward join --print on %s, and paste that line there into: %s",
			name, r.self.Name, supervisor.Here().Join)
	case !isLiving(m):
		return fmt.Sprintf("start %s, and run there: leeward sync. If it is gone for good: leeward node remove %[1]s",
			name)
	}
	return fmt.Sprintf("run on %s: leeward sync", name)
}

// awaitsSuccessor reports whether a node was replaced, and the change of the key still waits.
func (r roster) awaitsSuccessor(name string) bool {
	isIt := func(s server) bool { return s.Name == name }
	return slices.ContainsFunc(r.removedWith(cluster.FingerprintOf(r.keys.Key)), isIt)
}

// Explains reports whether Problems says why a listed node is not heard.
func (k *Keeper) Explains(name string) bool {
	if k.isOff() {
		return false
	}
	isLockedOut := func(m meeting) bool { return m.other.Name == name && m.standing == lockedOut }
	if k.IsLockedOut() || slices.ContainsFunc(k.recentlyMet(), isLockedOut) {
		return true
	}

	r := k.roster()
	return r.awaitsSuccessor(name) || slices.ContainsFunc(r.learned, func(s server) bool { return s.Name == name })
}

// reportOtherKeys reports the peers with another gossip key, unless a meeting has shown why.
func (k *Keeper) reportOtherKeys(f *api.Findings, met []meeting) {
	peers, _ := k.node.Obstacles()
	peers = util.Filter(peers, func(peer netip.AddrPort) bool {
		return !slices.ContainsFunc(met, func(m meeting) bool { return m.at == peer.Addr() })
	})
	if len(peers) == 0 {
		return
	}

	node := k.opts.Config.Node.Name
	list := util.FirstFew(util.Map(peers, netip.AddrPort.String), 4, ", ")
	f.Add(trouble.GossipKey, node,
		"the gossip keys differ: node %s shares neither zones nor votes with %s", node, list).
		Do("copy cluster.key_file from the node with the right zones to the other, and restart that one")
}
