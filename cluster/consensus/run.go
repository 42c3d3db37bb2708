package consensus

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"leeward/internal/util"
)

// refuseFor is how long a node keeps refusing requests after it has handed over the leadership. Other nodes may not
// know the new leader yet.
const refuseFor = 500 * time.Millisecond

// retryAfter is the time until the directory is opened again after a failure.
const retryAfter = 5 * time.Second

// Run takes part in the log until the context ends. When it returns, another process can open the directory. A failure
// of the disk does not end Run: see Status. The network should work until Run returns, so that another node can take
// over at once. Run may be called only once.
func (l *Log) Run(ctx context.Context) error {
	network, stop := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	group.Go(func() { l.streams.run(network) })
	group.Go(func() { l.streams.dropDead(network) })
	group.Go(func() { l.greetAll(network) })
	defer group.Wait()
	defer stop()

	for l.wait(ctx, l.mayOpen) == nil {
		err := l.serve(ctx)
		l.update(func() { l.open = false })
		switch {
		case errors.Is(err, errOutdated):
			err = l.setAside()
		case errors.Is(err, errLocked):
			l.report(err)
			err = nil // openStore has already waited for the lock
		case errors.Is(err, errTransferFailed), errors.Is(err, errRecover):
			l.Logger.Info("opening the log of dynamic zones again", "reason", err)
			err = nil
		case errors.Is(err, errDamaged):
			l.report(err)
			l.awaitRepair(ctx)
			err = nil
		}

		for err != nil && ctx.Err() == nil {
			l.report(err)
			select {
			case <-ctx.Done():
			case <-time.After(retryAfter):
			}
			err = tryDisk(l.Directory)
		}
	}
	return nil
}

// Suspend closes the directory, so that another process can continue this node's part. Before that, it hands the
// leadership over. Until Resume, this node has no leader. If Suspend returns an error, the directory is closed later.
func (l *Log) Suspend(ctx context.Context) error {
	l.update(func() { l.suspended = true })
	return l.wait(ctx, func() bool { return !l.open })
}

// Resume opens the directory again after Suspend.
func (l *Log) Resume() { l.update(func() { l.suspended = false }) }

// mayOpen reports whether Run may open the directory. If so, it marks the directory as open. The caller has the lock.
func (l *Log) mayOpen() bool {
	l.open = !l.suspended
	return l.open
}

// report records and logs why Raft does not run.
func (l *Log) report(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.problem == err.Error() {
		return
	}

	l.problem = err.Error()
	level := slog.LevelError
	if errors.Is(err, errLocked) || errors.Is(err, errWaiting) {
		level = slog.LevelWarn
	}
	l.Logger.Log(context.Background(), level, "the log of dynamic zones is not in service", "reason", err)
}

// awaitRepair waits until somebody changes or removes the damaged file of entries. It does not try to open the file,
// because each attempt can leave the file mapped into memory.
func (l *Log) awaitRepair(ctx context.Context) {
	path := filepath.Join(l.Directory, logName, entriesName)
	before, _ := os.Stat(path)
	for util.Sleep(ctx, retryAfter) == nil {
		now, err := os.Stat(path)
		if err != nil || !os.SameFile(before, now) || !now.ModTime().Equal(before.ModTime()) {
			return
		}
	}
}

// tryDisk checks that a directory has space for a megabyte. Otherwise the node would not notice a full disk until the
// next entry.
func tryDisk(directory string) error {
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}

	path := filepath.Join(directory, "try")
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer os.Remove(path)
	defer file.Close()

	if _, err := file.Write(make([]byte, 1<<20)); err != nil {
		return err
	}
	return file.Sync()
}

// setAside renames the directory with this node's log, because the cluster has been recovered without this node. The
// node then gets the log of the others.
func (l *Log) setAside() error {
	if l.Outdated != nil {
		if err := l.Outdated(l.fork); err != nil {
			return err
		}
	}
	l.machine.applied = 0
	l.update(func() { l.recovered = false })

	old := filepath.Join(l.Directory, "outdated")
	if err := os.RemoveAll(old); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(l.Directory, logName), old); err != nil {
		return err
	}

	l.Logger.Warn("this node's log of dynamic zones was outdated: getting the log of the others", "old", old)
	return nil
}

// serve opens the directory, and runs Raft until the context ends, the log is suspended, or the disk fails.
func (l *Log) serve(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	go func() {
		l.wait(ctx, func() bool { return l.suspended })
		end()
	}()

	s := &session{log: l, directory: filepath.Join(l.Directory, logName)}
	defer func() {
		if s.handedOver {
			time.Sleep(refuseFor)
		}
	}()

	if err := os.MkdirAll(s.directory, 0o700); err != nil {
		return err
	}
	var err error
	if s.store, err = openStore(s.directory); err != nil {
		return err
	}
	defer s.store.close()

	l.machine.begin(s.store.fail)
	if err := s.start(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer s.stop()

	if s.isRenamed() {
		l.Logger.Info("this node has a new name: it continues its log of dynamic zones")
		return os.WriteFile(filepath.Join(l.Directory, recoverName), nil, 0o600)
	}
	return s.watchLeader(ctx)
}
