package consensus

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// machine adapts a Machine to Raft. It remembers the index of the last applied entry, and writes that index at the
// start of each snapshot. So the Machine does not return to an older state when the directory is opened again.
type machine struct {
	Machine
	applied uint64
	cluster string      // name of the cluster that the applied entries are from; empty at first
	refused error       // why the Machine refused the next entry; nil: it refused none
	fail    func(error) // ends the session
}

// begin prepares the machine for a new session. Calling fail ends that session.
func (m *machine) begin(fail func(error)) { m.refused, m.fail = nil, fail }

// continueIn checks that the next entries come from the same cluster as the applied ones.
func (m *machine) continueIn(cluster string) error {
	if m.cluster != "" && m.applied > 0 && !sameLine(m.cluster, cluster) {
		return errors.New("the directory has been replaced: restart this node")
	}
	m.cluster = cluster
	return nil
}

func (m *machine) Apply(entry *raft.Log) any {
	if entry.Index <= m.applied || m.refused != nil {
		return nil
	}

	if m.refused = m.Machine.Apply(entry.Data); m.refused != nil {
		m.fail(m.refused)
		return nil
	}
	m.applied = entry.Index
	return nil
}

// StoreConfiguration makes Raft pass changes of its members to the machine. Without this method, Raft would take no
// snapshot while such a change is the last entry.
func (m *machine) StoreConfiguration(uint64, raft.Configuration) {}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.refused != nil {
		return nil, m.refused
	}
	if f, ok := m.Machine.(freezer); ok {
		return snapshot{m.applied, f.Freeze()}, nil
	}
	state := slices.Clone(m.Machine.Snapshot())
	return snapshot{m.applied, func() []byte { return state }}, nil
}

func (m *machine) Restore(source io.ReadCloser) error {
	content, err := io.ReadAll(source)
	if err != nil {
		return err
	}
	if len(content) < 8 {
		return errors.New("snapshot is too short")
	}

	applied := binary.BigEndian.Uint64(content)
	if applied < m.applied {
		return nil
	}

	if err := m.Machine.Restore(content[8:]); err != nil {
		m.fail(err)
		return err
	}
	m.applied = applied
	return nil
}

// freezer is a Machine that can encode its present state later, so that entries need not wait for a large snapshot.
type freezer interface{ Freeze() (encode func() []byte) }

// snapshot is the content of a snapshot.
type snapshot struct {
	applied uint64
	encode  func() []byte
}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := binary.Write(sink, binary.BigEndian, s.applied); err != nil {
		return err
	}
	_, err := sink.Write(s.encode())
	return err
}

func (s snapshot) Release() {}
