package node

import (
	"context"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// WitnessLog is a witness's copy of the primary's binary log. It handles one order at a time.
type WitnessLog interface {
	mysqld.SourceInspector
	Run(ctx context.Context) error
	Fill(r *raftfsm.Report)
	Position() (set gtid.Set, uuid string) // the durable transactions
	Seal() error                           // stops acknowledging
	Verified(ctx context.Context) error    // fails until the position has been verified
	Follow(ctx context.Context, from raftfsm.Source, ack bool) error
	// TruncateStale removes leftover transactions of earlier epochs. It first calls confirm, which must check that
	// the order's epoch is still current.
	TruncateStale(floor gtid.Set, primary string, confirm func() error) error
	Reset(has gtid.Set) error
}

// dispatchWitness runs an order against a witness's log.
func (e *executor) dispatchWitness(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	l := e.cfg.WitnessLog
	confirm := func() error { return e.checkEpoch(ctx, o.Token.Epoch) }
	// What the log has received from the primary is no leftover, whatever its GTID.
	truncateStale := func(primary string) error {
		if primary != "" && primary == e.tokens.Now().LogSource {
			return nil
		}
		return l.TruncateStale(o.Keep, primary, confirm)
	}
	switch o.Op {
	case raftfsm.OpSeal:
		if err := e.inspectSource(ctx, l, o.Source, a); err != nil {
			return err
		}
		if err := l.Seal(); err != nil {
			return err
		}
		if err := l.Verified(ctx); err != nil {
			return err
		}
		if o.UUID != "" {
			if err := truncateStale(o.UUID); err != nil {
				return err
			}
		}
		a.Executed, a.ServerUUID = l.Position()
		a.Received = a.Executed
		a.Running = true
		return nil
	case raftfsm.OpFollow:
		if o.Source == nil {
			return coded.Refused(coded.CodeFailed, "the order to replicate names no source server")
		}
		if _, uuid := l.Position(); o.Ack && uuid != o.UUID {
			return coded.Refused(coded.CodeFailed, "the witness log has UUID %s, but the order allows only UUID %s to acknowledge commits", uuid, o.UUID)
		}
		if err := l.Seal(); err != nil {
			return err
		}
		if err := truncateStale(o.Source.UUID); err != nil {
			return err
		}
		if err := e.tokens.SetLogSource(o.Source.UUID); err != nil {
			return err
		}
		if o.Discard {
			if err := confirm(); err != nil {
				return err
			}
			if err := l.Reset(o.Keep); err != nil {
				return err
			}
		}
		if err := l.Follow(ctx, *o.Source, o.Ack); err != nil {
			return err
		}
		return e.tokens.SetRole(o.Token, lease.RoleReplica)
	case raftfsm.OpExclude:
		var r raftfsm.Report
		l.Fill(&r)
		if r.Replica == nil || !r.Replica.AckWanted {
			return nil
		}
		return l.Seal() // the next order restarts replication
	}
	return coded.Refused(coded.CodeFailed, "a witness has no mysqld")
}

// checkEpoch asks the coordinator whether epoch is still current. A delayed order must not remove
// transactions that a later epoch depends on.
func (e *executor) checkEpoch(ctx context.Context, epoch uint64) error {
	g, err := e.obs.RequestGrant(ctx)
	if err != nil {
		return coded.Refused(coded.CodeNoGrant, "cannot ask the coordinator whether epoch %d is current: %w", epoch, err)
	}
	if g.Epoch != epoch {
		return coded.Refused(coded.CodeNoGrant, "the order is for epoch %d, but the current epoch is %d", epoch, g.Epoch)
	}
	return nil
}
