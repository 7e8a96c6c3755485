// Package applied checks that a replica has applied what it received: each transaction under its own GTID, and in
// the source's order. Start at [Checker.Check].
//
// MariaDB's replica writes its own binary log, and may log one transaction as several. For example, it logs
// ALTER TABLE ... DEFAULT NEXTVAL(s), received as 0-1-10, as 0-1-10 and 0-1-11. The source's 0-1-11 is then
// not applied, although the log has that GTID. Such a log is called mismatched here. The package does not predict which
// statements cause that. It looks for the three possible results:
//
//   - The log has a GTID that the replica has not received.
//   - The applier has gone on, and has logged a GTID again.
//   - The applier has stopped, and the end of the log differs from the relay log.
//
// On both flavors, DDL can also give other rows without any trace in the GTIDs. Unless it is known to be repeatable, the rows are compared.
// They are also compared after someone has made a MySQL replica skip a transaction, by committing an empty one with its GTID.
package applied

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Server is what a Checker needs of a running server.
type Server interface {
	Applier(ctx context.Context) (flavor.ApplierStatus, error)
	// WithBinaryLogs calls read with the paths of the binary logs, oldest first, and again if they were rewritten meanwhile.
	WithBinaryLogs(ctx context.Context, read func(files []string) error) error
	RelayLogs() ([]string, error)
	// LacksPrimaryKey is false for a table that does not exist.
	LacksPrimaryKey(ctx context.Context, schema, table string) (bool, error)
	// Distrust has the server's data compared with the primary's.
	Distrust(why string) error
	// NoteSkip does so because someone has made the server skip a transaction. how says what they have done.
	NoteSkip(how string) error
}

// Checker checks one server. Its methods may be called from several goroutines.
type Checker struct {
	server   Server
	mismatch statefile.Path
	progress statefile.Path
	streamed atomic.Pointer[gtid.Set] // what the current Stream has examined, or did not need to

	busy    chan struct{} // holds a value while the fields below are in use
	scan    logScan
	stream  streamStart
	loaded  bool
	saved   progress
	ordered bool   // see progress.Ordered
	settled bool   // the last check found the log and the applier at the same position
	proven  string // the positions for which the end of the log was last found in the relay log
}

// New returns a Checker that keeps its files in the server's data directory.
func New(server Server, dataDir string) *Checker {
	return &Checker{
		server:   server,
		mismatch: statefile.Mismatched.In(dataDir),
		progress: statefile.LogChecked.In(dataDir),
		busy:     make(chan struct{}, 1),
	}
}

func (c *Checker) locked(ctx context.Context, work func() error) error {
	select {
	case c.busy <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-c.busy }()
	c.loadProgress()
	return work()
}

// Check examines what the server has logged since the last call, and distrusts its data if that may differ from what it
// has received. It returns an error only if it could not find out, or could not record the result.
func (c *Checker) Check(ctx context.Context) error {
	return c.locked(ctx, func() error {
		if err := c.server.WithBinaryLogs(ctx, c.scan.advance); err != nil {
			return err
		}
		if c.settled && c.scan.found == (findings{}) {
			return nil
		}
		_, err := c.judge(ctx)
		return err
	})
}

// CheckStopped is Check for the moment before a replication thread starts or the relay log is discarded. If the applier has
// stopped between completing a transaction and recording it, the result is the position that it must resume from.
// Otherwise it is empty.
func (c *Checker) CheckStopped(ctx context.Context) (resumeAt gtid.Set, err error) {
	err = c.locked(ctx, func() error {
		if err := c.server.WithBinaryLogs(ctx, c.scan.advance); err != nil {
			return err
		}
		a, err := c.judge(ctx)
		if err != nil || a.Running > 0 {
			return err
		}
		c.scan.endRun()
		_, mismatched := c.Mismatch()
		if !mismatched && a.Receivers == 0 && !a.Executed.Contains(a.Logged) {
			resumeAt = a.Executed.Union(a.Logged)
		}
		return nil
	})
	return resumeAt, err
}

const (
	confirmPoll    = 20 * time.Millisecond
	confirmTimeout = 20 * time.Second
)

// Confirm waits until the transactions of the binary log up to set are known to be the source's. It returns all that are.
// Call it before a position in that log, or the log itself, is stored as the cluster's history.
func (c *Checker) Confirm(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	complete, err := c.awaitRecorded(ctx, set)
	if err != nil {
		return gtid.Set{}, err
	}
	// Any GTID that those transactions have used up is in the log by now. It is there twice once the applier has passed it.
	later, err := c.server.Applier(ctx)
	if err != nil {
		return gtid.Set{}, err
	}
	if _, err := c.awaitRecorded(ctx, later.Logged); err != nil {
		return gtid.Set{}, err
	}
	return complete, nil
}

// awaitRecorded waits until the applier has recorded the logged transactions in set, and returns all that it has recorded.
// It fails if the log is mismatched.
func (c *Checker) awaitRecorded(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	for {
		a, err := c.server.Applier(ctx)
		if err != nil {
			return gtid.Set{}, err
		}
		if err := c.Check(ctx); err != nil {
			return gtid.Set{}, err
		}
		if m, found := c.Mismatch(); found {
			return gtid.Set{}, fmt.Errorf("the binary log of this replica cannot be used: %s", m.Why)
		}
		open := unrecorded(a)
		if open.Intersect(set).IsEmpty() {
			return a.Logged.Minus(open), nil
		}
		if err := wait.For(ctx, confirmPoll); err != nil {
			return gtid.Set{}, fmt.Errorf("wait for the applier to complete %s: %w", open, err)
		}
	}
}
