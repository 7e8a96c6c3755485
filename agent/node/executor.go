package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// executor lets one order at a time touch mysqld. A newer order cancels the one
// that is being carried out and waits until that has returned: mysqlctl returns
// when its SQL session is gone from the server, or else holds back what that could undo.
type executor struct {
	turn     chan struct{} // holds one value while an order is being carried out
	sealed   bool          // it receives nothing since it was sealed; whose turn it is has it
	declined raftfsm.Token // of the last gentle seal that was; whose turn it is has it

	mu     sync.Mutex
	token  raftfsm.Token // of the newest order, whose contexts are ended by cancel; none yet: what the first one ends
	ctx    context.Context
	cancel context.CancelCauseFunc
}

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

// Execute carries out an order and answers it. Its token is stored before
// anything is done (R7); the same order again is carried out again, as each is
// idempotent. It returns soon after ctx ends.
func (n *Node) Execute(ctx context.Context, o raftfsm.Order) raftfsm.Answer {
	began := time.Now()
	a := raftfsm.Answer{Token: o.Token, Op: o.Op}
	err := n.execute(ctx, o, &a)
	if err == nil {
		a.OK = true
		n.log.Info("order carried out", "op", o.Op, "token", o.Token, "took", time.Since(began).Round(time.Millisecond))
	} else {
		a.Code, a.Err = coded.CodeFailed, err.Error()
		if word := coded.Word(err); word != "" {
			a.Code = word
		}
		n.log.Debug("order failed", "op", o.Op, "token", o.Token, "code", a.Code, "err", err)
	}
	n.lookAfter(o.Op, a.OK)
	return a
}

// hurryFor is for how long clients are taken to wait after a step of a change of the primary.
const hurryFor = 150 * time.Millisecond

// lookAfter has mysqld looked at after an order. While clients wait, it is asked nothing that the next step
// does not need: the answer of a seal has said it all, and a new primary has just reported.
func (n *Node) lookAfter(op raftfsm.Op, ok bool) {
	n.obs.refresh()
	switch {
	case ok && (op == raftfsm.OpSeal || op == raftfsm.OpPromote):
		n.obs.hurry(n.clock.Boottime() + hurryFor)
		time.AfterFunc(hurryFor, n.Trigger)
		return
	case op == raftfsm.OpBarrier: // rows are acknowledged again
		n.obs.hurry(0)
	}
	n.Trigger()
}

func (n *Node) execute(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	run := n.running()
	limit, known := limits[o.Op]
	switch {
	case o.To != n.cfg.ID:
		return coded.Refused(coded.CodeFailed, "the order is for %s, this is %s", o.To, n.cfg.ID)
	case !known:
		return coded.Refused(coded.CodeFailed, "operation %q is not known to this agent", o.Op)
	case n.md == nil && n.cfg.Keeper == nil:
		return coded.Refused(coded.CodeFailed, "a witness has no mysqld")
	case run == nil:
		return coded.Refused(coded.CodeBusy, "the agent is starting or stopping")
	}
	if mayStart[o.Op] {
		limit += n.cfg.StartTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stopRun := context.AfterFunc(run, cancel)
	defer stopRun()

	ctx, release, err := n.admit(ctx, o)
	if err != nil {
		return err
	}
	defer release()
	n.cfg.Step("stored " + string(o.Op))
	if n.cfg.Keeper != nil {
		err = n.onLog(ctx, o, a)
	} else {
		err = n.carryOut(ctx, o, a)
	}
	n.cfg.Step("done " + string(o.Op))
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return coded.Refused(coded.CodeStaleToken, "%w: %w", errSuperseded, err)
	}
	return err
}

// admit stores the token, ends what an older order does, and waits until that is
// gone. The context it gives ends when a newer order comes.
func (n *Node) admit(ctx context.Context, o raftfsm.Order) (context.Context, func(), error) {
	e := &n.exec
	e.mu.Lock()
	verdict, err := n.tokens.Accept(o)
	switch {
	case err != nil:
		e.mu.Unlock()
		return nil, nil, err
	case verdict == Stale:
		e.mu.Unlock()
		return nil, nil, coded.Refused(coded.CodeStaleToken, "token %s: %s was given already", o.Token, n.tokens.Now().Token)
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
	if err := n.takeTurn(ctx); err != nil {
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
func (n *Node) takeTurn(ctx context.Context) error {
	for {
		select {
		case n.exec.turn <- struct{}{}:
			if ctx.Err() != nil { // both were ready
				<-n.exec.turn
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

// keepTidy does what is left to do when no order is being carried out. A primary: it
// takes away the replication channel of a server that is open. That is not in the
// promotion itself, where it would cost clients 30 ms. A look at the server asks for it,
// so that nothing is forgotten. A replica: it keeps its binary log short. Each MB of it
// would cost clients a millisecond of the failover to it: the other replicas acknowledge
// nothing until the server has looked through the log for their places. It also switches off
// the source side of semi-sync where somebody has switched it on.
func (n *Node) keepTidy(ctx context.Context) error {
	said, events := "", n.clock.Boottime()
	tick := time.NewTimer(wait.About(binlogEvery))
	defer tick.Stop()
	for {
		select {
		case <-n.tidy:
			// A barrier follows a promotion at once; let it pass.
			if !sleep(ctx, tidyAfter) {
				return ctx.Err()
			}
		case <-tick.C:
			now := n.clock.Boottime()
			tick.Reset(wait.About(binlogEvery))
			if n.tokens.Now().Role == RolePrimary && n.isUp() && now-events >= eventsEvery-wait.Beat {
				events = now
			} else if !n.binlogIsLong() && !appliesAsSource(n.tokens.Now().Role, n.obs.lastStatus()) {
				continue
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		err := n.tidyUp(ctx)
		if err == nil || errors.Is(err, errSuperseded) || !n.md.Alive() {
			continue
		}
		if err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			n.log.Warn("not tidied up", "err", err)
		}
		if !sleep(ctx, refreshEvery) {
			return ctx.Err()
		}
	}
}

const (
	tidyAfter   = 500 * time.Millisecond
	binlogEvery = time.Second // a replica's is measured
	binlogLong  = 32 << 20    // bytes
	// eventsEvery is how often a primary notes which events are off: one that is
	// disabled within as long before a crash is on again at the next primary.
	eventsEvery = 2 * time.Second
	// flushTimeout is long: where the disk stalls the statement cannot be ended. An order does not wait for it.
	flushTimeout = time.Minute
)

// binlogIsLong says that a replica should begin a new binary log.
func (n *Node) binlogIsLong() bool {
	if n.tokens.Now().Role != RoleReplica || !n.isUp() {
		return false
	}
	size, err := n.md.BinlogSize()
	return err == nil && size > binlogLong
}

// appliesAsSource says that a replica's applier waits for acknowledgements, which nobody gives.
func appliesAsSource(role Role, st mysqlctl.Status) bool {
	return role == RoleReplica && st.Source.Enabled && st.SuperReadOnly && st.Waiting == 0 && st.Replica != nil && st.Replica.SQLState == "Yes"
}

// lastStatus is the result of the last look, or the zero Status.
func (o *observer) lastStatus() mysqlctl.Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.seen {
		return mysqlctl.Status{}
	}
	return o.status
}

// tidyUp does it, if the server is what it was taken for. A new order ends it.
func (n *Node) tidyUp(ctx context.Context) error {
	select {
	case n.exec.turn <- struct{}{}:
	default:
		return errSuperseded
	}
	defer func() { <-n.exec.turn }()
	if !n.exec.mu.TryLock() { // an order is being stored: it goes first
		return errSuperseded
	}
	newest := n.exec.ctx
	n.exec.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(newest, func() { cancel(errSuperseded) })()
	limited, stop := context.WithTimeout(ctx, limits[raftfsm.OpFollow])
	defer stop()
	st, err := n.statusToTidy(limited)
	switch {
	case err != nil:
	case n.tokens.Now().Role == RolePrimary && !st.SuperReadOnly:
		err = n.tidyPrimary(limited, st)
	case appliesAsSource(n.tokens.Now().Role, st) && !n.handsOff():
		n.log.Warn("switching off the source side of semi-sync: on a replica it blocks the applier")
		if err = n.md.Fence(limited); err == nil { // no client's commit may be released by it
			err = n.md.ConfigureSource(limited, 0)
		}
	case n.binlogIsLong() && st.SuperReadOnly && st.Replica != nil && st.Replica.IOState == "Yes":
		// One that does not receive may be about to be promoted.
		flushing, stop := context.WithTimeout(ctx, flushTimeout)
		defer stop()
		err = n.md.FlushBinlog(flushing)
	}
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return errSuperseded
	}
	return err
}

// statusToTidy makes do with the last look at an open primary that has nothing left to remove.
func (n *Node) statusToTidy(ctx context.Context) (mysqlctl.Status, error) {
	n.obs.mu.Lock()
	st, seen := n.obs.status, n.obs.seen
	n.obs.mu.Unlock()
	if seen && n.fence.armed() != 0 && !st.SuperReadOnly && st.Replica == nil && !st.ReplicaAckWanted {
		return st, nil
	}
	return n.md.Status(ctx)
}

// tidyPrimary removes what an open primary has of its time as a replica, the channel
// and the flag to acknowledge, and notes which events are off for the one after it.
func (n *Node) tidyPrimary(ctx context.Context, st mysqlctl.Status) error {
	if st.Replica != nil {
		if err := n.md.ResetReplica(ctx); err != nil {
			return err
		}
		n.log.Info("old replication channel removed")
	}
	if st.ReplicaAckWanted {
		if err := n.md.SetReplicaAck(ctx, false); err != nil {
			return err
		}
	}
	return n.md.NoteEvents(ctx) // for the server that is primary next
}
