// This file finds errant transactions that change no rows, and commits empty transactions for them on the primary.

package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// examineTimeout limits how long a seal searches the binary log for errant transactions that change no rows.
// It is short because clients are waiting, and most such transactions were examined earlier.
const examineTimeout = 500 * time.Millisecond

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
	e.read, e.noOps = gtid.Set{}, gtid.Set{}
}

func (e *examined) fill(r *raftfsm.Report) {
	e.mu.Lock()
	defer e.mu.Unlock()
	read := e.read
	r.Examined, r.NoOps = &read, e.noOps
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
func (e *executor) examine(ctx context.Context, set gtid.Set) error {
	_, all, generation := e.examined.known(set)
	if all {
		return nil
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

// answerNoOps lists, in the answer to a seal order, this server's errant transactions that change no rows.
func (e *executor) answerNoOps(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) {
	if o.UUID == "" { // the cluster has had no primary yet, or the coordinator runs an older release
		return
	}
	errant := raftfsm.Errant(a.Executed, a.Received, o.Keep, o.UUID).Only(a.ServerUUID)
	noOps, all, _ := e.examined.known(errant)
	if !all {
		ctx, cancel := context.WithTimeout(ctx, examineTimeout)
		defer cancel()
		var err error
		if noOps, err = e.md.Binlogs.NoOps(ctx, errant); err != nil { // if in doubt, assume that they change rows
			e.log.Warn("cannot examine errant transactions", "gtid", errant, "err", err)
			return
		}
	}
	a.NoOps = noOps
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
