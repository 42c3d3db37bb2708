package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeatTimeout is how long a node waits for a message from the leader before it starts an election. Each node adds
// a random time of up to the same length. The value tolerates round trips of 200 ms, and nodes that stall for a second.
const heartbeatTimeout = 1500 * time.Millisecond

// reportMissing is the time after which a missing leader is logged.
const reportMissing = 10 * time.Second

// applyDelay is how long other nodes may take to apply an entry that the leader has applied, if no other entry follows.
const applyDelay = 200 * time.Millisecond

// These limits keep a message with several entries small enough to arrive within ioTimeout. Otherwise Raft would repeat
// it forever.
const (
	messageEntries = 16
	messageOctets  = 1 << 20
)

// These limits keep the directory small. If entries are large, the directory grows to a few times their size.
const (
	snapshotEntries  = 1024 // entries after which a snapshot is taken
	trailingEntries  = 1024 // entries that are kept after a snapshot, for nodes that were away for a short time
	snapshotInterval = 10 * time.Second
)

// logName is the subdirectory of Options.Directory that has the entries and snapshots.
const logName = "log"

// session is a period in which Raft runs.
type session struct {
	log       *Log
	directory string
	store     *store
	snapshots *snapshots
	layer     *layer
	transport *transport
	raft      *raft.Raft
	cluster   string // name of the cluster: see clusterKey
	pending   int    // changes that Raft has not confirmed yet; protected by the log's lock

	handedOver bool // this node has handed over the leadership because it stops
}

// isRenamed reports whether the log belongs to a single node whose name has changed. This is common in containers: the
// default name is the host name, and each new container has another host name.
func (s *session) isRenamed() bool {
	servers := s.raft.GetConfiguration().Configuration().Servers
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return slices.Equal(s.log.listed, []string{s.log.Self}) && len(servers) == 1 && string(servers[0].ID) != s.log.Self
}

// start starts Raft.
func (s *session) start(ctx context.Context) (err error) {
	logger := newRaftLogger(s.log.Logger)
	if s.snapshots, err = openSnapshots(s.directory, logger); err != nil {
		return err
	}
	if err := s.removeOldEntries(); err != nil {
		return err
	}
	unused := s.isUnused()
	s.log.update(func() { s.log.unused = unused })

	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(s.log.Self)
	config.Logger = logger
	config.HeartbeatTimeout = heartbeatTimeout + time.Millisecond // see below
	config.ElectionTimeout = heartbeatTimeout + time.Millisecond
	config.LeaderLeaseTimeout = heartbeatTimeout
	config.CommitTimeout = applyDelay
	config.MaxAppendEntries = messageEntries
	config.SnapshotThreshold = snapshotEntries
	config.SnapshotInterval = snapshotInterval
	config.TrailingLogs = trailingEntries
	config.ShutdownOnRemove = false
	config.NoLegacyTelemetry = true

	s.layer = s.log.streams.newLayer()
	s.transport = &transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  s.layer,
		MaxPool: 3,
		Timeout: ioTimeout,
		Logger:  logger,
		// No pipeline: it can block forever after a negative reply, and then Raft cannot stop.
		MaxRPCsInFlight: 1,
	}), s.layer.ctx, s.isOver}

	if err = s.prepare(ctx, config); err == nil {
		err = s.log.machine.continueIn(s.cluster)
	}
	if err == nil {
		s.layer.open(s.cluster)
		err = s.store.guard(func() (err error) {
			s.raft, err = raft.NewRaft(config, s.log.machine, s.store, s.store, s.snapshots, s.transport)
			return err
		})
	}
	if err != nil {
		s.transport.Close()
		return err
	}

	s.log.update(func() { s.log.session, s.log.problem = s, "" })
	servers := s.raft.GetConfiguration().Configuration().Servers
	if len(servers) == 1 && servers[0].ID == config.LocalID {
		// When its timeout becomes shorter, Raft checks it at once. So a single node leads without waiting.
		reload := s.raft.ReloadableConfig()
		reload.HeartbeatTimeout = heartbeatTimeout
		s.raft.ReloadConfig(reload)
	}
	return nil
}

// isOver reports whether a term of Raft has ended.
func (s *session) isOver(term uint64) bool {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.log.session != s || s.raft.CurrentTerm() != term
}

// watchLeader tracks which node leads, until the context ends or the disk fails.
func (s *session) watchLeader(ctx context.Context) error {
	leaders := make(chan raft.Observation, 1)
	s.raft.RegisterObserver(raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))

	var missing <-chan time.Time
	for first := true; ; first = false {
		_, id := s.raft.LeaderWithID()
		if leader := string(id); leader != s.log.leader || first {
			s.log.update(func() { s.log.leader, s.log.lost = leader, time.Now() })
			missing = nil
			if leader == "" {
				missing = time.After(reportMissing)
			} else {
				s.log.Logger.Info("the log of dynamic zones has a leader", "leader", leader)
			}
		}

		select {
		case <-ctx.Done():
			return nil
		case <-s.store.ctx.Done():
			return context.Cause(s.store.ctx)
		case leading := <-s.raft.LeaderCh():
			s.log.stopLeading()
			if leading {
				s.startLeading()
			}
		case <-leaders:
		case <-missing:
			s.log.Logger.Warn("the log of dynamic zones has no leader, " +
				"because no majority of the voting nodes is connected")
		}
	}
}

// confirm calls change, which sends a change to Raft and waits for the result. The caller must have counted the change
// as pending. confirm returns early if the context ends or the store fails.
func (s *session) confirm(ctx context.Context, change func() error) error {
	result := make(chan error, 1)
	go func() {
		err := change()
		s.log.update(func() { s.pending-- })
		result <- err
	}()

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.store.ctx.Done(): // Raft may never answer
		return context.Cause(s.store.ctx)
	}
}

// These limits bound the steps of a stop. Raft normally needs a few round trips.
const (
	handOverWithin = 2*heartbeatTimeout + 100*time.Millisecond // longer than Raft's own limit
	stopWithin     = 2 * time.Second
)

// stop hands the leadership over, and stops Raft. A stopped Raft never answers pending changes, so stop waits for them
// first. If Raft hangs, stop abandons it: without its store and its streams, it has no effect.
func (s *session) stop() {
	l := s.log
	l.finishRequests()

	// After a failure of the disk, Raft may never answer.
	if s.store.ctx.Err() == nil && s.raft.State() == raft.Leader {
		ctx, cancel := context.WithTimeout(context.Background(), handOverWithin)
		defer cancel()
		l.update(func() { s.pending++ })
		s.handedOver = s.confirm(ctx, func() error { return s.raft.LeadershipTransfer().Error() }) == nil
	}
	l.stopLeading()

	ctx, cancel := context.WithTimeout(s.store.ctx, stopWithin)
	defer cancel()
	l.wait(ctx, func() bool { return s.pending == 0 })
	l.update(func() { l.session, l.leader = nil, "" })

	shutdown, stopped := s.raft.Shutdown(), make(chan struct{})
	go func() {
		defer close(stopped)
		s.layer.Close()
		shutdown.Error()
		s.transport.Close()
	}()

	select {
	case <-stopped:
	case <-time.After(stopWithin):
		l.Logger.Warn("the log of dynamic zones did not stop in time: closing it anyway")
	}
}

// isUnused reports whether a log exists, but no entry for the Machine has been added to it.
func (s *session) isUnused() bool {
	if snapshots, err := s.snapshots.List(); err != nil || len(snapshots) > 0 {
		return false
	}

	last, err := s.store.LastIndex()
	for i := last; i > 0 && err == nil; i-- {
		var entry raft.Log
		if err = s.store.read(i, &entry); entry.Type == raft.LogCommand {
			return false
		}
	}
	return last > 0 && err == nil
}
