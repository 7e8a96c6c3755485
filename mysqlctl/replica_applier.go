package mysqlctl

import (
	"context"
	"log/slog"

	"ha/mysqlctl/flavor"
)

// Applier lets package replay drive the applier of a temporary server. It lacks the checks that a replica's data need, so
// a member of a cluster uses [Replica] instead.
type Applier struct{ s *Server }

// Applier returns the server's applier.
func (s *Server) Applier() Applier { return Applier{s} }

// Flavor returns the server's flavor.
func (a Applier) Flavor() flavor.Flavor { return a.s.Connections.flavor() }

// Querier returns the function that reads from the server.
func (a Applier) Querier() flavor.Querier { return a.s.Connections.read }

// Log returns the server's logger.
func (a Applier) Log() *slog.Logger { return a.s.log }

// Exec runs a statement, and kills it if ctx ends first.
func (a Applier) Exec(ctx context.Context, statement string) error {
	return a.s.Connections.exec(ctx, statement)
}

// ExecUninterrupted runs a statement that changes a channel, which must not be killed.
func (a Applier) ExecUninterrupted(ctx context.Context, statement string) error {
	return a.s.Connections.execUninterrupted(ctx, statement)
}

// Stop stops the applier.
func (a Applier) Stop(ctx context.Context) error { return a.s.Replica.stopApplier(ctx) }

// LacksPrimaryKey reports whether a table exists and has no primary key.
func (a Applier) LacksPrimaryKey(ctx context.Context, schema, table string) (bool, error) {
	return checkedServer{a.s.Replica}.LacksPrimaryKey(ctx, schema, table)
}

// BinlogFiles returns the paths of the binary logs, in which the applier records what it has applied.
func (a Applier) BinlogFiles() ([]string, error) { return a.s.Files.binlogFiles() }

// Chown gives a file to the user of mysqld.
func (a Applier) Chown(path string) error { return a.s.cfg.chown(path) }
