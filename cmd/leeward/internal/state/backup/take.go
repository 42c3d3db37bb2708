package backup

import (
	"context"
	"fmt"
	"io"
	"time"

	"leeward/cluster"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/serving/dnssec"
	"leeward/cmd/leeward/internal/serving/dynamic"
	"leeward/cmd/leeward/internal/state"
)

// Node has the parts of a running node that go into its backup.
type Node struct {
	Name, Version string
	State         state.Directory
	Cluster       *cluster.Node
	Keys          *dnssec.States
	Records       *dynamic.Records // may be nil
	Config        func() *config.Config
	Living        func() []string // names of the living nodes
	Ready         func() bool
}

// Backup writes a backup. The state that nodes share comes from memory, so it is current even if the disk is full.
func (n Node) Backup(ctx context.Context, to io.Writer) (err error) {
	if !n.Ready() {
		return api.ErrStarting
	}
	if why := n.Records.Lacking(); why != "" {
		return &api.Refusal{Reason: "take the backup on another node, or later: " + why}
	}

	records, stale := n.Records.Backup(ctx)
	b := Backup{Records: records, Head: Head{
		Version:   n.Version,
		Node:      n.Name,
		Taken:     time.Now().UTC().Truncate(time.Second),
		Keys:      n.Keys.All(),
		Overrides: n.Cluster.Overrides(),
		Notes:     n.Cluster.AllNotes(),
	}}
	if stale != nil {
		b.Warning = "the backup may lack the last dynamic updates: " + stale.Error()
	} else if why := n.whyKeysMayBeOld(); why != "" {
		b.Warning = "the backup may lack the last changes of keys: " + why
	}

	if b.Privacy, err = n.State.Privacy(); err == nil {
		b.Files, err = Files(n.State)
	}
	if err != nil {
		return &api.Refusal{Reason: fmt.Sprintf("the server cannot read its state: %v", err)}
	}
	return b.Write(to)
}

// whyKeysMayBeOld returns why other nodes may know newer keys than this one, or "".
func (n Node) whyKeysMayBeOld() string {
	cfg := n.Config()
	if cfg.Cluster == nil || len(cfg.Zones.Signing) == 0 {
		return ""
	}

	switch unread, _ := n.Cluster.LedgerBehind(); {
	case len(cfg.Cluster.Join) > 0 && len(n.Living()) < 2:
		return "this node hears no other"
	case unread > 0:
		return "this node is still reading them from the others"
	}
	return ""
}
