package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/raftfsm"
)

// executor runs the coordinator's orders against mysqld, one at a time. A newer order cancels the running
// order and waits for it to return. The cancelled order's last SQL statement cannot take effect after the new order's,
// because mysqlctl waits for its session to end before it runs a conflicting statement.
type executor struct {
	*parts

	examined     examined       // transactions that this server wrote by itself
	housekeeping chan struct{}  // requests housekeeping
	background   sync.WaitGroup // work that continues after its order is answered

	runMu sync.Mutex      // guards run; separate from mu, which is held while a token is written to disk
	run   context.Context // nil while orders are refused

	orderLock chan struct{} // the order lock: holds one value while an order runs
	sealed    bool          // mysqld has received nothing since it was sealed; guarded by orderLock
	readied   bool          // mysqld was prepared as the target of a switchover, and not sealed since; guarded by orderLock
	declined  raftfsm.Token // token of the last switchover seal that failed and left the primary writable

	mu     sync.Mutex
	token  raftfsm.Token // token of the newest order; ctx is cancelled when a newer order arrives
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// start makes the executor accept orders. Running orders are cancelled when ctx ends.
func (e *executor) start(ctx context.Context) {
	e.runMu.Lock()
	defer e.runMu.Unlock()
	e.run = ctx
}

// stop refuses further orders and waits for background work.
func (e *executor) stop() {
	e.runMu.Lock()
	e.run = nil
	e.runMu.Unlock()
	e.background.Wait()
}

// running returns the context given to start, or nil while orders are refused.
func (e *executor) running() context.Context {
	e.runMu.Lock()
	defer e.runMu.Unlock()
	return e.run
}

// lockOrders keeps orders from running until unlockOrders. It returns false if ctx ends first.
func (e *executor) lockOrders(ctx context.Context) bool {
	select {
	case e.orderLock <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (e *executor) unlockOrders() { <-e.orderLock }

// errSuperseded cancels an order's context when a newer order arrives.
var errSuperseded = errors.New("superseded by a newer order")

// orderTimeouts holds the timeout for each kind of order. Config.StartTimeout is added for orders that may start mysqld.
var orderTimeouts = map[raftfsm.Op]time.Duration{
	raftfsm.OpSeal:        30 * time.Second,
	raftfsm.OpReady:       10 * time.Second,
	raftfsm.OpEvents:      10 * time.Second,
	raftfsm.OpPrepare:     time.Hour, // the applier may be far behind
	raftfsm.OpPromote:     10 * time.Second,
	raftfsm.OpBarrier:     10 * time.Second,
	raftfsm.OpFollow:      10 * time.Second,
	raftfsm.OpExamine:     time.Minute, // the binary logs may be large
	raftfsm.OpInjectEmpty: 10 * time.Second,
	raftfsm.OpSetAcks:     5 * time.Second,
	raftfsm.OpExclude:     5 * time.Second,
	raftfsm.OpLockOut:     5 * time.Second,
	raftfsm.OpAccounts:    10 * time.Second,
	raftfsm.OpStart:       30 * time.Second,
	raftfsm.OpRebuild:     30 * time.Second,
	raftfsm.OpSwap:        time.Minute, // includes a clean shutdown

	raftfsm.OpEndRebuild: 10 * time.Second,
}

var mayStart = map[raftfsm.Op]bool{
	raftfsm.OpSeal: true, raftfsm.OpPrepare: true, raftfsm.OpFollow: true, raftfsm.OpStart: true,
}

// clientsWaitFor is how long the poll of mysqld is postponed after a seal or a promotion, so as not to slow the next step.
const clientsWaitFor = 150 * time.Millisecond

// pollAfter requests a poll of mysqld after an order has run. After a seal or a promotion it postpones the poll, which
// would slow down the change of primary while clients are waiting.
func (e *executor) pollAfter(op raftfsm.Op, ok bool) {
	e.obs.Refresh()
	switch {
	case ok && (op == raftfsm.OpSeal || op == raftfsm.OpPromote):
		e.obs.PostponeRefresh(e.cfg.Clock.Boottime() + clientsWaitFor)
		time.AfterFunc(clientsWaitFor, e.obs.Trigger)
		return
	case op == raftfsm.OpBarrier: // the change of primary is complete, so polls need no longer be delayed
		e.obs.PostponeRefresh(0)
	}
	e.obs.Trigger()
}

func (e *executor) execute(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	run := e.running()
	limit, known := orderTimeouts[o.Op]
	switch {
	case o.To != e.cfg.ID:
		return coded.Refused(coded.CodeFailed, "the order is addressed to node %s, but this is node %s", o.To, e.cfg.ID)
	case !known:
		return coded.Refused(coded.CodeFailed, "operation %q is not known to this agent", o.Op)
	case e.md == nil && e.cfg.WitnessLog == nil:
		return coded.Refused(coded.CodeFailed, "a witness has no mysqld")
	case run == nil:
		return coded.Refused(coded.CodeBusy, "the agent is starting or stopping")
	}
	limit = e.slow.Stretch(limit)
	if mayStart[o.Op] {
		limit += e.cfg.StartTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stopRun := context.AfterFunc(run, cancel)
	defer stopRun()

	ctx, release, err := e.admit(ctx, o)
	if err != nil {
		return err
	}
	defer release()
	e.cfg.Step("stored " + string(o.Op))
	if e.cfg.WitnessLog != nil {
		err = e.dispatchWitness(ctx, o, a)
	} else {
		err = e.dispatch(ctx, o, a)
	}
	e.cfg.Step("done " + string(o.Op))
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return coded.Refused(coded.CodeStaleToken, "%w: %w", errSuperseded, err)
	}
	return err
}

// admit stores the token, cancels any older order and waits for it to return. The returned context
// is cancelled when a newer order arrives.
func (e *executor) admit(ctx context.Context, o raftfsm.Order) (context.Context, func(), error) {
	e.mu.Lock()
	verdict, err := e.tokens.Accept(o)
	switch {
	case err != nil:
		e.mu.Unlock()
		return nil, nil, err
	case verdict == lease.Stale:
		e.mu.Unlock()
		return nil, nil, coded.Refused(coded.CodeStaleToken,
			"the order's token %s is stale: this node has already accepted token %s", o.Token, e.tokens.Now().Token)
	case e.token != o.Token:
		e.cancel(errSuperseded)
		e.token = o.Token
		e.ctx, e.cancel = context.WithCancelCause(context.Background())
	}
	newest := e.ctx
	e.mu.Unlock()

	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(newest, func() { cancel(errSuperseded) })
	done := func() {
		stop()
		cancel(nil)
	}
	if err := e.awaitOrderLock(ctx); err != nil {
		done()
		return nil, nil, err
	}
	return ctx, func() {
		e.unlockOrders()
		done()
	}, nil
}

// awaitOrderLock waits for the previous, cancelled order to release the order lock, and takes the lock. That takes at
// most mysqlctl.KillGrace, or a few seconds if the previous order runs a statement that must not be interrupted.
func (e *executor) awaitOrderLock(ctx context.Context) error {
	if e.lockOrders(ctx) {
		if ctx.Err() == nil { // select picks at random if the lock is free and ctx has ended too
			return nil
		}
		e.unlockOrders()
	}
	if errors.Is(context.Cause(ctx), errSuperseded) {
		return coded.Refused(coded.CodeStaleToken, "%w", errSuperseded)
	}
	return coded.Refused(coded.CodeBusy, "another order is in progress")
}
