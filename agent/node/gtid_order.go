// This file lets a MariaDB replica pass its own statements while it follows the primary, and ends that before its
// binary log can become the source of other members.

package node

import (
	"context"

	"ha/agent/node/lease"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func (e *executor) mayRelaxOrder(sourceUUID string) bool {
	return e.cfg.MayRelaxOrder != nil && e.cfg.MayRelaxOrder(e.tokens.Now().Token, sourceUUID) && !e.inMaintenance()
}

// shouldRelax reports whether a replica enforces the order of GTIDs although it need not.
func (e *executor) shouldRelax(st mysqlctl.Status) bool {
	r := st.Replica
	if !st.EnforcesOrder || !st.ReadOnly || r == nil || e.tokens.Now().Role != lease.RoleReplica {
		return false
	}
	stoppedByHand := r.SQLState != "Yes" && r.SQLError.Number == 0
	return r.IOState == "Yes" && !stoppedByHand && e.mayRelaxOrder(r.SourceUUID)
}

// shouldOrderDomains reports whether a replica applies several GTID domains in any order.
func (e *executor) shouldOrderDomains(st mysqlctl.Status) bool {
	return st.MustOrderDomains() && e.tokens.Now().Role == lease.RoleReplica && !e.inMaintenance()
}

// followInOrder replicates from src, and enforces the order of GTIDs unless that is the primary.
func (e *executor) followInOrder(ctx context.Context, src mysqlctl.Source, ack bool) error {
	if !e.mayRelaxOrder(src.UUID) {
		if err := e.md.Replica.EnforceOrder(ctx); err != nil {
			return err
		}
	}
	if err := e.md.Replica.Follow(ctx, src, ack); err != nil || !e.mayRelaxOrder(src.UUID) {
		return err
	}
	if err := e.md.Replica.RelaxOrder(ctx); err != nil { // housekeeping tries again
		e.log.Debug("cannot turn off gtid_strict_mode yet", "err", err)
	}
	return nil
}

// answerInOrder completes the answer of a sealed server. The answer includes every own transaction that the applier has
// passed. The no-ops are removed first, because a strict applier would fail behind them.
func (e *executor) answerInOrder(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	_, domains := gtid.ServerIDOf(a.ServerUUID)
	if err := e.answerNoOps(ctx, o, a); err != nil || !domains || !a.Running || o.Gentle {
		return err
	}
	if err := e.md.Replica.EnforceOrder(ctx); err != nil {
		return err
	}
	pos, err := e.md.Replica.Position(ctx)
	if err != nil || a.Executed.Contains(pos.Executed.Only(pos.ServerUUID)) {
		return err
	}
	answerPosition(a, pos)
	return e.answerNoOps(ctx, o, a)
}

// readyInOrder makes the target of a switchover enforce the order of GTIDs. It fails while the target has transactions
// of its own that the primary lacks, which the coordinator then has it examine.
func (e *executor) readyInOrder(ctx context.Context, atPrimary gtid.Set) error {
	check := func() error {
		pos, err := e.md.Replica.Position(ctx)
		_, domains := gtid.ServerIDOf(pos.ServerUUID)
		if own := pos.Executed.Only(pos.ServerUUID).Minus(atPrimary); domains && !own.IsEmpty() {
			return coded.Refused(coded.CodeErrant, "this server has logged transactions of its own: %s", gtid.List(own.State()))
		}
		return err
	}
	if st, seen := e.obs.LastStatus(); seen && !st.OnlyReadOnly {
		return nil
	}
	if err := check(); err != nil {
		return err
	}
	if err := e.md.Replica.EnforceOrder(ctx); err != nil {
		return err
	}
	return check()
}
