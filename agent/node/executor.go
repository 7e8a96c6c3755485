package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"ha/agent/node/fence"
	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/agent/node/rebuild"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/raftfsm"
)

// executor lets one order at a time touch mysqld. A newer order cancels the one
// that is being carried out and waits until that has returned: mysqlctl returns
// when its SQL session is gone from the server, or else holds back what that could undo.
type executor struct {
	cfg     *Config
	md      Mysqld
	clock   lease.Clock
	log     *slog.Logger
	tokens  *lease.Tokens
	lease   *lease.Lease
	sup     *supervisor.Supervisor
	fence   *fence.Fence
	obs     *observer.Observer
	rebuild *rebuild.Rebuilder

	inMaintenance func() bool

	examined   examined       // transactions that this server wrote by itself
	tidy       chan struct{}  // there is something to tidy up
	background sync.WaitGroup // work that continues after its order is answered

	runMu sync.Mutex      // not mu, which is held while a token is written to disk
	run   context.Context // nil while orders are refused

	turn     chan struct{} // holds one value while an order is being carried out
	sealed   bool          // it receives nothing since it was sealed; whose turn it is has it
	declined raftfsm.Token // of the last gentle seal that was; whose turn it is has it

	mu     sync.Mutex
	token  raftfsm.Token // of the newest order, whose contexts are ended by cancel; none yet: what the first one ends
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// start accepts orders from now on. They are cancelled when ctx ends.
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

// lockTurn keeps orders from running until unlockTurn. It returns false if ctx ends first.
func (e *executor) lockTurn(ctx context.Context) bool {
	select {
	case e.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (e *executor) unlockTurn() { <-e.turn }

// errSuperseded ends the context of an order when a newer one has come.
var errSuperseded = errors.New("a newer order has come")

// limits are the upper bounds of the operations; the caller's context is the
// other one. Those that may start mysqld have StartTimeout on top.
var limits = map[raftfsm.Op]time.Duration{
	raftfsm.OpSeal:     30 * time.Second,
	raftfsm.OpReady:    10 * time.Second,
	raftfsm.OpEvents:   10 * time.Second,
	raftfsm.OpPrepare:  time.Hour, // an applier far behind
	raftfsm.OpPromote:  10 * time.Second,
	raftfsm.OpBarrier:  10 * time.Second,
	raftfsm.OpFollow:   10 * time.Second,
	raftfsm.OpExamine:  time.Minute, // logs of any size
	raftfsm.OpFillGaps: 10 * time.Second,
	raftfsm.OpSetAcks:  5 * time.Second,
	raftfsm.OpExclude:  5 * time.Second,
	raftfsm.OpLockOut:  5 * time.Second,
	raftfsm.OpAccounts: 10 * time.Second,
	raftfsm.OpStart:    30 * time.Second,
	raftfsm.OpRebuild:  30 * time.Second,
	raftfsm.OpSwap:     time.Minute, // mysqld's clean end

	raftfsm.OpEndRebuild: 10 * time.Second,
}

var mayStart = map[raftfsm.Op]bool{
	raftfsm.OpSeal: true, raftfsm.OpPrepare: true, raftfsm.OpFollow: true, raftfsm.OpStart: true,
}

// hurryFor is for how long clients are taken to wait after a step of a change of the primary.
const hurryFor = 150 * time.Millisecond

// lookAfter has mysqld looked at after an order. While clients wait, it is asked nothing that the next step
// does not need: the answer of a seal has said it all, and a new primary has just reported.
func (e *executor) lookAfter(op raftfsm.Op, ok bool) {
	e.obs.Refresh()
	switch {
	case ok && (op == raftfsm.OpSeal || op == raftfsm.OpPromote):
		e.obs.PostponeRefresh(e.clock.Boottime() + hurryFor)
		time.AfterFunc(hurryFor, e.obs.Trigger)
		return
	case op == raftfsm.OpBarrier: // rows are acknowledged again
		e.obs.PostponeRefresh(0)
	}
	e.obs.Trigger()
}

func (e *executor) execute(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	run := e.running()
	limit, known := limits[o.Op]
	switch {
	case o.To != e.cfg.ID:
		return coded.Refused(coded.CodeFailed, "the order is for %s, this is %s", o.To, e.cfg.ID)
	case !known:
		return coded.Refused(coded.CodeFailed, "operation %q is not known to this agent", o.Op)
	case e.md == nil && e.cfg.Keeper == nil:
		return coded.Refused(coded.CodeFailed, "a witness has no mysqld")
	case run == nil:
		return coded.Refused(coded.CodeBusy, "the agent is starting or stopping")
	}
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
	if e.cfg.Keeper != nil {
		err = e.onLog(ctx, o, a)
	} else {
		err = e.carryOut(ctx, o, a)
	}
	e.cfg.Step("done " + string(o.Op))
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return coded.Refused(coded.CodeStaleToken, "%w: %w", errSuperseded, err)
	}
	return err
}

// admit stores the token, ends what an older order does, and waits until that is
// gone. The context it gives ends when a newer order comes.
func (e *executor) admit(ctx context.Context, o raftfsm.Order) (context.Context, func(), error) {
	e.mu.Lock()
	verdict, err := e.tokens.Accept(o)
	switch {
	case err != nil:
		e.mu.Unlock()
		return nil, nil, err
	case verdict == lease.Stale:
		e.mu.Unlock()
		return nil, nil, coded.Refused(coded.CodeStaleToken, "token %s: %s was given already", o.Token, e.tokens.Now().Token)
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
	if err := e.takeTurn(ctx); err != nil {
		done()
		return nil, nil, err
	}
	return ctx, func() {
		<-e.turn
		done()
	}, nil
}

// takeTurn waits until no order is being carried out. The one before has been told to end. It does
// so within mysqlctl.KillGrace, or within seconds if its statement must not be interrupted.
func (e *executor) takeTurn(ctx context.Context) error {
	for {
		select {
		case e.turn <- struct{}{}:
			if ctx.Err() != nil { // both were ready
				<-e.turn
				continue
			}
			return nil
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), errSuperseded) {
				return coded.Refused(coded.CodeStaleToken, "%w", errSuperseded)
			}
			return coded.Refused(coded.CodeBusy, "another order is being carried out")
		}
	}
}
