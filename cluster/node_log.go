package cluster

import (
	"context"
	"log"
	"log/slog"
	"strings"
	"sync"
	"time"

	"leeward/internal/util"
)

// memberlistLogger returns a logger for memberlist that writes to the node's log.
func (n *Node) memberlistLogger() *log.Logger {
	adapter := &logAdapter{logger: n.logger, now: n.now, refused: n.refused.add, warned: map[string]util.Throttle{}}
	return log.New(adapter, "", 0)
}

// logAdapter converts memberlist's log lines, one per call, into structured messages.
type logAdapter struct {
	logger  *slog.Logger
	now     func() time.Time
	refused func(refusal)

	mu     sync.Mutex
	warned map[string]util.Throttle // for each beginning of a line
}

// logEvery is the minimum time between two warnings with the same prefix.
const logEvery = time.Minute

// Write logs a line of memberlist.
//
//	line                                          level    how often                     counts as refused
//	a received message could not be read          warn     once a minute                 yes
//	conflict of names: resolveConflict logs it    debug    always                        no
//	a claim that this node is dead was refuted    debug    always                        no: normal after a restart
//	other warnings and errors                     warn     once a minute for a prefix    no
//	anything else                                 debug    always                        no
func (t *logAdapter) Write(line []byte) (int, error) {
	level, text := slog.LevelDebug, strings.TrimSpace(string(line))
	for _, serious := range []string{"[WARN] ", "[ERR] ", "[ERROR] "} {
		if rest, ok := strings.CutPrefix(text, serious); ok {
			level, text = slog.LevelWarn, rest
		}
	}

	text = strings.TrimPrefix(text, "[DEBUG] ")
	text = strings.TrimPrefix(text, "[INFO] ")
	text = strings.TrimPrefix(text, "memberlist: ")
	prefix, _, _ := strings.Cut(text, ":")
	prefix, _, _ = strings.Cut(prefix, "'") // followed by a name
	if len(prefix) > 40 {
		prefix = prefix[:40]
	}

	switch {
	case level == slog.LevelWarn && isDecodingError(text):
		t.refused(refusalOf(text))
		prefix = "unreadable"
		text = "received gossip that cannot be read, from a node with another key or another program: " + text
	case strings.HasPrefix(text, "Conflicting address"), strings.HasPrefix(text, "Refuting a "):
		level = slog.LevelDebug
	}

	if level == slog.LevelWarn && !t.allow(prefix) {
		level = slog.LevelDebug
	}
	t.logger.Log(context.Background(), level, text)
	return len(line), nil
}

// refusalOf returns why a message was refused. text is the log line that reports the unreadable message.
func refusalOf(text string) refusal {
	if isKeyMismatch(text) {
		return refusedKey
	}
	return refusedMalformed
}

// isDecodingError reports whether a line is about a packet or stream that could not be read.
func isDecodingError(text string) bool {
	for _, start := range []string{
		"Decrypt packet failed", "failed to receive", "Failed to decode", "msg type (", "Failed to receive",
	} {
		if strings.HasPrefix(text, start) {
			return true
		}
	}
	return false
}

// allow reports whether a line with this beginning may be logged as a warning again.
func (t *logAdapter) allow(prefix string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	throttle := t.warned[prefix]
	if !throttle.Allow(t.now(), logEvery) {
		return false
	}
	if len(t.warned) >= 100 {
		clear(t.warned)
	}
	t.warned[prefix] = throttle
	return true
}

// peerDroppedKey reports whether a memberlist error means that the peer can no longer decrypt this node's messages,
// because it has dropped the old key. This node can still read the peer's answer.
func peerDroppedKey(text string) bool {
	return strings.Contains(text, "remote error: no installed keys could decrypt the message")
}

// isKeyMismatch reports whether the text of an error means that the nodes have no common key. Memberlist exports no
// types for its errors.
func isKeyMismatch(text string) bool {
	for _, s := range []string{
		"no installed keys could decrypt the message",
		"encryption is not configured",
		"encryption is configured but remote state is not encrypted",
		errOtherKey.Error(),
	} {
		if strings.Contains(text, s) {
			return true
		}
	}

	return false
}
