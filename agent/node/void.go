package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// examineTime is what a seal may take to look for transactions that change no row:
// clients wait. They were mostly looked at before.
const examineTime = 500 * time.Millisecond

// examined is what was read in the binary log of what this server wrote by itself.
type examined struct {
	mu   sync.Mutex
	life int // counts the mysqlds: a GTID may be given out again after a crash
	read gtid.Set
	void gtid.Set // of that: it changes no row
}

func (e *examined) forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.life++
	e.read, e.void = gtid.Set{}, gtid.Set{}
}

func (e *examined) fill(r *raftfsm.Report) {
	e.mu.Lock()
	defer e.mu.Unlock()
	read := e.read
	r.Examined, r.Void = &read, e.void
}

func (e *examined) known(set gtid.Set) (void gtid.Set, all bool, life int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return set.Intersect(e.void), e.read.Contains(set), e.life
}

// note keeps what was read in that life of mysqld.
func (e *examined) note(life int, read, void gtid.Set) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.life == life {
		e.read, e.void = e.read.Union(read), e.void.Union(void)
	}
}

// examine reads what transactions are. What cannot be read, or not within the order's
// time, is a difference: nobody waits for it any longer.
func (e *executor) examine(ctx context.Context, set gtid.Set) error {
	_, all, life := e.examined.known(set)
	if all {
		return nil
	}
	void, err := e.md.Void(ctx, set)
	if err != nil && ctx.Err() != nil && !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return err // something else is wanted now
	}
	if err != nil {
		e.log.Warn("cannot tell what this server wrote by itself: it counts as a difference", "gtid", set, "err", err)
		void = gtid.Set{}
	}
	e.log.Info("this server wrote by itself", "gtid", set, "changes_no_row", void)
	e.examined.note(life, set, void)
	return nil
}

// sealVoid adds to a final position which of the node's own transactions change no row.
func (e *executor) sealVoid(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) {
	if o.UUID == "" { // the first epoch, or a cluster in which nobody asks for it yet
		return
	}
	errant := raftfsm.Errant(a.Executed, a.Received, o.Keep, o.UUID).Only(a.ServerUUID)
	void, all, _ := e.examined.known(errant)
	if !all {
		ctx, cancel := context.WithTimeout(ctx, examineTime)
		defer cancel()
		var err error
		if void, err = e.md.Void(ctx, errant); err != nil { // in doubt it is a difference
			e.log.Warn("cannot tell what this server wrote by itself", "gtid", errant, "err", err)
			return
		}
	}
	a.Void = void
}

// fillGaps commits empty transactions on the primary that reigns for sure: a read-only
// server would take them, too.
func (e *executor) fillGaps(ctx context.Context, o raftfsm.Order) error {
	if s := e.tokens.Now(); s.Role != lease.RolePrimary || s.Reign != o.Token.Epoch || e.lease.Held() != o.Token.Epoch {
		return coded.Refused(coded.CodeFailed, "not the primary of epoch %d", o.Token.Epoch)
	}
	st, err := e.fence.StatusWithin(ctx, nodeutil.QueryTimeout)
	if err != nil {
		return err
	}
	if st.SuperReadOnly || st.ReadOnly {
		return coded.Refused(coded.CodeFailed, "it is read-only")
	}
	return e.md.FillGaps(ctx, o.Await.Minus(st.Executed))
}
