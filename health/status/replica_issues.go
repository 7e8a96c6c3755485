// This file finds the issues of a replica's data, receiver and applier.

package status

import (
	"cmp"
	"strconv"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func (b *statusBuilder) replicaIssues(m raftfsm.Member, r *raftfsm.Report) {
	fromItsOwnEpoch := r.LeaseEpoch > 0 && r.LeaseEpoch < b.State.Epoch // the last report of a primary whose host was lost
	if !r.ReadOnly && !r.SuperReadOnly && !fromItsOwnEpoch {
		b.issue(api.Critical, coded.CodeWritable, m.Name, "",
			"%s is not the primary and its mysqld is writable", m.Name)
	}
	if errant := b.errantOf(m); !errant.IsEmpty() {
		next := ""
		if !b.State.Policy.RebuildDiverged {
			next = "inspect the transactions, then rebuild the node: ha rebuild --node " + m.Name + " --from best"
		}
		b.issue(api.Warning, coded.CodeErrant, m.Name, next,
			"%s has %s that %s lacks: %s%s",
			m.Name, Plural(int(errant.Count()), "transaction", "transactions"), b.primary.Name, errant, b.errantCause(errant, r))
	}
	rep := r.Replica
	switch no := raftfsm.NotProvisioned(&b.State, b.View, m.ID); {
	case no.Code != "":
		b.issue(api.Warning, coded.CodeNotFilled, m.Name, provisionAdvice(b.serverFlavor(), no.Code, m.Name, b.primary.Name),
			"%s is empty and cannot be provisioned: the binary logs of %s do not contain all the data, and cloning is not possible: %s",
			m.Name, b.primary.Name, no.Text)
	case rep == nil || rep.SQLError == "" && !b.serving:
		// Without a primary there is nothing to replicate from.
		if b.serving {
			b.notReplicating(m, b.setSourceAdvice(), "it has no replication source")
		}
	case rep.SQLError != "":
		next := b.adviceFor(applyAdvice, rep.Decoded().SQLClass, m.Name, "")
		if b.impasse != nil && next.rebuild {
			next = advice{text: "repair the rows or tables mentioned in the error on " + m.Name +
				". Do not rebuild it now: it may have the only copy of the last transactions"}
		} else if p := b.State.Policy; b.serving && p.RebuildDiverged && p.RebuildBroken > 0 {
			next.text += "; if replication stays stopped for " + p.RebuildBroken.String() + ", the replica is rebuilt from a healthy node (rebuild_broken)"
		}
		b.notReplicating(m, next, "it cannot apply a transaction: "+rep.SQLError)
	case b.hasOtherSource(rep):
		b.notReplicating(m, b.setSourceAdvice(), "its source is "+rep.SourceHost+":"+strconv.Itoa(rep.SourcePort))
	case !b.receiverWorks(m, r):
		b.receiverIssue(m, rep)
	case !rep.SQLRunning && r.SourceOn:
		b.notReplicating(m, waitAdvice("wait: a former primary starts to apply within seconds"), "its replication SQL thread is stopped")
	case !rep.SQLRunning:
		b.notReplicating(m, startThreadsAdvice, "its replication SQL thread is stopped")
	default:
		b.ackerIssues(m, rep)
	}
}

// errantOf returns the transactions of a replica that a working primary lacks.
func (b *statusBuilder) errantOf(m raftfsm.Member) gtid.Set {
	if b.report == nil || !b.serving {
		return gtid.Set{}
	}
	return raftfsm.ErrantOf(&b.State, b.View, m.ID)
}

func (b *statusBuilder) hasOtherSource(rep *raftfsm.ReplicaReport) bool {
	return b.State.PrimaryUUID != "" && rep.SourceUUID != "" && rep.SourceUUID != b.State.PrimaryUUID
}

// isEnteringAckSet reports whether a receiver is connecting because its node has just entered the ack set, which restarts
// a working receiver. Any other restart may only have cleared its error.
func (b *statusBuilder) isEnteringAckSet(m raftfsm.Member, rep *raftfsm.ReplicaReport) bool {
	connecting := !rep.IORunning && rep.IOWanted && rep.IOError == ""
	return connecting && b.State.IsAcker(m.ID) && b.View.Node(m.ID).Detached < b.State.Policy.AckerGone
}

var startThreadsAdvice = waitAdvice("wait: the coordinator will start its replication threads")

func (b *statusBuilder) setSourceAdvice() advice {
	return waitAdvice("wait: the coordinator will set its source to " + b.primary.Name)
}

// receiverWorks reports whether a node's receiver is connected, and is not silent while the primary has more to send.
func (b *statusBuilder) receiverWorks(m raftfsm.Member, r *raftfsm.Report) bool {
	// A new agent reports a very long silence until it sees something arrive, so the lag must confirm a silence.
	switch rep := r.Replica; {
	case !rep.IORunning:
		return false
	case min(rep.Silence, rep.Lag) <= raftfsm.StalledAfter, b.report == nil, b.report.Executed.Beyond(r.Position()).IsEmpty():
		return true
	case isDelayed(m, r) && rep.Silence <= rep.Lag: // its backlog is intended, and no other issue would show the fault
		return false
	}
	// At relay_log_space_limit, the receiver waits for the applier, which has issues of its own.
	return b.Reports[m.ID].Backlog > 0
}

// isDelayed reports whether a replica is delayed on purpose.
func isDelayed(m raftfsm.Member, r *raftfsm.Report) bool {
	return m.Follower && raftfsm.HasProblem(r, coded.CodeDelay)
}

// witnessReceiverIssue adds the issue of a witness that should receive the primary's binary log, but does not.
func (b *statusBuilder) witnessReceiverIssue(m raftfsm.Member, r *raftfsm.Report) {
	switch {
	case r.Replica == nil:
		b.notReplicating(m, b.setSourceAdvice(), "it has no replication source")
	case b.receiverWorks(m, r):
	case r.Replica.IOError != "" || raftfsm.HasProblem(r, coded.CodeWitnessFailed):
		b.notReplicating(m, advice{text: "see the log of the agent on " + m.Name}, cmp.Or(r.Replica.IOError, "its log has failed"))
	default:
		b.receiverIssue(m, r.Replica)
	}
}

// receiverIssue adds the issue of a replica or witness that does not receive transactions.
func (b *statusBuilder) receiverIssue(m raftfsm.Member, rep *raftfsm.ReplicaReport) {
	switch {
	case rep.IORunning:
		next := waitAdvice("wait: " + b.primary.Name +
			" may be searching its binary logs; if this persists, check the network, the disk and relay_log_space_limit of " + m.Name)
		b.notReplicating(m, next, "it is connected but receives nothing")
	case rep.IOError != "":
		b.notReplicating(m, b.adviceFor(receiveAdvice, rep.Decoded().IODetail, m.Name, ""), "it does not receive transactions: "+rep.IOError)
	case rep.IOWanted && rep.SQLRunning:
		b.advisedIssue(api.Info, coded.CodeNotAcking,
			m.Name, waitAdvice("wait: the replica is connecting to the primary"), "%s is connecting to %s", m.Name, b.primary.Name)
	default:
		b.notReplicating(m, startThreadsAdvice, "it does not receive transactions")
	}
}

// errantCause returns a sentence on the likely origin of a replica's errant transactions, or "". It applies only to
// servers with GTID domains, whose administrators can write while they are read-only.
func (b *statusBuilder) errantCause(errant gtid.Set, r *raftfsm.Report) string {
	switch {
	case len(errant.Latest()) == 0:
		return ""
	case raftfsm.MayBeAcknowledged(&b.State, b.View, errant):
		return ". They may be acknowledged commits of a former primary that were lost in a failover"
	case errant.Equal(errant.Only(r.ServerUUID)):
		return ". The usual cause is a write by an account that ignores read_only"
	}
	return ""
}

func (b *statusBuilder) notReplicating(m raftfsm.Member, next advice, why string) {
	b.advisedIssue(api.Warning, coded.CodeNotReplicating, m.Name, next, "%s does not replicate: %s", m.Name, why)
}

// ackerIssues adds the lag and acknowledgement issues of a working replica.
func (b *statusBuilder) ackerIssues(m raftfsm.Member, rep *raftfsm.ReplicaReport) {
	limit := cmp.Or(b.State.Policy.MaxAckerLag, raftfsm.DefaultPolicy().MaxAckerLag)
	switch apply := b.Reports[m.ID].Applying; {
	case isDelayed(m, b.Reports[m.ID].Report): // its lag is not an issue
	case apply.StalledFor >= raftfsm.StalledAfter:
		b.issue(api.Warning, coded.CodeStands, m.Name, "",
			"%s has applied nothing for %s, and %s",
			m.Name, seconds(apply.StalledFor), Plural(int(apply.Backlog), "received transaction waits", "received transactions wait"))
	case rep.Lag > limit:
		b.issue(api.Warning, coded.CodeLag, m.Name, "", "%s lags by %s%s", m.Name, seconds(rep.Lag), Colon(apply.BacklogText()))
	}
	entry, acker := b.State.Acker(m.ID)
	switch {
	case b.external != nil || b.report == nil || b.State.KPolicy() == 0 || m.Follower || raftfsm.Spare(&b.State, b.View, m.ID):
	case !acker:
		next := ""
		if no := raftfsm.Fitness(&b.State, b.View, m.ID, raftfsm.UseAck); no.Code != "" {
			next = "see " + no.Code + ": " + no.Text
		} else if raftfsm.Avoided(&b.State, b.View, m.ID, raftfsm.UseAck) {
			next = "see the node's other issues: because of them, it joins the ack set only while there are too few healthy replicas"
		}
		b.issue(api.Info, coded.CodeNotAcking, m.Name, next, "%s replicates but is not in the ack set", m.Name)
	case entry.ServerUUID != b.Reports[m.ID].Report.ServerUUID:
		next := waitAdvice("wait: it has to leave the ack set and enter it again")
		b.advisedIssue(api.Info, coded.CodeNotAcking, m.Name, next, "%s has a new server identity, and is not acknowledging", m.Name)
	case !b.attached(m.ID):
		b.advisedIssue(api.Info, coded.CodeNotAcking,
			m.Name, waitAdvice("wait: the replica is connecting to the primary"), "%s is in the ack set but is not acknowledging", m.Name)
	}
}
