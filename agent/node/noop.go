// This file finds errant transactions that change no rows, and commits empty transactions for them on the primary
// or removes them from the replica.

package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// examineTimeout limits how long a seal searches the binary log for errant transactions that change no rows.
// It is short because clients are waiting, and most such transactions were examined earlier.
const examineTimeout = 500 * time.Millisecond

// removeTimeout limits how long a seal takes to remove such transactions, which includes copying binary logs. It is
// long, because an acker that keeps them blocks the failover.
const removeTimeout = 20 * time.Second

// examined caches what the binary log shows about this server's errant transactions.
type examined struct {
	mu         sync.Mutex
	generation int // counts starts of mysqld: a GTID can be reused after a crash
	read       gtid.Set
	noOps      gtid.Set // the transactions in read that change no rows
}

func (e *examined) forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.generation++
	e.read = gtid.Set{}
	e.noOps = gtid.Set{}
}

func (e *examined) fill(r *raftfsm.Report) {
	e.mu.Lock()
	defer e.mu.Unlock()
	read := e.read
	r.Examined = &read
	r.NoOps = e.noOps
}

func (e *examined) known(set gtid.Set) (noOps gtid.Set, all bool, generation int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return set.Intersect(e.noOps), e.read.Contains(set), e.generation
}

// add caches that the transactions in read were examined and that noOps change no rows, unless mysqld has restarted.
func (e *examined) add(generation int, read, noOps gtid.Set) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.generation == generation {
		e.read, e.noOps = e.read.Union(read), e.noOps.Union(noOps)
	}
}

// examine reads the binary log to find the transactions in set that change no rows. If reading fails or times out, it
// assumes that all of them change rows, so that the coordinator does not wait for a result forever.
func (e *executor) examine(ctx context.Context, o raftfsm.Order) error {
	set := o.Await
	_, all, generation := e.examined.known(set)
	if all {
		return nil
	}
	if o.Discard {
		if err := e.removeNoOps(ctx, set, generation); !errors.Is(err, mysqlctl.ErrApplierBusy) {
			return err
		}
		return nil // the order is repeated, and failures would end in a rebuild
	}
	noOps, err := e.md.Binlogs.NoOps(ctx, set)
	if err != nil && ctx.Err() != nil && !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return err // the order was cancelled
	}
	if err != nil {
		e.log.Warn("cannot examine errant transactions: assuming that they change rows", "gtid", set, "err", err)
		noOps = gtid.Set{}
	}
	e.log.Info("examined errant transactions", "gtid", set, "changes_no_row", noOps)
	e.examined.add(generation, set, noOps)
	return nil
}

// removeNoOps removes errant transactions from the binary log, or records that they must stay. It does not record those
// that it has removed, because the server uses their GTIDs again.
func (e *executor) removeNoOps(ctx context.Context, set gtid.Set, generation int) error {
	switch err := e.md.Replica.RemoveNoOps(ctx, set); {
	case errors.Is(err, binlog.ErrNotRemovable):
		e.log.Warn("this server has errant transactions", "why", err)
		e.examined.add(generation, set, gtid.Set{})
	case err != nil:
		return err
	default:
		e.obs.ForgetApplierError()
	}
	return nil
}

// answerWithoutNoOps removes errant transactions from a sealed server, and corrects its answer.
func (e *executor) answerWithoutNoOps(ctx context.Context, set gtid.Set, generation int, a *raftfsm.Answer) error {
	limited, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	if err := e.removeNoOps(limited, set, generation); errors.Is(err, mysqlctl.ErrApplierBusy) {
		a.Provisional = true
		return err
	} else if err != nil { // the failover still needs this server's position
		e.log.Warn("cannot remove errant transactions", "gtid", set, "err", err)
	}
	pos, err := e.md.Replica.Position(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	a.ApplierError = ""
	return e.applierError(ctx, pos, a)
}

// drainPastNoOps applies the relay log of a candidate. If the order allows it, no-ops that the server has logged since
// it was sealed are removed when they stop the applier.
func (e *executor) drainPastNoOps(ctx context.Context, o raftfsm.Order) (gtid.Set, error) {
	executed, err := e.md.Replica.Drain(ctx)
	if !o.Discard || !errors.Is(err, mysqlctl.ErrApplier) {
		return executed, err
	}
	if failed := e.md.Replica.RemoveNoOps(ctx, executed.Minus(o.Keep)); failed != nil {
		return executed, errors.Join(err, failed)
	}
	return e.md.Replica.Drain(ctx)
}

// answerNoOps lists, in the answer to a seal order, this server's errant transactions that change no rows.
func (e *executor) answerNoOps(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if o.UUID == "" { // the cluster has had no primary yet, or the coordinator runs an older release
		return nil
	}
	errant := raftfsm.Errant(a.Executed, a.Received, o.Keep, o.UUID).Only(a.ServerUUID)
	noOps, all, generation := e.examined.known(errant)
	if !all && o.Discard && a.Running {
		defer e.killBlockers(ctx, blockersAfter)()
		return e.answerWithoutNoOps(ctx, errant, generation, a)
	}
	if !all {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		var err error
		if noOps, err = e.md.Binlogs.NoOps(ctx, errant); err != nil { // if in doubt, assume that they change rows
			e.log.Warn("cannot examine errant transactions", "gtid", errant, "err", err)
			return nil
		}
	}
	a.NoOps = noOps
	return nil
}

// fillGaps commits an empty transaction for each GTID in o.Await that the primary lacks. It checks the role and
// the lease first, because even a read-only server would accept empty transactions.
func (e *executor) fillGaps(ctx context.Context, o raftfsm.Order) error {
	if s := e.tokens.Now(); s.Role != lease.RolePrimary || s.PrimaryEpoch != o.Token.Epoch || e.lease.Held() != o.Token.Epoch {
		return coded.Refused(coded.CodeFailed, "this node is not the primary of epoch %d", o.Token.Epoch)
	}
	st, err := e.fence.StatusWithin(ctx, e.slow.Stretch(nodeutil.QueryTimeout))
	if err != nil {
		return err
	}
	if st.SuperReadOnly || st.ReadOnly {
		return coded.Refused(coded.CodeFailed, "mysqld is read-only")
	}
	return e.md.Binlogs.FillGaps(ctx, o.Await.Minus(st.Executed))
}
