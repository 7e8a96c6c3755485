package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/agent/node/lease"
	"ha/agent/node/observer"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// blockersAfter is how long clients may block the applier of the future primary before they are
	// disconnected. blockersEvery is how often clients that have reconnected are disconnected again.
	blockersAfter = time.Second
	blockersEvery = 3 * time.Second
	// readLocksValidFor is how long a promotion may take before it looks for read locks a second time.
	readLocksValidFor = 200 * time.Millisecond
	// lastCommitTimeout is how long a promotion waits for the applier's last commit. It is half of the order's timeout.
	lastCommitTimeout = 5 * time.Second
)

// dispatch runs one order. The caller has stored its token and holds the order lock.
func (e *executor) dispatch(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	switch o.Op {
	case raftfsm.OpSeal:
		if o.Gentle {
			e.recordDisabledEvents(ctx)
		}
		err := e.seal(ctx, o, a)
		if err == nil {
			err = e.answerInOrder(ctx, o, a)
		}
		if err == nil && a.Running && !o.Gentle {
			err = e.reportIfUnverified(ctx)
		}
		return err
	case raftfsm.OpExamine:
		return e.examine(ctx, o)
	case raftfsm.OpInjectEmpty:
		return e.fillGaps(ctx, o)
	case raftfsm.OpPrepare:
		if err := e.skipLeftovers(ctx, o.Skip); err != nil {
			return err
		}
		if o.Source != nil {
			if err := e.fetchMissing(ctx, o); err != nil {
				return err
			}
		}
		return e.prepare(ctx, o, a)
	case raftfsm.OpPromote:
		return e.promote(ctx, o, a)
	case raftfsm.OpBarrier:
		return e.barrier(ctx, o)
	case raftfsm.OpFollow:
		e.obs.ForgetAsync()
		return e.follow(ctx, o)
	case raftfsm.OpSetAcks:
		return e.setAcks(ctx, o)
	case raftfsm.OpExclude:
		return e.md.Replica.SetReplicaAck(ctx, false)
	case raftfsm.OpLockOut:
		if err := e.md.Accounts.LockAccount(ctx, o.Account, true); err != nil {
			return err
		}
		return e.md.Primary.KillDump(ctx, o.UUID, o.Account)
	case raftfsm.OpAccounts:
		return e.accounts(ctx, o, a)
	case raftfsm.OpReady:
		return e.ready(ctx, o)
	case raftfsm.OpEvents:
		return e.md.Events.EnableEvents(ctx)
	case raftfsm.OpStart:
		return e.startFormerPrimary(ctx, o, a)
	case raftfsm.OpRebuild:
		return e.rebuild.Begin(o)
	case raftfsm.OpSwap:
		return e.rebuild.Swap(ctx, o)
	case raftfsm.OpEndRebuild:
		return e.rebuild.Cancel(ctx, o)
	}
	return coded.Refused(coded.CodeFailed, "operation %q is not known to this agent", o.Op)
}

// recordEventsTimeout is how long a primary may take, just before a switchover, to record its disabled events.
const recordEventsTimeout = 200 * time.Millisecond

// recordDisabledEvents records which scheduled events are disabled, so that the next primary leaves them disabled.
func (e *executor) recordDisabledEvents(ctx context.Context) {
	if e.tokens.Now().Role != lease.RolePrimary || !e.sup.IsUp() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordEventsTimeout)
	defer cancel()
	if err := e.md.Events.RecordEvents(ctx); err != nil {
		e.log.Warn("cannot record which scheduled events are disabled: recently disabled events may run on the next primary", "err", err)
	}
}

// prepare makes the future primary apply all transactions that it has received.
func (e *executor) prepare(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	stop := e.killBlockers(ctx, blockersAfter)
	executed, err := e.drainPastNoOps(ctx, o)
	stop()
	if err != nil {
		if errors.Is(err, mysqlctl.ErrApplier) {
			a.ApplierError = err.Error()
		}
		return err
	}
	st, err := e.md.Monitor.Status(ctx)
	if err != nil {
		return err
	}
	a.Executed = executed
	a.Received = st.Received
	a.ServerUUID = st.ServerUUID
	a.Running = true
	return e.reportIfUnverified(ctx)
}

// killBlockers repeatedly disconnects clients until stop is called. A forgotten LOCK TABLES or open
// transaction could block replication forever, while the cluster has no primary.
func (e *executor) killBlockers(ctx context.Context, after time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := e.slow.Stretch(after); wait.Sleep(ctx, pause); pause = blockersEvery {
			e.log.Warn("a change of primary is waiting for this replica: killing client sessions that may be blocking replication")
			e.fence.DisconnectClients(ctx)
		}
	}()
	return func() { cancel(); <-done }
}

// promote makes the server writable. Turning off read-only is the last step. It requires a lease for the
// order's epoch, requested after the order arrived (rule R8 in docs/design/safety.md).
//
// The ackers' accounts can be unlocked only once the server is writable, because super_read_only rejects ALTER USER
// even with sql_log_bin=0. A locked-out acker only delays acknowledgements.
func (e *executor) promote(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if !e.sup.IsUp() {
		return coded.Refused(coded.CodeFailed, "mysqld is not running")
	}
	began := time.Now()
	// Get the lease, stop replication and enable semi-sync in parallel, to keep the write outage short.
	group, all := errgroup.WithContext(ctx)
	group.Go(func() error {
		if err := e.requestGrant(all, o.Token.Epoch); err != nil {
			return err
		}
		return e.fence.Lead(o.Token.Epoch)(all)
	})
	group.Go(func() error {
		e.endReadLocks(all)
		return nil
	})
	sealed := make(chan gtid.Set, 1)
	group.Go(func() error {
		received, err := e.sealAfter(all, o.Await)
		if err == nil {
			sealed <- received
		}
		return err
	})
	group.Go(func() error {
		// Apply the old primary's last transactions before enabling semi-sync, which would make the applier wait.
		if err := e.catchUp(all, o.Await); err != nil {
			return err
		}
		if err := e.applyLateWrites(all, sealed); err != nil {
			return err
		}
		if o.Await.IsEmpty() { // otherwise catchUp has waited for the commits
			e.awaitLastCommit(all)
		}
		if e.readied && !e.fence.Served() {
			if err := e.refuseUnverifiedTarget(all, coded.CodeBehind); err != nil { // the old primary is promoted again
				return err
			}
		}
		if err := e.md.Replica.LogPassed(all); err != nil && all.Err() == nil { // not a reason to stay without a primary
			e.log.Warn("replicas and copies of this server may lack a GTID that changes no rows", "err", err)
		}
		if e.md.Tables.UnfilledReason() != "" {
			if err := e.md.Tables.LogEmptiedTables(all); err != nil { // runRefill tries again
				e.log.Warn("cannot yet record in the binary log that the MEMORY tables are empty", "err", err)
			}
		}
		return e.md.Primary.ConfigureSource(all, o.K)
	})
	if err := group.Wait(); err != nil {
		if !e.sup.IsUp() { // mysqld died, and its exit was handled before clients were routed here
			e.fence.Leave()
		}
		return err
	}
	if time.Since(began) > readLocksValidFor {
		e.endReadLocks(ctx)
	}
	e.obs.ResetUnacked(e.cfg.Clock.Boottime())
	if err := e.openWrites(ctx, o.Token.Epoch); err != nil {
		return err
	}
	e.obs.ReportNow(ctx)
	pos, err := e.md.Replica.Position(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// endReadLocks ends the sessions, such as dumps, whose read locks would stop writes. It must finish before the server
// becomes writable: from then on, such locks belong to the application, and ALTER TABLE takes them too.
func (e *executor) endReadLocks(ctx context.Context) {
	if e.fence.Served() { // the order is repeated, or a switchover was given up
		return
	}
	ids, err := e.md.Primary.KillReadLocks(ctx)
	if len(ids) > 0 {
		e.log.Warn("killing sessions whose read locks would stop writes", "sessions", ids)
	}
	if err != nil && ctx.Err() == nil {
		e.log.Warn("cannot tell which sessions hold read locks that would stop writes: disconnecting all clients", "err", err)
		e.fence.DisconnectClients(ctx)
	}
}

// awaitLastCommit waits until the rows of the executed transactions are visible, if the server reports a transaction
// before its commit. A failure does not stop the promotion: the rows are locked until then, so only reads can miss them.
func (e *executor) awaitLastCommit(ctx context.Context) {
	if !e.obs.LastReport().Flavor.EarlyGTIDs {
		return
	}
	limited, cancel := context.WithTimeout(ctx, lastCommitTimeout)
	defer cancel()
	executed, err := e.md.Replica.WaitExecuted(limited, gtid.Set{}) // returns at once
	if err == nil {
		_, err = e.md.Replica.WaitExecuted(limited, executed)
	}
	if err != nil && ctx.Err() == nil {
		e.log.Warn("the applier may not have committed its last transaction: clients cannot read its rows until it has", "err", err)
	}
}

// requestGrant requests and applies the lease for an epoch, without waiting for a poll.
//
// The lease depends only on the state and the proof of leadership, and clients would wait for the poll. Reporting an
// old poll instead would make a replica look errant if it had rows that this server had not yet applied.
func (e *executor) requestGrant(ctx context.Context, epoch uint64) error {
	g, err := e.obs.RequestGrant(ctx)
	switch {
	case err != nil:
		return coded.Refused(coded.CodeNoGrant, "cannot get the primary's lease from the coordinator: %w", err)
	case g.Primary != e.cfg.ID || g.Epoch != epoch || g.Lease <= 0:
		return coded.Refused(coded.CodeNoGrant,
			"no lease for epoch %d was granted to this node (the coordinator's reply: epoch %d, primary %q, lease %s)", epoch, g.Epoch, g.Primary, g.Lease)
	case e.lease.Held() != epoch:
		return coded.Refused(coded.CodeNoGrant, "the lease for epoch %d had already expired when the coordinator's reply arrived", epoch)
	}
	return nil
}

// openWrites turns off read-only. The fence is armed first, and any failure after the statement was
// sent fences the server again.
func (e *executor) openWrites(ctx context.Context, epoch uint64) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if e.lease.Held() != epoch { // the earlier steps took too long, or the agent was paused
		return coded.Refused(coded.CodeNoGrant, "the lease for epoch %d expired before the server became writable", epoch)
	}
	e.fence.Arm()
	e.fence.Lead(epoch) // fencing may have routed clients away since the promotion began
	err := e.md.Primary.OpenWrites(ctx)
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err == nil && e.lease.Held() != epoch { // the agent was paused meanwhile
		err = coded.Refused(coded.CodeNoGrant, "the lease for epoch %d expired while the server was being made writable", epoch)
	}
	if err != nil {
		e.fence.Arm() // arm the fence again, in case it fired and was disarmed before OpenWrites ran
		e.fence.Enforce(context.WithoutCancel(ctx), false)
		return err
	}
	e.fence.NotifyOpened(e.lease.Deadline())
	e.log.Info("open for writes", "epoch", epoch)
	return nil
}

// barrier commits one row on the new primary. A replica that acknowledges that row has all earlier transactions too.
// Before and after the commit, barrier checks that every connected semi-sync replica is in the ack set.
func (e *executor) barrier(ctx context.Context, o raftfsm.Order) error {
	st, err := e.md.Monitor.Status(ctx)
	if err != nil {
		return err
	}
	strays := strays(&st, o.Allowed)
	for _, uuid := range strays {
		e.log.Warn("disconnecting a semi-sync replica that is not in the ack set", "server_uuid", uuid)
		if err := e.md.Primary.KillDump(ctx, uuid, ""); err != nil {
			return coded.Refused(coded.CodeStrayAcker, "semi-sync replica %s is not in the ack set and cannot be disconnected: %w", uuid, err)
		}
	}
	if len(strays) > 0 {
		if err := e.checkAckers(ctx, o.Allowed); err != nil {
			return err
		}
	}
	if err := e.md.Tables.EnsureSchema(ctx, e.cfg.Cluster()); err != nil {
		return err
	}
	if err := e.md.Primary.Barrier(ctx, o.Token.Epoch, o.Token.Index); err != nil {
		return err
	}
	// Reset the count of unacknowledged commits after this check. MySQL (seen on 9.7.4) also counts the commits
	// that were in progress when semi-sync was enabled, but the acknowledged barrier shows that replicas have them.
	if err := e.checkAckers(ctx, o.Allowed); err != nil {
		return err
	}
	e.obs.ResetUnacked(e.cfg.Clock.Boottime())
	return nil
}

// checkAckers returns an error if a semi-sync replica outside the ack set is connected, or if MySQL has fallen back
// to asynchronous replication. In either case, a committed row may be missing from the ack set.
func (e *executor) checkAckers(ctx context.Context, allowed []string) error {
	st, err := e.md.Monitor.Status(ctx)
	switch strays := strays(&st, allowed); {
	case err != nil:
		return err
	case len(strays) > 0:
		return coded.Refused(coded.CodeStrayAcker, "semi-sync replicas are attached that are not in the ack set: %v", strays)
	case st.Source.Enabled && !st.Source.On:
		return coded.Refused(coded.CodeFailed, "semi-sync is enabled but inactive: the server committed without acknowledgements")
	}
	return nil
}

// strays returns the attached semi-sync replicas that are not allowed to acknowledge.
func strays(st *mysqlctl.Status, allowed []string) []string {
	acking, _ := observer.AttachedReplicas(st)
	return slices.DeleteFunc(acking, func(uuid string) bool { return slices.Contains(allowed, uuid) })
}

// follow makes the node a replica of the source.
func (e *executor) follow(ctx context.Context, o raftfsm.Order) error {
	if o.Source == nil {
		return coded.Refused(coded.CodeFailed, "the order to replicate names no source server")
	}
	if e.tokens.Now().Role == lease.RolePrimary && !e.sup.IsUp() {
		// Crash recovery would commit the former primary's last transactions, which may have to be truncated first.
		return coded.Refused(coded.CodeFailed, "mysqld is down, and a former primary stays down until the coordinator orders it to start")
	}
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	if err := e.checkSameData(ctx, o); err != nil {
		return err
	}
	if o.Unlogged {
		if err := e.rebuild.NoteReplay(); err != nil {
			return err
		}
	}
	if e.obs.MayBePrimary() {
		if err := e.depose(ctx); err != nil {
			return err
		}
	}
	if o.Discard {
		if err := e.md.Replica.DiscardReceived(ctx); err != nil {
			return err
		}
	}
	if err := e.skipBacklog(ctx, o); err != nil {
		return err
	}
	src := mysqlctl.Source{Host: o.Source.Host, Port: o.Source.Port, User: o.Source.User, Password: o.Source.Password, UUID: o.Source.UUID}
	e.sealed = false
	if err := e.followInOrder(ctx, src, o.Ack); err != nil {
		return err
	}
	return e.tokens.SetRole(o.Token, lease.RoleReplica)
}

// checkSameData refuses an order to replicate if the server_uuid has changed, for example because an operator emptied the
// data directory. Such a server lacks the transactions that it acknowledged earlier, and the rows that are in no binary log.
func (e *executor) checkSameData(ctx context.Context, o raftfsm.Order) error {
	if o.UUID == "" {
		return nil
	}
	uuid, err := e.md.Files.ServerUUIDOnDisk()
	if !o.Ack && uuid != o.UUID { // the order names the running server, whose files may hold the identity for its next start
		var st mysqlctl.Status
		st, err = e.md.Monitor.Status(ctx)
		uuid = st.ServerUUID
	}
	if err != nil {
		return err
	}
	if uuid != "" && uuid != o.UUID {
		return coded.Refused(coded.CodeFailed, "mysqld has server_uuid %s, but the order is for server_uuid %s", uuid, o.UUID)
	}
	return nil
}

// depose makes a former primary read-only before it becomes a replica. If mysqld has to be killed for that, it
// stays down, because a later order must decide whether its unacknowledged commits are kept.
func (e *executor) depose(ctx context.Context) error {
	gen := e.fence.Armed()
	if err := e.fence.MakeReadOnly(ctx, e.slow.Stretch(readOnlyTimeout)); err != nil {
		// Do not kill a server that merely refuses the agent's connection and is known to be read-only.
		merelyRefused := gen == 0 && conn.Refused(err)
		if ctx.Err() != nil || !e.fence.MustKill(err) || merelyRefused {
			return err
		}
		if killed := e.sup.KillFor(ctx, supervisor.KillNotFenced,
			fmt.Errorf("this former primary must become a replica, but cannot be made read-only: %w", err)); killed != nil {
			return errors.Join(err, killed)
		}
		e.fence.Disarm(gen)
		e.fence.NotifyClosed(false)
		return fmt.Errorf("mysqld was killed because it could not be made read-only: %w", err)
	}
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(false)
	e.fence.DisconnectClients(ctx)
	return nil
}

// setAcks changes how many acknowledgements a commit waits for. Lowering the number releases waiting
// commits, so it requires the current primary with a valid lease.
func (e *executor) setAcks(ctx context.Context, o raftfsm.Order) error {
	if s := e.tokens.Now(); s.Role != lease.RolePrimary || s.PrimaryEpoch != o.Token.Epoch {
		return coded.Refused(coded.CodeFailed, "this node is not the primary of epoch %d", o.Token.Epoch)
	}
	if e.lease.Held() != o.Token.Epoch {
		if err := e.requestGrant(ctx, o.Token.Epoch); err != nil {
			return err
		}
	}
	if err := e.md.Primary.ConfigureSource(ctx, o.K); err != nil {
		return err
	}
	e.obs.ResetUnacked(e.cfg.Clock.Boottime())
	return nil
}

// accounts creates and unlocks the replication accounts.
func (e *executor) accounts(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if o.Everywhere {
		return e.unlockEverywhere(ctx, o, a)
	}
	for _, acc := range o.Accounts {
		if err := e.ensureAccount(ctx, o, acc.User, acc.Password); err != nil {
			return err
		}
	}
	return nil
}

// ensureAccount creates a replication account, on this server only if o.Here is set. With o.Again, it writes the
// account to the binary log again, for replicas that lack it.
func (e *executor) ensureAccount(ctx context.Context, o raftfsm.Order, user, password string) error {
	switch {
	case o.Here:
		return e.obs.WhileWritable(func() error { return e.md.Accounts.EnsureLocalAccount(ctx, user, password) })
	case o.Again:
		return e.md.Accounts.LogReplicationAccount(ctx, user, password)
	}
	if err := e.md.Accounts.EnsureReplicationAccount(ctx, user, password); err != nil {
		return err
	}
	return e.md.Accounts.LockAccount(ctx, user, false)
}

// unlockEverywhere unlocks the accounts on this server and all its replicas.
func (e *executor) unlockEverywhere(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	for _, acc := range o.Accounts {
		if err := e.md.Accounts.UnlockEverywhere(ctx, acc.User); err != nil {
			return err
		}
	}
	pos, err := e.md.Replica.Position(ctx)
	if err == nil {
		answerPosition(a, pos)
	}
	return err
}

// startFormerPrimary starts a former primary's mysqld, which recovers its last transactions. From then
// on the agent may restart it without an order.
func (e *executor) startFormerPrimary(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if o.Truncate {
		if err := e.truncateBinlog(ctx, o); err != nil {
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
	a.Executed = st.Executed
	a.Received = st.Received
	a.ServerUUID = st.ServerUUID
	a.Running = true
	if s := e.tokens.Now(); s.Role == lease.RolePrimary && (s.PrimaryEpoch >= o.Token.Epoch || !st.SuperReadOnly) {
		return nil // it is the current primary or still writable, so it keeps its role
	}
	return e.tokens.SetRole(o.Token, lease.RoleNone)
}

// truncateBinlog removes unacknowledged transactions from the binary log of a former primary that is
// down. If that is unsafe, the log is not changed, and those transactions are later detected as errant.
func (e *executor) truncateBinlog(ctx context.Context, o raftfsm.Order) error {
	if err := e.sup.Hold(ctx); err != nil { // prevents a start meanwhile
		return err
	}
	defer e.sup.Release()
	if s := e.tokens.Now(); e.md.Process.Alive() || s.Role != lease.RolePrimary || s.PrimaryEpoch >= o.Token.Epoch {
		return nil
	}
	done, err := e.md.TruncateBinlog(ctx, o.Keep)
	switch {
	case errors.Is(err, mysqlctl.ErrNoTruncation), errors.Is(err, mysqlctl.ErrRunning): // the start adopts a running server
		e.log.Warn("cannot remove the unacknowledged transactions from the former primary's binary log", "why", err)
		return nil
	case err != nil:
		return err
	case done.AtStart: // only a start within this order does it, so ctx must last until then
		e.log.Info("mysqld will truncate the unacknowledged transactions when it starts",
			"gtid", done.Removed, "transactions", done.Transactions, "copy", done.Copy)
	case done.Transactions > 0:
		e.log.Info("unacknowledged transactions cut off", "gtid", done.Removed, "transactions", done.Transactions, "copy", done.Copy)
	}
	return nil
}
