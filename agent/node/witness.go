package node

import (
	"context"

	"ha/agent/node/lease"
	"ha/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// LogKeeper is what a witness has that keeps the primary's binary log. It takes one order at a time.
type LogKeeper interface {
	Run(ctx context.Context) error
	Fill(r *raftfsm.Report)
	Position() (set gtid.Set, uuid string) // all that is durable
	Seal() error                           // ends every acknowledgement
	Verified(ctx context.Context) error    // fails until the position is known to be true
	Follow(ctx context.Context, from raftfsm.Source, ack bool) error
	// PutAside takes away what is of an earlier reign, once sure says that the order's lasts.
	PutAside(floor gtid.Set, primary string, sure func() error) error
	BeginAnew(has gtid.Set) error
}

// onLog carries out an order with the log of a witness.
func (e *executor) onLog(ctx context.Context, o raftfsm.Order, a *raftfsm.Answer) error {
	l := e.cfg.Keeper
	sure := func() error { return e.lasts(ctx, o.Token.Epoch) }
	switch o.Op {
	case raftfsm.OpSeal:
		if err := l.Seal(); err != nil {
			return err
		}
		if err := l.Verified(ctx); err != nil {
			return err
		}
		if o.UUID != "" {
			if err := l.PutAside(o.Keep, o.UUID, sure); err != nil {
				return err
			}
		}
		a.Executed, a.ServerUUID = l.Position()
		a.Received, a.Running = a.Executed, true
		return nil
	case raftfsm.OpFollow:
		if o.Source == nil {
			return coded.Refused(coded.CodeFailed, "the order names no source")
		}
		if _, uuid := l.Position(); o.Ack && uuid != o.UUID {
			return coded.Refused(coded.CodeFailed, "the log is %s, and that of %s may acknowledge", uuid, o.UUID)
		}
		if err := l.Seal(); err != nil {
			return err
		}
		if err := l.PutAside(o.Keep, o.Source.UUID, sure); err != nil {
			return err
		}
		if o.Discard {
			if err := sure(); err != nil {
				return err
			}
			if err := l.BeginAnew(o.Keep); err != nil {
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
		return l.Seal() // the next order has it follow again
	}
	return coded.Refused(coded.CodeFailed, "a witness has no mysqld")
}

// lasts asks whether an epoch is still the last one. An order that was long under way must not take
// away what a later reign rests on.
func (e *executor) lasts(ctx context.Context, epoch uint64) error {
	g, err := e.obs.RequestGrant(ctx)
	if err != nil {
		return coded.Refused(coded.CodeNoGrant, "ask whether epoch %d lasts: %w", epoch, err)
	}
	if g.Epoch != epoch {
		return coded.Refused(coded.CodeNoGrant, "the order is of epoch %d, and there is epoch %d", epoch, g.Epoch)
	}
	return nil
}
