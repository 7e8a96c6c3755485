// This file hands the acknowledgements over for an agent that has died.

package acks

import (
	"context"
	"log/slog"
	"path/filepath"

	"ha/agent/node/mysqld"
	"ha/internal/statefile"
	"ha/mysqlctl"
)

// WasAcknowledging reports whether the agent with this data_dir may have been acknowledging when it ended.
func WasAcknowledging(dataDir string) bool {
	return statefile.LogSource.In(filepath.Join(dataDir, logDir)).Marked()
}

// Abandoned is the duty that such an agent has left. No agent may run while it is used.
type Abandoned struct {
	s *Server // without a log
}

// OpenAbandoned reads the state that the agent has left.
func OpenAbandoned(md *mysqld.Server, dataDir string, log *slog.Logger) (Abandoned, error) {
	s := &Server{md: md, log: log}
	s.acking.Store(true)
	return Abandoned{s}, s.readStateFiles(filepath.Join(dataDir, logDir))
}

// Owed reports whether the agent was under orders to acknowledge to mysqld's source, and so had not been sealed.
func (a Abandoned) Owed(st *mysqlctl.Status) bool {
	return a.s.acksFor(st) && a.s.owner.text() == st.ServerUUID
}

// LogLost reports whether the agent's log is marked as damaged.
func (a Abandoned) LogLost() bool { return a.s.lost.present() }

// HandOver has mysqld acknowledge, and leaves the state of an agent that has stopped cleanly.
func (a Abandoned) HandOver(ctx context.Context) error {
	if err := a.s.mysqldAcks(ctx); err != nil {
		return err
	}
	return a.s.source.clear()
}
