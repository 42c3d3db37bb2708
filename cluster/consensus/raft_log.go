package consensus

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// newRaftLogger returns a logger for Raft that writes to the node's log.
func newRaftLogger(logger *slog.Logger) hclog.Logger {
	adapted := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard, Level: hclog.Off})
	adapted.RegisterSink(logAdapter{logger})
	return adapted
}

// logAdapter converts Raft's messages.
type logAdapter struct{ *slog.Logger }

// Accept logs a message of Raft, usually at level debug. Most of Raft's warnings appear at every restart of a node, or
// repeat what Status says.
//
//	message                                                level
//	a snapshot could not be written, opened or restored    warn
//	there was nothing to write                             debug
//	anything else                                          debug
func (a logAdapter) Accept(_ string, _ hclog.Level, message string, args ...any) {
	level := slog.LevelDebug
	switch message {
	case "failed to take snapshot", "failed to open snapshot", "failed to restore snapshot":
		if !slices.Contains(args, any(raft.ErrNothingNewToSnapshot)) {
			level = slog.LevelWarn
		}
	}

	if !a.Enabled(context.Background(), level) {
		return
	}

	for i, arg := range args {
		if f, ok := arg.(hclog.Format); ok {
			args[i] = fmt.Sprintf(f[0].(string), f[1:]...)
		}
	}
	a.Log(context.Background(), level, "raft: "+message, args...)
}
