package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/agent/node/supervisor"
	"ha/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// drainPatience is how long clients of a candidate may hold up its applier;
	// drainAgain is when those are ended that came after.
	drainPatience = time.Second
	drainAgain    = 3 * time.Second
)

// carryOut is one order, its token stored and its turn come.
func (e *executor) carryOut(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	switch o.Op {
	case raftfsm.OpSeal:
		if o.Gentle {
			e.noteEvents(ctx)
		}
		err := e.seal(ctx, o, a)
		if err == nil {
			e.sealVoid(ctx, o, a)
		}
		return err
	case raftfsm.OpExamine:
		return e.examine(ctx, o.Await)
	case raftfsm.OpFillGaps:
		return e.fillGaps(ctx, o)
	case raftfsm.OpPrepare:
		if o.Source != nil {
			if err := e.complete(ctx, o); err != nil {
				return err
			}
		}
		return e.prepare(ctx, a)
	case raftfsm.OpPromote:
		return e.promote(ctx, o, a)
	case raftfsm.OpBarrier:
		return e.barrier(ctx, o)
	case raftfsm.OpFollow:
		return e.follow(ctx, o)
	case raftfsm.OpSetAcks:
		return e.setAcks(ctx, o)
	case raftfsm.OpExclude:
		return e.md.SetReplicaAck(ctx, false)
	case raftfsm.OpLockOut:
		if err := e.md.LockAccount(ctx, o.Account, true); err != nil {
			return err
		}
		return e.md.KillDump(ctx, o.UUID, o.Account)
	case raftfsm.OpAccounts:
		return e.accounts(ctx, o, a)
	case raftfsm.OpReady:
		return e.ready(ctx, o)
	case raftfsm.OpEvents:
		return e.md.EnableEvents(ctx)
	case raftfsm.OpStart:
		return e.startFormer(ctx, o, a)
	case raftfsm.OpRebuild:
		return e.rebuild.Begin(o)
	case raftfsm.OpSwap:
		return e.rebuild.Swap(ctx, o)
	case raftfsm.OpEndRebuild:
		return e.rebuild.Cancel(ctx, o)
	}
	return coded.Refused(coded.CodeFailed, "operation %q is not known to this agent", o.Op)
}

// noteTime is what the primary of a switchover has to note its events once more.
const noteTime = 200 * time.Millisecond

// noteEvents notes for the next primary which events are off, while this one can write.
func (e *executor) noteEvents(ctx context.Context) {
	if e.tokens.Now().Role != lease.RolePrimary || !e.sup.IsUp() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, noteTime)
	defer cancel()
	if err := e.md.NoteEvents(ctx); err != nil {
		e.log.Warn("events that were disabled in the last seconds may run on the next primary", "err", err)
	}
}

// prepare makes the candidate apply all that it received.
func (e *executor) prepare(ctx context.Context, a *raftfsm.Answer) error {
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	stop := e.endBlockers(ctx)
	executed, err := e.md.Drain(ctx)
	stop()
	if err != nil {
		if errors.Is(err, mysqlctl.ErrApplier) {
			a.ApplierError = err.Error()
		}
		return err
	}
	st, err := e.md.Status(ctx)
	if err != nil {
		return err
	}
	a.Executed, a.Received, a.ServerUUID, a.Running = executed, st.Received, st.ServerUUID, true
	return nil
}

// endBlockers ends the clients' sessions, again and again, where replication takes
// long: a LOCK TABLES or a transaction that somebody forgot may hold it up for ever,
// and the cluster has no primary meanwhile.
func (e *executor) endBlockers(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for wait := drainPatience; nodeutil.Sleep(ctx, wait); wait = drainAgain {
			e.log.Warn("replication takes long: ending the clients' sessions, which may hold it up")
			e.fence.DisconnectClients(ctx)
		}
	}()
	return func() { cancel(); <-done }
}

// promote opens the server for writes. Read-only off is the last step, and is
// not taken without a lease for the order's epoch that was asked for after the
// order had come (R8).
func (e *executor) promote(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if !e.sup.IsUp() {
		return coded.Refused(coded.CodeFailed, "mysqld is not running")
	}
	// All at once: clients wait.
	group, all := errgroup.WithContext(ctx)
	group.Go(func() error {
		if err := e.requestGrant(all, o.Token.Epoch); err != nil {
			return err
		}
		return e.fence.Lead(o.Token.Epoch)(all)
	})
	group.Go(func() error { return e.sealAfter(all, o.Await) })
	group.Go(func() error {
		// Before the source is on: what is applied then waits for acknowledgements too.
		if err := e.catchUp(all, o.Await); err != nil {
			return err
		}
		return e.md.ConfigureSource(all, o.K)
	})
	if err := group.Wait(); err != nil {
		if !e.sup.IsUp() { // it died meanwhile, and that was told before clients were led here
			e.fence.Leave()
		}
		return err
	}
	e.obs.ResetUnacked(e.clock.Boottime())
	if err := e.openWrites(ctx, o.Token.Epoch); err != nil {
		return err
	}
	e.obs.ReportNow(ctx)
	// Only now, so that the usual failover does not wait for it.
	if ids, err := e.md.KillReadLocks(ctx); err != nil || len(ids) > 0 {
		e.log.Warn("ending the sessions whose read locks would stop writes", "sessions", ids, "err", err)
	}
	pos, err := e.md.Position(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// requestGrant asks for the lease of an epoch, without waiting for a look at mysqld,
// and notes it.
func (e *executor) requestGrant(ctx context.Context, epoch uint64) error {
	g, err := e.obs.RequestGrant(ctx)
	switch {
	case err != nil:
		return coded.Refused(coded.CodeNoGrant, "ask for a lease: %w", err)
	case g.Primary != e.cfg.ID || g.Epoch != epoch || g.Lease <= 0:
		return coded.Refused(coded.CodeNoGrant, "no lease for epoch %d: the coordinator answered epoch %d, primary %q, lease %s", epoch, g.Epoch, g.Primary, g.Lease)
	case e.lease.Held() != epoch:
		return coded.Refused(coded.CodeNoGrant, "the lease for epoch %d was over when it came", epoch)
	}
	return nil
}

// openWrites is the last step. The fence watches from before it, and whatever
// goes wrong after its statement was sent closes the server again.
func (e *executor) openWrites(ctx context.Context, epoch uint64) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if e.lease.Held() != epoch { // what came before took too long, or this agent was stopped
		return coded.Refused(coded.CodeNoGrant, "the lease for epoch %d was over before the server was opened", epoch)
	}
	e.fence.Arm()
	e.fence.Lead(epoch) // a fence may have led clients away; whatever fails from here on does so again
	err := e.md.OpenWrites(ctx)
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err == nil && e.lease.Held() != epoch { // this agent was stopped in between
		err = coded.Refused(coded.CodeNoGrant, "the lease for epoch %d ended while the server was being opened", epoch)
	}
	if err != nil {
		e.fence.Arm() // a fence that came before the statement has disarmed it
		e.fence.Enforce(context.WithoutCancel(ctx), false)
		return err
	}
	e.fence.NotifyOpened(e.lease.Deadline())
	e.log.Info("open for writes", "epoch", epoch)
	return nil
}

// barrier commits one row, and proves with its OK that the attached ackers hold
// all before it. So only the allowed ones may be attached, before and after.
func (e *executor) barrier(ctx context.Context, o raftfsm.Order) error {
	st, err := e.md.Status(ctx)
	if err != nil {
		return err
	}
	strays := strays(&st, o.Allowed)
	for _, uuid := range strays {
		e.log.Warn("ending the connection of a replica that acknowledges and is not in the ack set", "server_uuid", uuid)
		if err := e.md.KillDump(ctx, uuid, ""); err != nil {
			return coded.Refused(coded.CodeStrayAcker, "%s is attached and cannot be ended: %w", uuid, err)
		}
	}
	if len(strays) > 0 {
		if err := e.noStrays(ctx, o.Allowed); err != nil {
			return err
		}
	}
	if err := e.md.EnsureSchema(ctx, e.cfg.Cluster()); err != nil {
		return err
	}
	if err := e.md.Barrier(ctx, o.Token.Epoch, o.Token.Index); err != nil {
		return err
	}
	// One that was being committed when the source was told to wait is counted as let
	// go when it is done, with no ack (tried on 9.7.4). All of those are done now, and
	// whoever acknowledged the barrier has them.
	if err := e.noStrays(ctx, o.Allowed); err != nil {
		return err
	}
	e.obs.ResetUnacked(e.clock.Boottime())
	return nil
}

// noStrays sees that those who can have acknowledged are the allowed ones, and that
// the server waits for them: where MySQL switched semi-sync off by itself a row that
// was committed is perhaps nowhere else.
func (e *executor) noStrays(ctx context.Context, allowed []string) error {
	st, err := e.md.Status(ctx)
	switch strays := strays(&st, allowed); {
	case err != nil:
		return err
	case len(strays) > 0:
		return coded.Refused(coded.CodeStrayAcker, "attached and not in the ack set: %v", strays)
	case st.Source.Enabled && !st.Source.On:
		return coded.Refused(coded.CodeFailed, "semi-sync is off, though it is enabled: the server let commits go by itself")
	}
	return nil
}

// strays are the attached semi-sync replicas that may not acknowledge.
func strays(st *mysqlctl.Status, allowed []string) []string {
	acking, _ := observer.AttachedReplicas(st)
	return slices.DeleteFunc(acking, func(uuid string) bool { return slices.Contains(allowed, uuid) })
}

// follow makes the node a replica of the source.
func (e *executor) follow(ctx context.Context, o raftfsm.Order) error {
	if o.Source == nil {
		return coded.Refused(coded.CodeFailed, "the order names no source")
	}
	if e.tokens.Now().Role == lease.RolePrimary && !e.sup.IsUp() {
		// To start it would make its last rows its own, which may be cut off before (R9).
		return coded.Refused(coded.CodeFailed, "mysqld of a former primary is down: it is started by an order of its own")
	}
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	if err := e.checkAckerData(o); err != nil {
		return err
	}
	if e.obs.MayBePrimary() {
		if err := e.depose(ctx); err != nil {
			return err
		}
	}
	if o.Discard {
		if err := e.md.DiscardReceived(ctx); err != nil {
			return err
		}
	}
	src := mysqlctl.Source{Host: o.Source.Host, Port: o.Source.Port, User: o.Source.User, Password: o.Source.Password}
	e.sealed = false
	if err := e.md.Follow(ctx, src, o.Ack); err != nil {
		return err
	}
	return e.tokens.SetRole(o.Token, lease.RoleReplica)
}

// checkAckerData keeps data that have taken the place of an acker's (somebody emptied the
// directory) from acknowledging rows that only the old ones held.
func (e *executor) checkAckerData(o raftfsm.Order) error {
	if !o.Ack || o.UUID == "" {
		return nil
	}
	uuid, err := e.md.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	if uuid != "" && uuid != o.UUID {
		return coded.Refused(coded.CodeFailed, "the data are of server_uuid %s, and those of %s may acknowledge", uuid, o.UUID)
	}
	return nil
}

// depose closes a server that was a primary, before it follows another. If it has to be
// killed for that it stays down: its waiting commits are rows that nobody else has, and
// what becomes of them is not decided here.
func (e *executor) depose(ctx context.Context) error {
	gen := e.fence.Armed()
	if err := e.fence.MakeReadOnly(ctx, closeTimeout); err != nil {
		// A refusal by a server that is known to be read-only endangers nothing.
		if ctx.Err() != nil || !e.fence.MustKill(err) || gen == 0 && mysqlctl.Refused(err) {
			return err
		}
		if killed := e.sup.KillFor(ctx, supervisor.KillNotFenced, fmt.Errorf("it is to follow another primary: %w", err)); killed != nil {
			return errors.Join(err, killed)
		}
		e.fence.Disarm(gen)
		e.fence.NotifyClosed(false)
		return fmt.Errorf("killed, as it could not be made read-only: %w", err)
	}
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(false)
	e.fence.DisconnectClients(ctx)
	return nil
}

// setAcks changes how many acks commits wait for. Fewer let waiting commits go:
// only on a primary that reigns for sure.
func (e *executor) setAcks(ctx context.Context, o raftfsm.Order) error {
	if s := e.tokens.Now(); s.Role != lease.RolePrimary || s.Reign != o.Token.Epoch {
		return coded.Refused(coded.CodeFailed, "not the primary of epoch %d", o.Token.Epoch)
	}
	if e.lease.Held() != o.Token.Epoch {
		if err := e.requestGrant(ctx, o.Token.Epoch); err != nil {
			return err
		}
	}
	if err := e.md.ConfigureSource(ctx, o.K); err != nil {
		return err
	}
	e.obs.ResetUnacked(e.clock.Boottime())
	return nil
}

// accounts makes the replication accounts and takes the locks off.
func (e *executor) accounts(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if o.Everywhere {
		return e.unlockEverywhere(ctx, o, a)
	}
	for _, acc := range o.Accounts {
		if o.Here {
			err := e.obs.WhileWritable(func() error { return e.md.EnsureAccountHere(ctx, acc.User, acc.Password) })
			if err != nil {
				return err
			}
			continue
		}
		if o.Again {
			if err := e.md.LogReplicationAccount(ctx, acc.User, acc.Password); err != nil {
				return err
			}
			continue
		}
		if err := e.md.EnsureReplicationAccount(ctx, acc.User, acc.Password); err != nil {
			return err
		}
		if err := e.md.LockAccount(ctx, acc.User, false); err != nil {
			return err
		}
	}
	return nil
}

// unlockEverywhere takes locks off this server and off all that replicate from it.
func (e *executor) unlockEverywhere(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	for _, acc := range o.Accounts {
		if err := e.md.UnlockEverywhere(ctx, acc.User); err != nil {
			return err
		}
	}
	pos, err := e.md.Position(ctx)
	if err == nil {
		answerPosition(a, pos)
	}
	return err
}

// startFormer starts the mysqld of a former primary. Its last transactions are
// recovered then; from now on the agent may start it again by itself.
func (e *executor) startFormer(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if o.Truncate {
		if err := e.cut(ctx, o); err != nil {
			return err
		}
	}
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	st, err := e.fence.Status(ctx)
	if err != nil {
		return err
	}
	a.Executed, a.Received, a.ServerUUID, a.Running = st.Executed, st.Received, st.ServerUUID, true
	if s := e.tokens.Now(); s.Role == lease.RolePrimary && (s.Reign >= o.Token.Epoch || !st.SuperReadOnly) {
		return nil // it reigns, or is open still: that does not end here
	}
	return e.tokens.SetRole(o.Token, lease.RoleNone)
}

// cut removes the transactions that were never acknowledged from the binary log of
// a former primary that is down (R9). Where that must not be, the server is started
// as it is: what it then has too much is seen by comparing.
func (e *executor) cut(ctx context.Context, o raftfsm.Order) error {
	if err := e.sup.Hold(ctx); err != nil { // nobody starts it meanwhile
		return err
	}
	defer e.sup.Release()
	if s := e.tokens.Now(); e.md.Alive() || s.Role != lease.RolePrimary || s.Reign >= o.Token.Epoch {
		return nil
	}
	done, err := e.md.TruncateBinlog(ctx, o.Keep)
	switch {
	case errors.Is(err, mysqlctl.ErrNoTruncation):
		e.log.Warn("the tail of the binary log stays", "why", err)
		return nil
	case err != nil:
		return err
	case done.Transactions > 0:
		e.log.Info("unacknowledged transactions cut off", "gtid", done.Removed, "transactions", done.Transactions, "copy", done.Copy)
	}
	return nil
}
