package raftnode

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"

	"ha/internal/wire"
)

// logSink passes Raft's verbose log to slog. Info becomes debug, and a repeated warning (a peer
// that is down causes several a second) is logged once a minute.
type logSink struct {
	to       *slog.Logger
	limit    slog.Level // messages above this level are logged at this level
	warnings wire.LogThrottle
}

// newLogger returns a logger for Raft. Messages that are more severe than limit are logged at the level limit.
func newLogger(to *slog.Logger, limit slog.Level) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&logSink{to: to, limit: limit})
	return l
}

// routineWarnings occur during a normal start and are logged as debug.
var routineWarnings = []string{
	"no known peers, aborting election",
	"not part of stable configuration, aborting election",
	"heartbeat timeout reached, not part of a stable configuration or a non-voter, not triggering a leader election",
	"skipping application of old log",
}

// Accept implements [hclog.SinkAdapter].
func (l *logSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	lvl := slog.LevelDebug
	if level >= hclog.Warn && !slices.Contains(routineWarnings, msg) {
		lvl = slog.LevelWarn
	}
	lvl = min(lvl, l.limit)
	if !l.to.Enabled(context.Background(), lvl) {
		return
	}
	args = slices.Clone(args)
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	if lvl >= slog.LevelWarn && !l.warnings.Allow(msg+peerOf(args)) {
		return
	}
	l.to.Log(context.Background(), lvl, "raft", append([]any{"text", msg}, args...)...)
}

// peerOf returns the peer named in a message's arguments.
func peerOf(args []any) string {
	for i := 0; i+1 < len(args); i += 2 {
		switch args[i] {
		case "peer", "server-id", "target", "from", "candidate":
			return fmt.Sprintf(" %v", args[i+1])
		}
	}
	return ""
}
