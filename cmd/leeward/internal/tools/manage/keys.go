package manage

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/node/share"
	"leeward/cmd/leeward/internal/state"
	"leeward/cmd/leeward/internal/tools/change"
	"leeward/internal/release"
	"leeward/internal/util"
)

// changesKey reports whether the job takes a node out of a cluster that has a gossip key.
func (j *job) changesKey() bool { return j.removed != nil && j.cfg.Cluster.Key != nil }

// keyFiles returns the files that begin the change of the gossip key, if the job needs one.
func (j *job) keyFiles() ([]change.File, error) {
	if !j.changesKey() {
		return nil, nil
	}
	inUse, err := change.Server(j.cfg).Keys()
	if err != nil {
		return nil, err
	}

	// A next key that nobody uses yet is replaced, because the server may have it.
	keys := state.Directory(j.cfg.State.Directory).Keyring(j.cfg.Cluster)
	if inUse.InUse == inUse.Next || len(inUse.Turned) > 0 {
		keys = keys.Finished()
	}
	return change.KeyFiles(j.cfg.Cluster.KeyFile, keys.Without(*j.removed, time.Now()))
}

// leftBehind returns the node that a replacement takes out, or nil if its host only changes an address. If a host with
// the node's files runs at the new address, the old one may be a second address of it, and is not barred.
func (n *node) leftBehind(ctx context.Context, next server) *server {
	at := slices.Index(n.otherThan(), next.Name)
	if at < 0 || next.Name == n.cfg.Node.Name || !isOtherHost(n.listed()[at], next) {
		return nil
	}

	old := n.listed()[at]
	answers, _ := share.Ask(ctx, n.cfg, []server{next}, share.Request{}) // after an error there are none
	if slices.ContainsFunc(answers, func(a share.Answer) bool { return a.Err == nil }) {
		old.Addresses = nil
	}
	return &old
}

func isOtherHost(old, next server) bool {
	return !slices.ContainsFunc(old.Addresses, func(a netip.Addr) bool { return slices.Contains(next.Addresses, a) })
}

// wasNode reports whether an address of a server has been in cluster.nodes.
func (n *node) wasNode(s server) bool {
	return slices.ContainsFunc(s.Addresses, func(a netip.Addr) bool {
		hadIt := func(r config.RemovedServer) bool { return slices.Contains(r.Addresses, a) }
		return slices.ContainsFunc(n.cfg.Cluster.Removed, hadIt) || state.Directory(n.cfg.State.Directory).HasListed(a)
	})
}

// addKeyByHand adds the step for the nodes to which leeward sync brings no key.
func (j *job) addKeyByHand(s *steps) {
	if !j.changesKey() {
		return
	}

	needsIt := func(m api.Member) bool {
		isGone := m.Name == j.removed.Name && j.removed.Addresses != nil
		return !isGone && (!j.cfg.Cluster.Lists(m.Name) || release.Lacks(m.Version, release.Removals))
	}
	names := util.Map(util.Filter(j.status.Members, needsIt), func(m api.Member) string { return m.Name })
	if len(names) > 0 {
		s.add("Copy the new gossip key %s to %s, and run there: leeward keys rotate FILE",
			config.NextKeyFile(j.cfg.Cluster.KeyFile), util.Series(names, "and"))
	}
}

// printSecrets says what the disk of a removed server can still do.
func (j *job) printSecrets() {
	if !j.changesKey() {
		return
	}
	j.Printf("The cluster gets a new gossip key. The old one ends as soon as all nodes have the new one.\n")

	var lines []string
	for _, v := range share.ValuesOf(j.cfg.Source) {
		switch {
		case v.Change == "" || v.IsGossipKey():
		case len(v.Files) > 0:
			lines = append(lines, fmt.Sprintf("%s, in %s: %s", v.Key, filepath.Base(v.Files[0]), v.Change))
		default:
			lines = append(lines, fmt.Sprintf("%s: %s", v.Key, v.Change))
		}
	}
	if len(lines) > 0 && j.removed.Addresses != nil {
		j.Printf("The old disk also has these secrets. If somebody else may get it, change them here, "+
			"reload, and run leeward sync on the other nodes:%s\n", listOf(lines))
	}
}
