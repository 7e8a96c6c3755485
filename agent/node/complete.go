package node

import (
	"context"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// completeStall is how long a receiver may get nothing between two transactions.
	completeStall = 5 * time.Second
	// completePause is how long it may get no byte within a transaction. It reads nothing while
	// it syncs a large relay log, and a new attempt would start the transaction from its first byte.
	completePause = time.Minute
	// completeCheck is how often the receiver's state is read.
	completeCheck = 250 * time.Millisecond
	completeLook  = 2 * time.Millisecond
)

// complete has a candidate receive what it lacks from a witness or a replica.
func (e *executor) complete(ctx context.Context, o raftfsm.Order) error {
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	began := time.Now()
	src := mysqlctl.Source{Host: o.Source.Host, Port: o.Source.Port, User: o.Source.User, Password: o.Source.Password}
	e.sealed = false
	if err := Fetch(ctx, e.md, src, o.Await); err != nil {
		return err
	}
	e.sealed = true
	e.log.Info("received what was missing", "from", o.Source.Host, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// Fetch has md receive set from src, and then stops its receiver. It waits as long
// as bytes arrive. After an error the receiver goes on, so another call for the same source
// continues where this one ended.
func Fetch(ctx context.Context, md Mysqld, src mysqlctl.Source, set gtid.Set) error {
	if err := md.Follow(ctx, src, false); err != nil {
		return err
	}
	left := set.Count()
	began := time.Now()
	for moved, checked := began, began; ; {
		pos, err := md.Position(ctx)
		if err != nil {
			return err
		}
		missing := set.Minus(pos.All())
		if missing.IsEmpty() {
			_, err := md.SealReplica(ctx)
			return err
		}
		if missing.Count() != left {
			left, moved = missing.Count(), time.Now()
		}
		if time.Since(checked) >= completeCheck {
			st, err := md.Status(ctx)
			if err != nil {
				return err
			}
			checked = time.Now()
			r := st.Replica
			if r != nil && r.IOState == "Yes" && r.QueueingGTID != "" && r.HeartbeatAge < completePause {
				moved = checked
			}
			if r == nil || r.IOState == "No" || checked.Sub(moved) > completeStall {
				return notSent(missing, r)
			}
		}
		if !nodeutil.Sleep(ctx, min(completeLook+time.Since(began)/20, completeCheck)) {
			return ctx.Err()
		}
	}
}

func notSent(missing gtid.Set, r *mysqlctl.ReplicaStatus) error {
	if r != nil && r.IOError.Number != 0 {
		return coded.Refused(coded.CodeFailed, "the log does not send %s: %s", missing, r.IOError.Text)
	}
	return coded.Refused(coded.CodeFailed, "the log does not send %s", missing)
}
