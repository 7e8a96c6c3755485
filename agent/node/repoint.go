// This file lets a MariaDB replica that is far behind, delayed or blocked discard its relay log and follow a new
// primary at once.

package node

import (
	"context"
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

// repointDrain is how long a replica may apply its relay log before it fetches the rest from its new source instead.
// It is well below the default of acks_short, after which commits stop waiting for the replica.
const repointDrain = 200 * time.Millisecond

// skipBacklog lets a server that must empty its relay log before it changes its source follow o.Source without
// delay. The server neither receives nor acknowledges meanwhile, and a delayed or blocked applier could take hours.
// So what is not applied within repointDrain is discarded, provided that the source has it (o.Keep). A server that
// already replicates from o.Source discards nothing, because it may have acknowledged that source's commits.
func (e *executor) skipBacklog(ctx context.Context, o raftfsm.Order) error {
	if o.Keep.IsEmpty() {
		return nil
	}
	st, err := e.md.Monitor.Status(ctx)
	if err != nil || !mustRepoint(st.Replica, o.Source) {
		return err
	}
	pos, err := e.md.Replica.SealReplica(ctx)
	if err != nil || pos.Executed.Contains(pos.Received) || !o.Keep.Union(pos.Executed).Contains(pos.Received) {
		return err
	}
	replica := e.md.Replica
	if e.md.AgentLog != nil { // that log continues with the new source
		replica = e.md.AgentLog.WithoutLog()
	}
	limited, cancel := context.WithTimeout(ctx, repointDrain)
	defer cancel()
	if _, err := replica.Drain(limited); err == nil || ctx.Err() != nil {
		return err
	}
	e.log.Info("discarding the unapplied part of the relay log, which the new source sends again", "gtid", pos.All().Beyond(pos.Executed))
	if o.Ack { // commits wait for this server, and its applier cannot stop while it waits for a global lock or a row lock
		defer e.killBlockers(ctx, blockersAfter)()
	}
	return replica.DiscardReceived(ctx)
}

func mustRepoint(c *mysqlctl.ReplicaStatus, to *raftfsm.Source) bool {
	return c != nil && (c.SourceHost != to.Host || c.SourcePort != to.Port)
}
