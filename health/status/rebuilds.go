package status

import (
	"cmp"
	"slices"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

const (
	// rejoinTimeout is how long a rebuilt node has to rejoin the ack set. After that the rebuild counts
	// as done if the node replicates, and as failed otherwise.
	rejoinTimeout = time.Minute
	// catchUpTimeout is how long after the end of a copy the rebuild's result still depends on whether the rebuilt
	// node replicates and catches up.
	catchUpTimeout = 10 * time.Minute
	// verdictKept is how long a rebuild is still judged after the time for its comparison. Later doubts have other causes.
	verdictKept = time.Hour
)

// RebuildsOf returns the pending, running or last rebuild of every member.
func RebuildsOf(s *raftfsm.State, v *raftfsm.View, doing, self string, now time.Time) api.Rebuilds {
	out := api.Rebuilds{Rebuilds: []api.RebuildStatus{}, Source: self, LastSeen: s.LastEvent()}
	for _, m := range s.Members {
		st := api.RebuildStatus{Node: m.ID, Name: m.Name, ETA: -1}
		w, requested := s.RebuildRequest(m.ID)
		r, leased := s.Rebuild(m.ID)
		i := slices.IndexFunc(s.RebuildResults, func(o raftfsm.RebuildResult) bool { return o.Recipient == m.ID })
		switch {
		case leased:
			st.Donor = s.Name(r.Donor)
			st.Copying = r.Copying
			st.Request = r.Request
			st.Why = r.Why
			st.By = w.By
			st.Phase, st.Tries = api.PhasePreparing, m.RebuildsFailed
			if rep := v.Node(m.ID).Report; rep != nil {
				fromRecipient(&st, r, rep.Rebuild)
			}
		case requested:
			st.Copying = w.Copying
			st.Request = w.Index
			st.By = w.By
			st.Phase = api.PhaseWaiting
			st.Tries = m.RebuildsFailed
			st.Doing = "a donor"
			if v.Subject == m.ID {
				st.Doing = doing
			}
			if w.Failed != "" {
				st.Last = "the copy from " + s.Name(w.Failed) + " failed" + Colon(w.Err)
			}
		case i >= 0:
			fillResult(&st, s, v, s.RebuildResults[i], now)
		default:
			continue
		}
		out.Rebuilds = append(out.Rebuilds, st)
	}
	slices.SortFunc(out.Rebuilds, func(a, b api.RebuildStatus) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// fromRecipient fills in the progress that the recipient reports.
func fromRecipient(st *api.RebuildStatus, r raftfsm.Rebuild, rb *raftfsm.RebuildReport) {
	if rb == nil || rb.Index != r.Index {
		return
	}
	st.Phase = rb.Phase
	st.Bytes = rb.Bytes
	st.Total = rb.Total
	st.Rate = rb.Rate
	if rb.Phase == raftfsm.CopyRunning && rb.Rate > 0 && rb.Total >= rb.Bytes {
		st.ETA = (rb.Total - rb.Bytes) * 1000 / rb.Rate
	}
}

// fillResult fills in the status of a rebuild whose copy has ended. After a successful copy, the rebuild counts as
// done when the node is back in the ack set, or earlier if the node is not meant to join the ack set.
func fillResult(st *api.RebuildStatus, s *raftfsm.State, v *raftfsm.View, r raftfsm.RebuildResult, now time.Time) {
	st.Donor = s.Name(r.Donor)
	st.Request = r.Request
	st.Err = r.Err
	st.Canceled = r.Canceled
	if r.From > 0 {
		st.TookMS = r.At - r.From
	}
	st.Phase = api.PhaseDone
	st.Done = true
	st.OK = r.OK
	switch {
	case r.OK:
	case r.InPlace:
		st.Holds = "its old data may have been deleted: rebuild it again"
	default:
		st.Holds = "it has its old data"
	}
	if !r.OK || r.Recipient == s.Primary || rejoined(s, r) {
		return
	}
	switch awaited, failure := judgeCopy(s, v.Node(r.Recipient), r, now); {
	case awaited != "":
		st.Phase = api.PhaseFollowing
		st.Done = false
		st.OK = false
		st.Doing = awaited
	case failure != "":
		st.OK = false
		st.Err = "it was rebuilt" + failure
		st.Holds = api.HoldsCopy
	}
}

// judgeCopy judges a node that has its copy, and has not been in the ack set since. It returns what the rebuild still
// waits for, or why it has failed, or neither. A command that waits for it never sees data in doubt become a success.
func judgeCopy(s *raftfsm.State, n *raftfsm.NodeView, r raftfsm.RebuildResult, now time.Time) (awaited, failure string) {
	m, _ := s.Member(r.Recipient)
	since := now.Sub(time.UnixMilli(r.At))
	doing, stopped, behind := replicationState(n, s)
	differs, unverified := doubtsAbout(s, m, n.Report)

	isSpare := s.NoPlaceFor(m.ID) && !behind
	staysOutside := !stopped && (s.KPolicy() == 0 || m.Follower || isSpare)
	switch {
	case !differs && since > comparisonTimeout(r)+verdictKept:
		return "", ""
	case !differs && !unverified && (staysOutside || since > catchUpTimeout):
		return "", ""
	case since <= rejoinTimeout && (doing == noChannel || doing == channelStopped):
		return "it is starting to replicate", ""
	case since <= rejoinTimeout:
		return doing, ""
	case stopped:
		return "", " but does not replicate: " + doing
	case differs:
		return "", ", but its rows still differ from the primary's; rebuild it with --from " + s.Name(s.WithReceiverAsPrimary().Primary)
	case unverified && since > comparisonTimeout(r):
		return "", ", but its data are not proven to match the primary's yet"
	case unverified && n.Report != nil:
		return beingCompared, ""
	case unverified || behind:
		return doing, ""
	}
	return "", ""
}

// doubtsAbout reports whether a member's rows are known to differ from the primary's, or still have to be compared.
func doubtsAbout(s *raftfsm.State, m raftfsm.Member, report *raftfsm.Report) (differs, unverified bool) {
	differs = raftfsm.ReportsDifference(report) // with an external source, only the node knows
	unverified = raftfsm.HasProblem(report, coded.CodeUnverified)
	for _, gap := range s.Gaps {
		if gap.Node == m.ID && gap.AffectsRows() {
			// The other kinds blame a dump or the primary, and another rebuild could delete rows that only this node has.
			differs = differs || gap.Kind == raftfsm.GapCompared
			unverified = true
		}
	}
	// A follower may be delayed or filtered, so its comparison may never end.
	return differs, report == nil || unverified && !m.Follower
}

// comparisonTimeout is how long after its end a copy may take to be compared. Both read all data.
func comparisonTimeout(r raftfsm.RebuildResult) time.Duration {
	const timesTheCopy = 10
	if r.From == 0 {
		return catchUpTimeout
	}
	return catchUpTimeout + timesTheCopy*time.Duration(r.At-r.From)*time.Millisecond
}

// rejoined reports whether the rebuilt node has been in the ack set since the copy ended, even if it has left again.
func rejoined(s *raftfsm.State, r raftfsm.RebuildResult) bool {
	return s.IsAcker(r.Recipient) || slices.ContainsFunc(s.Events, func(e raftfsm.Event) bool {
		if e.Index <= r.Index || e.At < r.At {
			return false
		}
		acks := e.Decoded().Acks
		return acks != nil && slices.Contains(acks.Names, s.Name(r.Recipient))
	})
}

const (
	noChannel      = "it does not replicate"
	channelStopped = "its replication is stopped"
	beingCompared  = "its data are being compared with the primary's"
)

// replicationState describes the replication of a rebuilt node. stopped is true if replication is not running, and
// behind is true if it is running but lags too much for the node to join the ack set.
func replicationState(n *raftfsm.NodeView, s *raftfsm.State) (doing string, stopped, behind bool) {
	switch r := n.Report; {
	case n.Age > rejoinTimeout:
		return "its agent does not answer", true, false
	case r == nil: // only the coordinator has reports
		return "waiting for its agent's report", false, false
	case r.Mysqld != raftfsm.MysqldRunning:
		return "its mysqld does not run" + Colon(r.MysqldErr), true, false
	case r.Replica == nil:
		return noChannel, true, false
	case r.Replica.IOError != "" && !r.Replica.IORunning:
		return r.Replica.IOError, true, false
	case r.Replica.SQLError != "":
		return r.Replica.SQLError, true, false
	case !Replicates(r.Replica):
		return channelStopped, true, false
	case raftfsm.HasProblem(r, coded.CodeUnverified):
		return beingCompared, false, r.Replica.Lag > s.Policy.MaxAckerLag
	}
	return "it is catching up", false, n.Report.Replica.Lag > s.Policy.MaxAckerLag
}
