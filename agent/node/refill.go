// This file fetches the rows of MEMORY tables from the primary before mysqld starts.

package node

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/memtable"
	"ha/raftfsm"
)

const (
	// refillTimeout is how long the agent waits for the primary to send the rows of the MEMORY tables.
	refillTimeout = 3 * time.Second
	// unfilledEvery is how often to check whether a replica's MEMORY tables still need to be refilled.
	// refillMaxPause is the longest interval between two requests to the primary for their rows.
	unfilledEvery  = 2 * time.Second
	refillMaxPause = 10 * time.Minute
	// maxRefillRestarts limits how often mysqld is restarted to refill its MEMORY tables, since a failure may repeat.
	maxRefillRestarts = 4
	restartTimeout    = 2 * time.Minute
)

// fetchRows reads from the primary the rows that mysqld loads into its MEMORY tables at the next start. It does
// nothing if there are no such tables, unless the data were just copied and the tables are not known yet. If
// the read fails, mysqld starts anyway, and runRefill fills the tables later.
func (n *Node) fetchRows(ctx context.Context, copied bool) {
	if n.cfg.Refill == nil {
		return
	}
	n.md.Tables.RefillNext(nil)
	tables, err := n.md.Files.MemoryTables()
	if err != nil {
		n.log.Warn("cannot list the MEMORY tables: they stay empty", "err", err)
	}
	copied = copied && !n.rebuild.Blank()
	if len(tables) == 0 && !copied {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refillTimeout)
	defer cancel()
	rows, err := n.cfg.Refill(ctx, n.tokens.Now().Token, tables)
	if err != nil {
		n.log.Warn("MEMORY tables are not refilled yet", "err", err)
		rows = &memtable.Refill{Tables: tables, Why: err.Error()}
	}
	n.md.Tables.RefillNext(rows)
}

// mayRestart reports whether mysqld can restart without disturbing maintenance, a rebuild, a backup or commits.
func (n *Node) mayRestart(ctx context.Context) bool {
	backingUp := n.cfg.BackingUp != nil && n.cfg.BackingUp()
	if n.inMaintenance() || n.rebuild.Active() || backingUp {
		return false
	}
	return n.cfg.MayRestart == nil || n.cfg.MayRestart(ctx)
}

// runRefill restarts a replica whose MEMORY tables were not filled at startup, once the primary can supply
// the rows: a read-only server cannot load them later. If this node has become the primary, the tables
// are emptied on all servers.
func (n *Node) runRefill(ctx context.Context) error {
	if n.cfg.Refill == nil {
		return nil
	}
	pause, restarts := unfilledEvery, 0
	next := n.cfg.Clock.Boottime() // earliest next request; each request blocks the primary's writers
	for wait.Idle(ctx, unfilledEvery) == nil {
		if n.md.Tables.UnfilledReason() != "" && n.fence.IsOpen() {
			limited, cancel := context.WithTimeout(ctx, refillTimeout)
			if err := n.md.Tables.LogEmptiedTables(limited); err != nil {
				n.log.Debug("cannot yet record in the binary log that the MEMORY tables are empty", "err", err)
			}
			cancel()
		}
		if n.md.Tables.UnfilledReason() == "" {
			pause, restarts = unfilledEvery, 0
			continue
		}
		due := n.cfg.Clock.Boottime() >= next && restarts != maxRefillRestarts
		if !due || !n.obs.Receiving() || n.obs.MayBePrimary() || !n.mayRestart(ctx) {
			continue
		}
		pause = min(2*pause, refillMaxPause)
		next = n.cfg.Clock.Boottime() + pause
		tables, err := n.md.Files.MemoryTables()
		if err == nil {
			limited, cancel := context.WithTimeout(ctx, refillTimeout)
			_, err = n.cfg.Refill(limited, raftfsm.Token{}, tables)
			cancel()
		}
		if err != nil {
			n.log.Debug("MEMORY tables are not refilled yet", "err", err)
			continue
		}
		restarts++
		n.log.Info("restarting mysqld to refill its MEMORY tables", "why", n.md.Tables.UnfilledReason())
		limited, cancel := context.WithTimeout(ctx, restartTimeout)
		end := func() {}
		if n.cfg.BeginShutdown != nil {
			end = n.cfg.BeginShutdown(limited)
		}
		err = n.StopMysqld(limited, "")
		end()
		if err == nil {
			err = n.startAgain(limited)
		}
		cancel()
		if err != nil {
			n.log.Warn("mysqld was not restarted to refill its MEMORY tables", "err", err)
		}
	}
	return ctx.Err()
}
