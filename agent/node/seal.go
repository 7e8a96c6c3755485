// This file executes the order to seal: it stops a replica's receiver, or makes the primary read-only.

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/agent/node/fence"
	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// sealTimeout is the time limit for one attempt to stop the replication I/O thread and read the GTID set.
	sealTimeout = time.Second
	// sealKillAfter is how long a failover retries sealing a server that still answers, before mysqld is killed.
	sealKillAfter = 5 * time.Second
	sealRetry     = 50 * time.Millisecond // between two attempts
	// stackTraceTimeout is how long a seal waits for a crashed mysqld before it kills it.
	stackTraceTimeout = time.Second
	// readOnlyTimeout limits one attempt to make a primary read-only. It exceeds one second, because commits
	// can wait that long for a replica that has just reconnected, which is no reason to kill a healthy server.
	readOnlyTimeout = 1200 * time.Millisecond
	// switchoverReadOnlyTimeout limits the attempt to make the primary read-only in a switchover. New writes queue meanwhile.
	switchoverReadOnlyTimeout = 300 * time.Millisecond
	// killedRollbackTimeout limits the second attempt, after the blocking sessions were killed. It is longer, because
	// they have to roll back, and a switchover that gives up now has disconnected all clients for nothing.
	killedRollbackTimeout = 2 * time.Second
	// awaitTimeout is how long the target of a switchover may take to receive and apply the
	// old primary's last transactions.
	awaitTimeout = time.Second
	// disconnectDelay is the longest wait, after a switchover, before the old primary's clients are disconnected.
	// It lets the new primary become writable first, so that the clients do not reconnect to the old one.
	disconnectDelay = 300 * time.Millisecond
)

var errDumping = errors.New("mysqld has crashed, and the failover cannot wait while it writes its core file")

// seal stops this node from acknowledging, and answers with its final GTID set (rule R3 in docs/design/safety.md).
// The seal survives a restart, because mysqld always starts read-only and without replication.
func (e *executor) seal(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	e.awaitStackTrace(ctx)
	if e.md.Process.Alive() && (e.sup.IsDead() || e.md.Process.CoreDumping()) { // do not wait for a crashed mysqld to write its core file
		if err := e.sup.KillFor(ctx, supervisor.KillCrashed, errDumping); err != nil {
			return err
		}
	}
	state, _ := e.sup.State()
	if state == raftfsm.MysqldDown && o.Former {
		// If the files do not tell, as after they were moved to another disk, the only server is started and asked.
		if err := e.answerOffline(a); !errors.Is(err, binlog.ErrUnreadable) || !e.cfg.Alone() {
			return err
		}
	}
	if e.obs.MayBePrimary() {
		switch {
		case o.Gentle:
			return e.sealForSwitchover(ctx, o, a)
		case state == raftfsm.MysqldRunning || state == raftfsm.MysqldHung:
			return e.sealPrimary(ctx, o, a)
		}
	}
	if e.sup.RefusedFromStart() == nil { // waiting would not help a server that refuses the agent
		if err := e.sup.EnsureUp(ctx); err != nil {
			return err
		}
	}
	if !o.Await.IsEmpty() {
		limited, cancel := context.WithTimeout(ctx, e.slow.Stretch(awaitTimeout))
		_, err := e.md.Replica.WaitExecuted(limited, o.Await)
		cancel()
		if err != nil && ctx.Err() != nil {
			return err
		}
		// A timeout is not an error here: the coordinator sees in the answer which transactions are missing.
	}
	if err := e.inspectSource(ctx, e.md.AgentLog, o.Source, a); err != nil {
		return err
	}
	return e.sealReplica(ctx, o, a)
}

// reachSourceTimeout limits the attempt to connect to a primary whose agent is silent. Its host is usually lost.
const reachSourceTimeout = 400 * time.Millisecond

// inspectSource adds the state of the old primary to the answer, if the order names it and it runs (R13). It fails if
// that server runs but cannot be asked, so that this node is not sealed until it can.
func (e *executor) inspectSource(ctx context.Context, inspector mysqld.SourceInspector, src *raftfsm.Source, a *raftfsm.Answer) error {
	if src == nil || inspector == nil {
		return nil
	}
	found, err := inspector.InspectSource(ctx, *src, e.slow.Stretch(reachSourceTimeout))
	if coded.CodeOf(err) == coded.CodeCannotClose {
		return err
	}
	if err != nil {
		e.log.Info("the old primary's mysqld does not answer either", "err", err.Error())
	}
	a.Source = found
	return nil
}

// awaitStackTrace lets a mysqld that has crashed exit by itself, or begin its core file, so that its error log tells why.
func (e *executor) awaitStackTrace(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stackTraceTimeout)
	defer cancel()
	for e.md.Process.Crashing() && !e.md.Process.CoreDumping() {
		select {
		case <-e.md.Process.Exited():
			return
		case <-ctx.Done():
			return
		case <-time.After(sealRetry):
		}
	}
}

// retrySeal repeats an attempt to seal until it succeeds or mysqld has to be killed. It gives up without
// a kill as soon as the epoch has been closed without this node.
func (e *executor) retrySeal(ctx context.Context, o raftfsm.Order, attempt func() error) (kill bool, err error) {
	for began := e.cfg.Clock.Boottime(); ; {
		poll := time.AfterFunc(fence.BlockersAfter, e.obs.Trigger) // polls early, to detect a hang in time
		err = attempt()
		poll.Stop()
		switch {
		case err == nil, ctx.Err() != nil, coded.CodeOf(err) != "": // a kill would not help
			return false, err
		case !e.md.Process.Alive(), errors.Is(err, mysqlctl.ErrWaitingCommits):
			return true, err
		case e.fence.NewestEpoch() > o.Token.Epoch, e.cfg.Alone() && e.sup.ShuttingDown():
			return false, err
		case e.obs.Hangs():
			return true, fmt.Errorf("mysqld does not answer: %w", err)
		case errors.Is(err, fence.ErrRollingBack) && e.cfg.Alone():
			return false, err
		case e.cfg.Clock.Boottime()-began >= e.slow.Stretch(sealKillAfter):
			return true, err
		case !wait.Sleep(ctx, sealRetry):
			return false, err
		}
	}
}

// sealDelay returns how long a seal may take although nothing is wrong with this server.
func (e *executor) sealDelay() time.Duration { return e.obs.LastReport().Flavor.SealDelay() }

// sealReplica stops the replication I/O thread. If that keeps failing on a member of the ack set, mysqld is
// killed and restarted without replication. Other replicas are not killed, because no failover waits for them.
func (e *executor) sealReplica(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	var pos mysqlctl.Position
	seal := e.sealer(o.Damaged)
	attempt := func() (err error) {
		limited, cancel := context.WithTimeout(ctx, e.slow.Stretch(sealTimeout)+e.sealDelay())
		defer cancel()
		pos, err = seal(limited)
		return err
	}
	var kill bool
	var err error
	if o.Former && e.tokens.Now().Role != lease.RolePrimary {
		err = attempt()
	} else {
		stop := e.killBlockers(ctx, blockersAfter+e.sealDelay())
		kill, err = e.retrySeal(ctx, o, attempt)
		stop()
	}
	if err != nil {
		if !kill {
			return err
		}
		if err := e.sup.KillFor(ctx,
			supervisor.KillNotSealed, fmt.Errorf("a failover is waiting for the replication I/O thread to stop: %w", err)); err != nil {
			return err
		}
		if err := e.sup.EnsureUp(ctx); err != nil {
			return err
		}
		if pos, err = seal(ctx); err != nil {
			return err
		}
	}
	e.sealed = true
	if err := e.applierError(ctx, pos, a); err != nil {
		return err
	}
	answerPosition(a, pos)
	a.OnceReceived, a.Incomplete = e.obs.OnceReceived(o.Token.Epoch, pos)
	if o.Damaged && !e.isEpochsPrimary() {
		a.Incomplete = true
	}
	if !a.OnceReceived.IsEmpty() {
		e.log.Warn("the relay log was discarded with transactions that may have been acknowledged: the next primary must get them from another server",
			"gtid", a.OnceReceived.Beyond(pos.All()))
	}
	return nil
}

// sealer returns the function that stops the receivers and reads the position. It refuses if the agent's log is damaged,
// unless the loss is accepted or nothing depends on that log: a primary has all its transactions in its binary log.
func (e *executor) sealer(lossAccepted bool) func(context.Context) (mysqlctl.Position, error) {
	needsLog := !lossAccepted && !e.isEpochsPrimary()
	if needsLog || e.md.AgentLog == nil {
		return e.md.Replica.SealReplica
	}
	return e.md.AgentLog.SealDamaged
}

// isEpochsPrimary reports whether this node was promoted in the epoch of its last order.
func (e *executor) isEpochsPrimary() bool {
	stored := e.tokens.Now()
	return stored.Role == lease.RolePrimary && stored.PrimaryEpoch == stored.Token.Epoch
}

// applierError adds the applier's error to the answer if received transactions remain unapplied.
func (e *executor) applierError(ctx context.Context, pos mysqlctl.Position, a *raftfsm.Answer) error {
	if pos.Executed.Contains(pos.Received) {
		return nil
	}
	st, err := e.md.Monitor.Status(ctx)
	if err != nil {
		return err
	}
	if r := st.Replica; r != nil && r.SQLState != "Yes" && r.SQLError.Number != 0 {
		a.ApplierError = fmt.Sprintf("%d %s", r.SQLError.Number, r.SQLError.Text)
	}
	return nil
}

func answerPosition(a *raftfsm.Answer, pos mysqlctl.Position) {
	a.Executed = pos.Executed
	a.Received = pos.Received
	a.ServerUUID = pos.ServerUUID
	a.Running = true
}

// sealPrimary makes the primary read-only, with no commit in progress. If that fails, it kills mysqld, because
// only SIGKILL ends a commit that waits for an acknowledgement without reporting success to the client.
func (e *executor) sealPrimary(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	gen := e.fence.Armed()
	reason := supervisor.KillNotFenced
	kill, err := e.retrySeal(ctx, o, func() error {
		if err := e.fence.MakeReadOnly(ctx, e.slow.Stretch(readOnlyTimeout)); err != nil {
			return err
		}
		reason = supervisor.KillNotSealed
		return e.sealFenced(ctx, a)
	})
	if err == nil {
		e.finishDemotion(gen, 0)
		return nil
	}
	needed := !o.Former || e.tokens.Now().Role == lease.RolePrimary || errors.Is(err, mysqlctl.ErrWaitingCommits)
	if !kill || !needed { // for example, a replica that an operator made writable
		return err
	}
	if err := e.sup.PoisonAndKill(ctx, reason, fmt.Errorf("a failover is waiting for this primary to stop accepting writes: %w", err)); err != nil {
		return err
	}
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(true)
	return e.answerOffline(a)
}

// sealForSwitchover makes the primary read-only for a switchover, or leaves it writable and names the
// blocking sessions.
func (e *executor) sealForSwitchover(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if !e.sup.IsUp() {
		return coded.Refused(coded.CodeFailed, "mysqld is not running")
	}
	if o.Token == e.declined { // a delayed duplicate of an order whose switchover was abandoned
		return coded.Refused(coded.CodeBlocked, "this switchover has already been abandoned")
	}
	gen := e.fence.Armed()
	limit := e.switchoverLimit(0)
	err := e.fenceWithin(ctx, limit)
	var blocking []mysqlctl.Blocker
	disconnects := e.fence.Disconnects()
	if err != nil && ctx.Err() == nil && !errors.Is(err, mysqlctl.ErrAbandoned) {
		blocking = e.blockers(ctx)
		if o.EndBlockers {
			e.log.Warn("killing the sessions that block a switchover", "sessions", coded.List(blocking))
			e.fence.DisconnectClients(ctx)
			limit = e.switchoverLimit(rollbackTimeout(blocking))
			if err = e.fenceWithin(ctx, limit); err != nil {
				blocking = e.blockers(ctx) // new blockers, since the first ones were killed
			}
		}
	}
	if err == nil {
		if err = e.sealFenced(ctx, a); err == nil {
			e.finishDemotion(gen, disconnectDelay)
			return nil
		}
	}
	reopen, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.slow.Stretch(sealKillAfter))
	defer cancel()
	if resumeErr := e.resumeWrites(reopen); resumeErr != nil {
		return errors.Join(err, resumeErr)
	}
	e.declined = o.Token
	why := cmp.Or(coded.List(blocking), err.Error())
	if sync := e.obs.LastReport().DiskSync; sync >= raftfsm.SlowSync {
		why += fmt.Sprintf("; a sync of its disk takes %d ms", sync.Milliseconds())
	}
	if e.fence.Disconnects() != disconnects {
		why += "; its client sessions were killed, but one may still be rolling back"
	}
	return coded.Refused(coded.CodeBlocked, "mysqld did not become read-only within %s: %s", limit.Round(time.Millisecond), why)
}

// switchoverLimit returns how long a switchover waits for the primary to become read-only. It is longer than usual for
// the rollback of killed sessions, and for the commits under way on a slow disk. The lease is not renewed meanwhile, and
// must last until writes have resumed.
func (e *executor) switchoverLimit(rollback time.Duration) time.Duration {
	usual := min(e.slow.Stretch(switchoverReadOnlyTimeout), readOnlyTimeout)
	report := e.obs.LastReport()
	wanted := max(rollback, report.SlowCommitTime())
	_, leaseLeft := e.lease.Remaining()
	return max(usual, min(wanted, leaseLeft-readOnlyTimeout))
}

func (e *executor) fenceWithin(ctx context.Context, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, max(readOnlyTimeout, d+switchoverReadOnlyTimeout))
	defer cancel()
	return e.fence.StopAllWrites(ctx, d)
}

// resumeWrites makes the primary writable again after an abandoned switchover, if it still holds its lease.
func (e *executor) resumeWrites(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, e.slow.Stretch(nodeutil.QueryTimeout))
	defer cancel()
	st, err := e.md.Monitor.Status(limited) // a timed-out SET GLOBAL super_read_only may still have taken effect
	if err != nil || !st.SuperReadOnly && !st.ReadOnly {
		return err
	}
	s := e.tokens.Now()
	if s.Role != lease.RolePrimary || e.lease.Held() != s.PrimaryEpoch {
		return coded.Refused(coded.CodeNoGrant, "mysqld stays read-only: its lease has expired")
	}
	return e.openWrites(ctx, s.PrimaryEpoch)
}

// blockers returns the sessions that keep the server from becoming read-only, or none if they are unknown.
func (e *executor) blockers(ctx context.Context) []mysqlctl.Blocker {
	ctx, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
	defer cancel()
	bs, err := e.md.Primary.Blockers(ctx)
	if err != nil {
		return nil
	}
	return bs
}

// rollbackTimeout returns the time that killed sessions get to roll back. A commit that waits for its acknowledgement
// has nothing to roll back, and no kill ends it.
func rollbackTimeout(killed []mysqlctl.Blocker) time.Duration {
	mayRollBack := func(b mysqlctl.Blocker) bool { return b.What != flavor.BlockerCommit }
	if len(killed) == 0 || slices.ContainsFunc(killed, mayRollBack) {
		return killedRollbackTimeout
	}
	return 0
}

// finishDemotion records that the former primary is now read-only. It disconnects the clients in the background,
// after the given delay, so that the answer to the coordinator is not held up.
func (e *executor) finishDemotion(gen uint64, within time.Duration) {
	e.fence.Disarm(gen)
	e.fence.NotifyClosed(true)
	disconnects := e.fence.Disconnects()
	if run := e.running(); run != nil {
		e.background.Go(func() {
			stillDue := func() bool { return e.fence.Disconnects() == disconnects && e.fence.Armed() == 0 }
			if within == 0 || (wait.Sleep(run, within) && stillDue()) {
				e.fence.DisconnectClients(run)
			}
		})
	}
}

// sealFenced reads the position of a read-only server, and seals its replication channel if it has one.
func (e *executor) sealFenced(ctx context.Context, a *raftfsm.Answer) error {
	ctx, cancel := context.WithTimeout(ctx, e.slow.Stretch(sealTimeout)+e.sealDelay())
	defer cancel()
	pos, err := e.sealer(false)(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	a.OnceReceived, a.Incomplete = e.obs.OnceReceived(e.tokens.Now().Token.Epoch, pos) // it may be an acker that was made writable
	return nil
}

// answerOffline answers with the position of a server that is down, read from its binary log.
func (e *executor) answerOffline(a *raftfsm.Answer) error {
	set, err := e.md.Files.OfflinePosition()
	if err != nil {
		return fmt.Errorf("read the GTID set of the stopped mysqld from its files: %w", err)
	}
	uuid, err := e.md.Files.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	if uuid == "" {
		return errors.New("read the GTID set of the stopped mysqld: its data directory has no server_uuid")
	}
	a.Executed = set
	a.Received = gtid.Set{}
	a.ServerUUID = uuid
	a.Running = false
	return nil
}
