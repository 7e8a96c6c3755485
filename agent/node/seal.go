package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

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
	// poisonTimeout is for the try to leave a primary with waiting commits
	// unable to acknowledge before it is killed.
	poisonTimeout = 100 * time.Millisecond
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
func (n *Node) seal(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if n.md.Alive() && (n.isDead() || n.md.CoreDumping()) { // do not wait for the dump
		if err := n.kill(ctx, KillCrashed, errDumping); err != nil {
			return err
		}
	}
	state, _ := n.mysqldState()
	if state == raftfsm.MysqldDown && o.Former {
		return n.offline(a)
	}
	if n.reigned() {
		switch {
		case o.Gentle:
			return n.sealGently(ctx, o, a)
		case state == raftfsm.MysqldRunning || state == raftfsm.MysqldHung:
			return n.sealPrimary(ctx, o, a)
		}
	}
	if n.refusedFromTheStart() == nil { // else it does not come up by waiting
		if err := n.ensureUp(ctx); err != nil {
			return err
		}
	}
	if !o.Await.IsEmpty() {
		limited, cancel := context.WithTimeout(ctx, awaitTimeout)
		_, err := n.md.WaitExecuted(limited, o.Await)
		cancel()
		if err != nil && ctx.Err() != nil {
			return err
		}
		// What it lacks is seen in its position.
	}
	return n.sealReplica(ctx, o, a)
}

// reigned says that this node's server may have been opened, or was seen open.
func (n *Node) reigned() bool {
	if n.tokens.Now().Role == RolePrimary || n.fence.armed() != 0 {
		return true
	}
	n.obs.mu.Lock()
	defer n.obs.mu.Unlock()
	return n.obs.seen && (!n.obs.status.SuperReadOnly || n.obs.status.Source.Enabled)
}

// insist repeats an attempt to seal until it succeeds or mysqld has to be killed. It gives up without
// a kill as soon as the epoch has been closed without this node.
func (n *Node) insist(ctx context.Context, o raftfsm.Order, attempt func() error) (kill bool, err error) {
	for began := n.clock.Boottime(); ; {
		look := time.AfterFunc(blockersAfter, n.Trigger) // to know in time whether it hangs
		err = attempt()
		look.Stop()
		switch {
		case err == nil, ctx.Err() != nil, coded.Word(err) != "": // a kill would not help
			return false, err
		case !n.md.Alive(), errors.Is(err, mysqlctl.ErrWaitingCommits):
			return true, err
		case n.epoch.Load() > o.Token.Epoch, n.alone() && n.shuttingDown():
			return false, err
		case n.hangs():
			return true, fmt.Errorf("it does not answer: %w", err)
		case errors.Is(err, errRollingBack) && n.alone():
			return false, err
		case n.clock.Boottime()-began >= sealPatience:
			return true, err
		case !sleep(ctx, sealAgain):
			return false, err
		}
	}
}

// sealReplica stops the receiver. An acker where that keeps failing is killed and started again:
// what it had received survives, and it comes up without replication. No failover waits for others.
func (n *Node) sealReplica(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	var pos mysqlctl.Position
	attempt := func() (err error) {
		limited, cancel := context.WithTimeout(ctx, sealTimeout)
		defer cancel()
		pos, err = n.md.SealReplica(limited)
		return err
	}
	var kill bool
	var err error
	if o.Former && n.tokens.Now().Role != RolePrimary {
		err = attempt()
	} else {
		stop := n.endBlockers(ctx)
		kill, err = n.insist(ctx, o, attempt)
		stop()
	}
	if err != nil {
		if !kill {
			return err
		}
		if err := n.kill(ctx, KillNotSealed, fmt.Errorf("a failover waits for it to stop receiving: %w", err)); err != nil {
			return err
		}
		if err := n.ensureUp(ctx); err != nil {
			return err
		}
		if pos, err = n.md.SealReplica(ctx); err != nil {
			return err
		}
	}
	n.exec.sealed = true
	if err := n.applierError(ctx, pos, a); err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// applierError answers why an applier that has not executed all does not go on.
func (n *Node) applierError(ctx context.Context, pos mysqlctl.Position, a *raftfsm.Answer) error {
	if pos.Executed.Contains(pos.Received) {
		return nil
	}
	st, err := n.md.Status(ctx)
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
func (n *Node) sealPrimary(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	gen := n.fence.armed()
	reason := KillNotFenced
	kill, err := n.insist(ctx, o, func() error {
		if err := n.makeReadOnly(ctx, closeTimeout); err != nil {
			return err
		}
		reason = KillNotSealed
		return n.sealFenced(ctx, a)
	})
	if err == nil {
		n.deposed(gen, 0)
		return nil
	}
	needed := !o.Former || n.tokens.Now().Role == RolePrimary || errors.Is(err, mysqlctl.ErrWaitingCommits)
	if !kill || !needed { // as for a replica that a person has opened
		return err
	}
	if err := n.poisonAndKill(ctx, reason, fmt.Errorf("its epoch is being closed: %w", err)); err != nil {
		return err
	}
	n.fence.disarm(gen)
	n.closed(true)
	return n.offline(a)
}

// sealGently makes the primary of a switchover read-only, or leaves it as it was
// and says who is in the way.
func (n *Node) sealGently(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	if !n.isUp() {
		return coded.Refused(coded.CodeFailed, "mysqld is not running")
	}
	if o.Token == n.exec.declined { // it comes late once more: the switchover was given up
		return coded.Refused(coded.CodeBlocked, "it was declined already")
	}
	gen := n.fence.armed()
	err := n.fenceWithin(ctx, gentleTimeout)
	inTheWay := ""
	if err != nil && ctx.Err() == nil && !errors.Is(err, mysqlctl.ErrAbandoned) {
		inTheWay = n.blockers(ctx)
		if o.EndBlockers {
			n.log.Warn("ending the sessions that hold up a switchover", "sessions", inTheWay)
			n.cutClients(ctx)
			if err = n.fenceWithin(ctx, gentleTimeout); err != nil {
				inTheWay = n.blockers(ctx) // others than those that were ended
			}
		}
	}
	if err == nil {
		if err = n.sealFenced(ctx, a); err == nil {
			n.deposed(gen, successorOpens)
			return nil
		}
	}
	reopen, cancel := context.WithTimeout(context.WithoutCancel(ctx), sealPatience)
	defer cancel()
	if back := n.goOn(reopen); back != nil {
		return errors.Join(err, back)
	}
	n.exec.declined = o.Token
	return coded.Refused(coded.CodeBlocked, "it does not become read-only within %s: %s", gentleTimeout, cmp.Or(inTheWay, err.Error()))
}

func (n *Node) fenceWithin(ctx context.Context, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return n.obs.closing.fence(ctx, n.md)
}

// goOn makes sure that a primary that is not switched over after all is open, as
// long as it holds its lease.
func (n *Node) goOn(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	st, err := n.md.Status(limited) // a SET that was abandoned has to be undone too
	if err != nil || !st.SuperReadOnly && !st.ReadOnly {
		return err
	}
	s := n.tokens.Now()
	if s.Role != RolePrimary || n.lease.held() != s.Reign {
		return coded.Refused(coded.CodeNoGrant, "it stays read-only: its lease is over")
	}
	return n.openWrites(ctx, s.Reign)
}

// blockers names who keeps the server from becoming read-only.
func (n *Node) blockers(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	bs, err := n.md.Blockers(ctx)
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
func (n *Node) deposed(gen uint64, within time.Duration) {
	n.fence.disarm(gen)
	n.closed(true)
	cuts := n.fence.cuts.Load()
	if run := n.running(); run != nil {
		n.obs.sends.Go(func() {
			if within == 0 || sleep(run, within) && n.fence.cuts.Load() == cuts && n.fence.armed() == 0 {
				n.cutClients(run)
			}
		})
	}
}

// sealFenced reads the position of a server that is read-only. A channel that it
// may have is sealed too.
func (n *Node) sealFenced(ctx context.Context, a *raftfsm.Answer) error {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	pos, err := n.md.SealReplica(ctx)
	if err != nil {
		return err
	}
	answerPosition(a, pos)
	return nil
}

// offline answers the position of a server that is down, from its binary log.
func (n *Node) offline(a *raftfsm.Answer) error {
	set, err := n.md.OfflinePosition()
	if err != nil {
		return fmt.Errorf("read the position offline: %w", err)
	}
	uuid, err := n.md.ServerUUIDOnDisk()
	if err != nil {
		return err
	}
	if uuid == "" {
		return errors.New("read the position offline: the data have no server_uuid")
	}
	a.Executed, a.Received, a.ServerUUID, a.Running = set, gtid.Set{}, uuid, false
	return nil
}
