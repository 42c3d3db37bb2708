package state

import (
	"os"
	"slices"
	"sync/atomic"
	"time"

	"leeward/cmd/leeward/internal/config"
)

// The stages of a node's set-up. A node that is not one of several in cluster.nodes has none.
const (
	Unknown = "unknown" // it is not known to have heard another node
	Empty   = "empty"   // the same, and it began with the files of leeward init: it is a standby, or was reinstalled
	Waiting = "waiting" // it is the primary of a new cluster
	Joined  = "joined"  // it has heard another node
	Done    = "done"    // the same, and there is no next step to show
)

const setupFile = "setup.json"

// MarkNew dates a new gossip key to the full hour. A reinstalled primary has the same files as a new one, but there the
// date is old, or that of a copy. If this fails, status asks for leeward recover --new.
func MarkNew(key string) { _ = os.Chtimes(key, time.Time{}, time.Now().Truncate(time.Hour)) }

// Setup is the stage of a node's set-up.
type Setup struct {
	disk  Directory
	stage atomic.Value
}

// Open reads the stage, or chooses the first. Call it before the dynamic records are opened.
func (s *Setup) Open(d Directory, node string, c *config.Cluster) error {
	if s.disk = d; c == nil || len(c.Nodes) < 2 {
		return nil
	}
	kept, err := load[string](d, setupFile)
	if _, used := os.Stat(d.Dynamic()); kept != nil || !os.IsNotExist(used) || c.FirstToken == [32]byte{} {
		s.stage.Store(append(kept, Unknown)[0])
		return err
	}

	if key, err := os.Stat(c.KeyFile); err != nil || c.Nodes[0].Name != node ||
		key.ModTime().UnixNano()%int64(time.Hour) != 0 || time.Since(key.ModTime()).Abs() > 3*time.Hour {
		return s.Enter(Empty)
	}
	_ = os.Chtimes(c.KeyFile, time.Time{}, time.Now()) // if this is not permitted, the mark expires
	return s.Enter(Waiting)
}

// Is reports whether the set-up is at one of these stages.
func (s *Setup) Is(stages ...any) bool { return s != nil && slices.Contains(stages, s.stage.Load()) }

// Enter changes the stage, even if it cannot store it.
func (s *Setup) Enter(stage string) error {
	s.stage.Store(stage)
	return create(s.disk, setupFile, []string{stage})
}
