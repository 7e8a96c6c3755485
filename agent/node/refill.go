package node

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// refillBound is how long a start of mysqld waits for the rows of its MEMORY tables.
	refillBound = 3 * time.Second
	// unfilledEvery is how often it is looked whether such tables are empty still;
	// refillMost the most between two questions for their rows.
	unfilledEvery = 2 * time.Second
	refillMost    = 10 * time.Minute
	// mostRestarts is how often mysqld is restarted for that: a server that does not take the
	// rows will not take them the next time.
	mostRestarts = 4
	restartBound = 2 * time.Minute
)

// fetchRows has the start that comes now fill the MEMORY tables, which it would find
// empty. Nothing is asked where there are none; a copy does not tell. Without an answer mysqld starts anyway, and
// leaves these tables out until keepRefilled has got them.
func (n *Node) fetchRows(ctx context.Context, copied bool) {
	if n.cfg.Refill == nil {
		return
	}
	n.md.RefillNext(nil)
	tables, err := n.md.MemoryTables()
	if err != nil {
		n.log.Warn("MEMORY tables are not known: they stay empty", "err", err)
	}
	copied = copied && !n.rebuild.Blank()
	if len(tables) == 0 && !copied {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refillBound)
	defer cancel()
	rows, err := n.cfg.Refill(ctx, n.tokens.Now().Token, tables)
	if err != nil {
		n.log.Warn("MEMORY tables are not refilled yet", "err", err)
		rows = &mysqlctl.Refill{Tables: tables, Why: err.Error()}
	}
	n.md.RefillNext(rows)
}

// mayRestart says that nobody needs this mysqld now.
func (n *Node) mayRestart(ctx context.Context) bool {
	if n.rebuild.Active() || n.cfg.Giving != nil && n.cfg.Giving() {
		return false
	}
	return n.cfg.MayRestart == nil || n.cfg.MayRestart(ctx)
}

// keepRefilled restarts a replica's mysqld whose MEMORY tables could not be filled when it
// was started, once the primary gives their rows: a read-only server takes none later. Where
// this node has become the primary they are empty for all.
func (n *Node) keepRefilled(ctx context.Context) error {
	if n.cfg.Refill == nil {
		return nil
	}
	pause, restarts := unfilledEvery, 0
	next := n.cfg.Clock.Boottime() // before it nothing is asked: each question holds up the primary's writers
	for wait.Idle(ctx, unfilledEvery) == nil {
		if n.md.Unfilled() != "" && n.fence.IsOpen() {
			limited, cancel := context.WithTimeout(ctx, refillBound)
			if err := n.md.SayEmptied(limited); err != nil {
				n.log.Debug("replicas are not told yet that MEMORY tables are empty", "err", err)
			}
			cancel()
		}
		if n.md.Unfilled() == "" {
			pause, restarts = unfilledEvery, 0
			continue
		}
		if n.cfg.Clock.Boottime() < next || restarts == mostRestarts || !n.obs.Receiving() || n.obs.MayBePrimary() || !n.mayRestart(ctx) {
			continue
		}
		pause = min(2*pause, refillMost)
		next = n.cfg.Clock.Boottime() + pause
		tables, err := n.md.MemoryTables()
		if err == nil {
			limited, cancel := context.WithTimeout(ctx, refillBound)
			_, err = n.cfg.Refill(limited, raftfsm.Token{}, tables)
			cancel()
		}
		if err != nil {
			n.log.Debug("MEMORY tables are not refilled yet", "err", err)
			continue
		}
		restarts++
		n.log.Info("restarting mysqld to refill its MEMORY tables", "why", n.md.Unfilled())
		limited, cancel := context.WithTimeout(ctx, restartBound)
		if err = n.StopMysqld(limited, ""); err == nil {
			err = n.startAgain(limited)
		}
		cancel()
		if err != nil {
			n.log.Warn("mysqld was not restarted to refill its MEMORY tables", "err", err)
		}
	}
	return ctx.Err()
}
