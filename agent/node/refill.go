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

// refiller is a [Mysqld] whose MEMORY tables can be filled while it starts.
type refiller interface {
	// MemoryTables lists them.
	MemoryTables() ([]mysqlctl.MemoryTable, error)
	// RefillNext has the next start fill them.
	RefillNext(r *mysqlctl.Refill)
	// Unfilled says why they are empty still; "": they are not.
	Unfilled() string
	// SayEmptied has a primary tell its replicas that they are.
	SayEmptied(ctx context.Context) error
}

// fetchRows has the start that comes now fill the MEMORY tables, which it would find
// empty. Nothing is asked where there are none; a copy does not tell. Without an answer mysqld starts anyway, and
// leaves these tables out until keepRefilled has got them.
func (n *Node) fetchRows(ctx context.Context, copied bool) {
	r, ok := As[refiller](n.md)
	if !ok || n.cfg.Refill == nil {
		return
	}
	r.RefillNext(nil)
	tables, err := r.MemoryTables()
	if err != nil {
		n.log.Warn("MEMORY tables are not known: they stay empty", "err", err)
	}
	n.room.mu.Lock()
	copied = copied && !n.room.blank
	n.room.mu.Unlock()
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
	r.RefillNext(rows)
}

// mayRestart says that nobody needs this mysqld now.
func (n *Node) mayRestart(ctx context.Context) bool {
	if n.copy.active() || n.cfg.Giving != nil && n.cfg.Giving() {
		return false
	}
	return n.cfg.MayRestart == nil || n.cfg.MayRestart(ctx)
}

// keepRefilled restarts a replica's mysqld whose MEMORY tables could not be filled when it
// was started, once the primary gives their rows: a read-only server takes none later. Where
// this node has become the primary they are empty for all.
func (n *Node) keepRefilled(ctx context.Context) error {
	r, ok := As[refiller](n.md)
	if !ok || n.cfg.Refill == nil {
		return nil
	}
	pause, restarts := unfilledEvery, 0
	next := n.clock.Boottime() // before it nothing is asked: each question holds up the primary's writers
	for wait.Idle(ctx, unfilledEvery) == nil {
		if r.Unfilled() != "" && n.isOpen() {
			limited, cancel := context.WithTimeout(ctx, refillBound)
			if err := r.SayEmptied(limited); err != nil {
				n.log.Debug("replicas are not told yet that MEMORY tables are empty", "err", err)
			}
			cancel()
		}
		if r.Unfilled() == "" {
			pause, restarts = unfilledEvery, 0
			continue
		}
		if n.clock.Boottime() < next || restarts == mostRestarts || !n.receives() || n.reigned() || !n.mayRestart(ctx) {
			continue
		}
		pause = min(2*pause, refillMost)
		next = n.clock.Boottime() + pause
		tables, err := r.MemoryTables()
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
		n.log.Info("restarting mysqld to refill its MEMORY tables", "why", r.Unfilled())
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
