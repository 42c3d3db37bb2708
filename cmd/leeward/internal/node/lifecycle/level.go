package lifecycle

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"leeward/cmd/leeward/internal/api"
	"leeward/internal/util"
)

// How long a temporary log level lasts.
const (
	levelDefault = 10 * time.Minute
	levelMost    = 24 * time.Hour
)

// LogLevel is the log level, which an operator can change for a while.
type LogLevel struct {
	log *slog.Logger

	mu         sync.Mutex
	inForce    *slog.LevelVar // level of the logger; nil: it cannot be changed
	configured slog.Level
	until      time.Time   // end of the temporary level; zero: there is none
	timer      *time.Timer // ends the temporary level
}

// NewLogLevel returns the log level, which begins with the configured one. Without a slog.LevelVar it cannot be changed.
func NewLogLevel(log *slog.Logger, inForce *slog.LevelVar, configured slog.Level) *LogLevel {
	return &LogLevel{log: log, inForce: inForce, configured: configured}
}

// Configure sets the configured level, and ends a temporary one.
func (l *LogLevel) Configure(to slog.Level) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.configured = to
	l.reset()
}

// reset returns to the configured level. mu must be locked.
func (l *LogLevel) reset() {
	if l.timer != nil {
		l.timer.Stop()
	}
	l.until, l.timer = time.Time{}, nil
	if l.inForce != nil {
		l.inForce.Set(l.configured)
	}
}

// Level returns the level.
func (l *LogLevel) Level() api.Level {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.level()
}

// level returns the same as Level. The caller has locked mu.
func (l *LogLevel) level() api.Level {
	shown := api.Level{Level: levelName(l.configured), Configured: levelName(l.configured)}
	if !l.until.IsZero() {
		shown.Level, shown.Until = levelName(l.inForce.Level()), new(l.until)
	}
	return shown
}

func levelName(l slog.Level) string { return strings.ToLower(l.String()) }

// SetLevel sets a temporary level.
func (l *LogLevel) SetLevel(r api.LevelRequest) (api.Level, error) {
	var to slog.Level
	if err := to.UnmarshalText([]byte(r.Level)); err != nil || levelName(to) != strings.ToLower(r.Level) || strings.ContainsAny(r.Level, "+-") {
		return api.Level{}, fmt.Errorf("invalid level %q: must be debug, info, warn or error", r.Level)
	}
	duration := levelDefault
	if r.For != "" {
		var err error
		if duration, err = util.ParseDuration(r.For); err != nil || duration <= 0 || duration > levelMost {
			return api.Level{}, fmt.Errorf("invalid duration %q: must be at most %gh (example: 10m)", r.For, levelMost.Hours())
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inForce == nil {
		return api.Level{}, &api.Refusal{Reason: "the log level of this node cannot be changed while it runs"}
	}
	l.reset()
	if to != l.configured {
		l.until = time.Now().Add(duration).UTC()
		l.inForce.Set(to)
		end := l.until
		l.timer = time.AfterFunc(duration, func() { l.end(end) })
	}
	l.log.Log(context.Background(), max(to, l.configured, slog.LevelInfo), "log level set", "level", levelName(to), "for", duration.String())
	return l.level(), nil
}

// end ends the temporary level that lasts until the given time. It does nothing if another level has replaced that one.
func (l *LogLevel) end(until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.until.Equal(until) {
		l.reset()
		l.log.Info("log level reset to the configured one", "level", levelName(l.configured))
	}
}
