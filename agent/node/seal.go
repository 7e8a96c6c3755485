package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"ha/agent/node/fence"
	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// sealTimeout is one attempt of a server to end its acknowledgements.
	sealTimeout = time.Second
	// sealPatience is how long a server that answers may fail to seal while a failover waits for it.
	sealPatience = 5 * time.Second
	sealAgain    = 50 * time.Millisecond // between two attempts
	// closeTimeout is sealTimeout for a primary with commits on their way: their
	// acks may take a second where the only acker has just reconnected, and a
	// healthy server is not killed for that.
	closeTimeout = 1200 * time.Millisecond
	// gentleTimeout is what the primary of a switchover has to become read-only,
	// and again after the sessions in the way were ended. New writes queue
	// behind it meanwhile.
	gentleTimeout = 300 * time.Millisecond
	// awaitTimeout is for the target of a switchover to receive and apply the
	// primary's last transactions before it seals.
	awaitTimeout = time.Second
	// successorOpens is how long the clients of a primary that has handed over stay at the most. As a rule they
	// are sent away when it is told to follow: before, they would find nobody open and come back.
	successorOpens = 300 * time.Millisecond
	// maxBlockers are named at most.
	maxBlockers = 5
)

var errDumping = errors.New("it has crashed, and a failover does not wait for its core file")

// seal ends every acknowledgement by this node and answers its final position
// (R3). Nothing unseals the node but an order: mysqld always starts read-only
// and without replication.
func (e *executor) seal(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if e.md.Alive() && (e.sup.IsDead() || e.md.CoreDumping()) { // do not wait for the dump
		if err := e.sup.KillFor(ctx, supervisor.KillCrashed, errDumping); err != nil {
			return err
		}
	}
	state, _ := e.sup.State()
	if state == raftfsm.MysqldDown && o.Former {
		return e.offline(a)
	}
	if e.obs.MayBePrimary() {
		switch {
		case o.Gentle:
			return e.sealGently(ctx, o, a)
		case state == raftfsm.MysqldRunning || state == raftfsm.MysqldHung:
			return e.sealPrimary(ctx, o, a)
		}
	}
	if e.sup.RefusedFromStart() == nil { // else it does not come up by waiting
		if err := e.sup.EnsureUp(ctx); err != nil {
			return err
		}
	}
	if !o.Await.IsEmpty() {
		limited, cancel := context.WithTimeout(ctx, awaitTimeout)
		_, err := e.md.WaitExecuted(limited, o.Await)
		cancel()
		if err != nil && ctx.Err() != nil {
			return err
		}
		// What it lacks is seen in its position.
	}
	return e.sealReplica(ctx, o, a)
}

// insist repeats an attempt to seal until it succeeds or mysqld has to be killed. It gives up without
// a kill as soon as the epoch has been closed without this node.
func (e *executor) insist(ctx context.Context, o raftfsm.Order, attempt func() error) (kill bool, err error) {
	for began := e.clock.Boottime(); ; {
		look := time.AfterFunc(fence.BlockersAfter, e.obs.Trigger) // to know in time whether it hangs
		err = attempt()
		look.Stop()
		switch {
		case err == nil, ctx.Err() != nil, coded.Word(err) != "": // a kill would not help
			return false, err
		case !e.md.Alive(), errors.Is(err, mysqlctl.ErrWaitingCommits):
			return true, err
		case e.fence.NewestEpoch() > o.Token.Epoch, e.cfg.Alone() && e.sup.ShuttingDown():
			return false, err
		case e.obs.Hangs():
			return true, fmt.Errorf("it does not answer: %w", err)
		case errors.Is(err, fence.ErrRollingBack) && e.cfg.Alone():
			return false, err
		case e.clock.Boottime()-began >= sealPatience:
			return true, err
		case !nodeutil.Sleep(ctx, sealAgain):
			return false, err
		}
	}
}

// sealReplica stops the receiver. An acker where that keeps failing is killed and started again:
// what it had received survives, and it comes up without replication. No failover waits for others.
func (e *executor) sealReplica(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	var pos mysqlctl.Position
	attempt := func() (err error) {
		limited, cancel := context.WithTimeout(ctx, sealTimeout)
		defer cancel()
		pos, err = e.md.SealReplica(limited)
		return err
	}
	var kill bool
	var err error
	if o.Former && e.tokens.Now().Role != lease.RolePrimary {
		err = attempt()
	} else {
		stop := e.endBlockers(ctx)
		kill, err = e.insist(ctx, o, attempt)
		stop()
	}
	if err != nil {
		if !kill {
			return err
		}
		if err := e.sup.KillFor(ctx, supervisor.KillNotSealed, fmt.Errorf("a failover waits for it to stop receiving: %w", err)); err != nil {
			return err
		}
		if err := e.sup.EnsureUp(ctx); err != nil {
			return err
		}
		if pos, err = e.md.SealReplica(ctx); err != nil {
			return err
		}
	}
	e.sealed = true
	if err := e.applierError(ctx, pos, a); err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// applierError answers why an applier that has not executed all does not go on.
func (e *executor) applierError(ctx context.Context, pos mysqlctl.Position, a *raftfsm.Answer) error {
	if pos.Executed.Contains(pos.Received) {
		return nil
	}
	st, err := e.md.Status(ctx)
	if err != nil {
		return err
	}
	if r := st.Replica; r != nil && r.SQLState != "Yes" && r.SQLError.Number != 0 {
		a.ApplierError = fmt.Sprintf("%d %s", r.SQLError.Number, r.SQLError.Text)
	}
	return nil
}

func answerPosition(a *raftfsm.Answer, pos mysqlctl.Position) {
	a.Executed, a.Received, a.ServerUUID, a.Running = pos.Executed, pos.Received, pos.ServerUUID, true
}

// sealPrimary makes the server read-only, with no commit on its way. Nothing but SIGKILL ends a
// commit that waits without acknowledging it.
func (e *executor) sealPrimary(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	gen := e.fence.Armed()
	reason := supervisor.KillNotFenced
	kill, err := e.insist(ctx, o, func() error {
		if err := e.fence.MakeReadOnly(ctx, closeTimeout); err != nil {
			return err
		}
		reason = supervisor.KillNotSealed
		return e.sealFenced(ctx, a)
	})
	if err == nil {
		e.deposed(gen, 0)
		return nil
	}
	needed := !o.Former || e.tokens.Now().Role == lease.RolePrimary || errors.Is(err, mysqlctl.ErrWaitingCommits)
	if !kill || !needed { // as for a replica that a person has opened
		return err
	}
	if err := e.sup.PoisonAndKill(ctx, reason, fmt.Errorf("its epoch is being closed: %w", err)); err != nil {
		return err
	}
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(true)
	return e.offline(a)
}

// sealGently makes the primary of a switchover read-only, or leaves it as it was
// and says who is in the way.
func (e *executor) sealGently(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if !e.sup.IsUp() {
		return coded.Refused(coded.CodeFailed, "mysqld is not running")
	}
	if o.Token == e.declined { // it comes late once more: the switchover was given up
		return coded.Refused(coded.CodeBlocked, "it was declined already")
	}
	gen := e.fence.Armed()
	err := e.fenceWithin(ctx, gentleTimeout)
	inTheWay := ""
	if err != nil && ctx.Err() == nil && !errors.Is(err, mysqlctl.ErrAbandoned) {
		inTheWay = e.blockers(ctx)
		if o.EndBlockers {
			e.log.Warn("ending the sessions that hold up a switchover", "sessions", inTheWay)
			e.fence.DisconnectClients(ctx)
			if err = e.fenceWithin(ctx, gentleTimeout); err != nil {
				inTheWay = e.blockers(ctx) // others than those that were ended
			}
		}
	}
	if err == nil {
		if err = e.sealFenced(ctx, a); err == nil {
			e.deposed(gen, successorOpens)
			return nil
		}
	}
	reopen, cancel := context.WithTimeout(context.WithoutCancel(ctx), sealPatience)
	defer cancel()
	if back := e.goOn(reopen); back != nil {
		return errors.Join(err, back)
	}
	e.declined = o.Token
	return coded.Refused(coded.CodeBlocked, "it does not become read-only within %s: %s", gentleTimeout, cmp.Or(inTheWay, err.Error()))
}

func (e *executor) fenceWithin(ctx context.Context, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return e.fence.SetReadOnly(ctx)
}

// goOn makes sure that a primary that is not switched over after all is open, as
// long as it holds its lease.
func (e *executor) goOn(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	st, err := e.md.Status(limited) // a SET that was abandoned has to be undone too
	if err != nil || !st.SuperReadOnly && !st.ReadOnly {
		return err
	}
	s := e.tokens.Now()
	if s.Role != lease.RolePrimary || e.lease.Held() != s.Reign {
		return coded.Refused(coded.CodeNoGrant, "it stays read-only: its lease is over")
	}
	return e.openWrites(ctx, s.Reign)
}

// blockers names who keeps the server from becoming read-only.
func (e *executor) blockers(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	bs, err := e.md.Blockers(ctx)
	if err != nil {
		return ""
	}
	var out []string
	for i, b := range bs {
		if i == maxBlockers {
			out = append(out, fmt.Sprintf("and %d more", len(bs)-i))
			break
		}
		out = append(out, b.String())
	}
	return strings.Join(out, "; ")
}

// deposed notes that a primary is closed for good and ends its clients' sessions,
// after whoever waits for that has his answer: they cannot write any more.
func (e *executor) deposed(gen uint64, within time.Duration) {
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(true)
	cuts := e.fence.Disconnects()
	if run := e.running(); run != nil {
		e.background.Go(func() {
			if within == 0 || nodeutil.Sleep(run, within) && e.fence.Disconnects() == cuts && e.fence.Armed() == 0 {
				e.fence.DisconnectClients(run)
			}
		})
	}
}

// sealFenced reads the position of a server that is read-only. A channel that it
// may have is sealed too.
func (e *executor) sealFenced(ctx context.Context, a *raftfsm.Answer) error {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	pos, err := e.md.SealReplica(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// offline answers the position of a server that is down, from its binary log.
func (e *executor) offline(a *raftfsm.Answer) error {
	set, err := e.md.OfflinePosition()
	if err != nil {
		return fmt.Errorf("read the position offline: %w", err)
	}
	uuid, err := e.md.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	if uuid == "" {
		return errors.New("read the position offline: the data have no server_uuid")
	}
	a.Executed, a.Received, a.ServerUUID, a.Running = set, gtid.Set{}, uuid, false
	return nil
}
