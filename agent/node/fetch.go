// This file makes a candidate receive its missing transactions from a witness or another replica.

package node

import (
	"context"
	"time"

	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

const (
	// fetchStall is how long the replication I/O thread may be idle between two transactions before a fetch fails.
	fetchStall = 5 * time.Second
	// fetchPause is how long the I/O thread may be idle in the middle of a transaction before a fetch fails. It is long
	// because syncing a large relay log pauses the thread, and a retry would fetch the whole transaction again.
	fetchPause = time.Minute
	// fetchCheck is how often a fetch checks the state of the replication I/O thread.
	fetchCheck = 250 * time.Millisecond
	fetchPoll  = 2 * time.Millisecond
)

// skipLeftovers keeps the future primary from fetching the transactions in skip from its agent's log.
func (e *executor) skipLeftovers(ctx context.Context, skip gtid.Set) error {
	if skip.IsEmpty() || e.md.AgentLog == nil {
		return nil
	}
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	defer e.killBlockers(ctx, blockersAfter)()
	return e.md.AgentLog.Skip(ctx, skip)
}

// fetchMissing makes the future primary fetch the transactions that it lacks from a witness or a replica.
func (e *executor) fetchMissing(ctx context.Context, o raftfsm.Order) error {
	if err := e.sup.EnsureUp(ctx); err != nil {
		return err
	}
	if err := e.refusePartlyApplied(); err != nil {
		return err
	}
	began := time.Now()
	src := mysqlctl.Source{Host: o.Source.Host, Port: o.Source.Port, User: o.Source.User, Password: o.Source.Password}
	e.sealed = false
	if e.md.AgentLog != nil { // the source's log may begin where the agent's ends
		if err := e.md.AgentLog.Feed(ctx); err != nil {
			return err
		}
	}
	if err := Fetch(ctx, e.md.Replica, e.md.Monitor, src, o.Await); err != nil {
		return err
	}
	e.sealed = true
	e.log.Info("received the missing transactions", "from", o.Source.Host, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// refusePartlyApplied keeps a server from fetching a change of which it would repeat one part or skip the other.
func (e *executor) refusePartlyApplied() error {
	if why := mysqlctl.PartlyApplied(e.cfg.MysqlDir); why != "" {
		return coded.Refused(coded.CodeUnverified, "this server cannot fetch the missing transactions: %s", why)
	}
	return nil
}

// Fetch makes a server replicate from src until it has received the transactions in set, and then stops the I/O
// thread. It fails if the transfer stalls, but leaves the thread running, so that another call resumes the transfer.
func Fetch(ctx context.Context, replica mysqld.Replica, monitor mysqld.Monitor, src mysqlctl.Source, set gtid.Set) error {
	if err := replica.Follow(ctx, src, false); err != nil {
		return err
	}
	left, readTo := set.Count(), ""
	began := time.Now()
	for moved, checked := began, began; ; {
		pos, err := replica.Position(ctx)
		if err != nil {
			return err
		}
		missing := set.Beyond(pos.All())
		if missing.IsEmpty() {
			_, err := replica.SealReplica(ctx)
			return err
		}
		if missing.Count() != left {
			left, moved = missing.Count(), time.Now()
		}
		if time.Since(checked) >= fetchCheck {
			st, err := monitor.Status(ctx)
			if err != nil {
				return err
			}
			checked = time.Now()
			r := st.Replica
			connected := r != nil && r.IOState == "Yes"
			insideTransaction := connected && r.QueueingGTID != "" && r.HeartbeatAge < fetchPause
			if insideTransaction || (connected && r.ReadTo != readTo) {
				moved, readTo = checked, r.ReadTo
			}
			if r == nil || r.IOState == "No" || checked.Sub(moved) > fetchStall {
				return notSent(missing, r)
			}
		}
		if !wait.Sleep(ctx, min(fetchPoll+time.Since(began)/20, fetchCheck)) {
			return ctx.Err()
		}
	}
}

func notSent(missing gtid.Set, r *mysqlctl.ReplicaStatus) error {
	if r != nil && r.IOError.Number != 0 {
		return coded.Refused(coded.CodeFailed, "the replication source does not send the missing transactions %s: %s", missing, r.IOError.Text)
	}
	return coded.Refused(coded.CodeFailed, "the replication source does not send the missing transactions %s", missing)
}
