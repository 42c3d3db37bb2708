package consensus

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// The methods of store that Raft calls.

func (s *store) FirstIndex() (index uint64, err error) {
	err = s.try(func() error { index, err = s.bolt.FirstIndex(); return err })
	return index, err
}

func (s *store) LastIndex() (index uint64, err error) {
	err = s.try(func() error { index, err = s.bolt.LastIndex(); return err })
	return index, err
}

func (s *store) GetLog(index uint64, entry *raft.Log) error {
	err := s.must(func() error { return s.read(index, entry) })
	if errors.Is(err, raft.ErrLogNotFound) {
		return raft.ErrLogNotFound // Raft does not unwrap it
	}
	return err
}

func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *store) StoreLogs(entries []*raft.Log) error {
	return s.try(func() error { return s.bolt.StoreLogs(entries) })
}

func (s *store) DeleteRange(first, last uint64) error {
	return s.try(func() error { return s.bolt.DeleteRange(first, last) })
}

// IsMonotonic makes Raft remove all old entries when it gets a snapshot from the leader. Otherwise there would be a gap
// between them and the next entries.
func (s *store) IsMonotonic() bool { return true }

func (s *store) Set(key, value []byte) error {
	return s.try(func() error { return s.bolt.Set(key, value) })
}

func (s *store) Get(key []byte) (value []byte, err error) {
	err = s.try(func() error { value, err = s.bolt.Get(key); return err })
	return value, err
}

func (s *store) SetUint64(key []byte, value uint64) error {
	return s.must(func() error { return s.bolt.SetUint64(key, value) })
}

func (s *store) GetUint64(key []byte) (value uint64, err error) {
	err = s.try(func() error { value, err = s.bolt.GetUint64(key); return err })
	return value, err
}

// snapshots stores snapshots so that only the user of this process can read them.
type snapshots struct {
	*raft.FileSnapshotStore
	directory string
}

// openSnapshots opens the snapshots in a directory, and removes unfinished ones.
func openSnapshots(directory string, logger hclog.Logger) (*snapshots, error) {
	s := &snapshots{directory: filepath.Join(directory, "snapshots")}
	if err := os.MkdirAll(s.directory, 0o700); err != nil {
		return nil, err
	}

	unfinished, err := filepath.Glob(filepath.Join(s.directory, "*.tmp"))
	if err != nil {
		return nil, err
	}
	for _, path := range unfinished {
		if err := os.RemoveAll(path); err != nil {
			return nil, err
		}
	}

	s.FileSnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(directory, 2, logger)
	return s, err
}

func (s *snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, configured uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, configured, t)
	if err != nil {
		return nil, err
	}
	return sink, os.Chmod(filepath.Join(s.directory, sink.ID()+".tmp"), 0o700)
}
