package status

import (
	"cmp"
	"slices"
	"time"

	"ha/api"
	"ha/raftfsm"
)

const (
	// backBound is how long a rebuilt node is waited for to acknowledge again before its
	// rebuild is called done if it follows, and failed if it does not.
	backBound = time.Minute
	// followBound is how long one that follows is waited for to catch up. Later it is
	// history: how the node is then is not for its rebuild to tell.
	followBound = 10 * time.Minute
)

// RebuildsOf tells of all copies.
func RebuildsOf(s *raftfsm.State, v *raftfsm.View, doing, self string, now time.Time) api.Rebuilds {
	out := api.Rebuilds{Rebuilds: []api.RebuildStatus{}, Source: self, LastSeen: s.LastEvent()}
	for _, m := range s.Members {
		st := api.RebuildStatus{Node: m.ID, Name: m.Name, ETA: -1}
		w, requested := s.RebuildRequest(m.ID)
		r, leased := s.Rebuild(m.ID)
		i := slices.IndexFunc(s.Rebuilt, func(o raftfsm.Rebuilt) bool { return o.Recipient == m.ID })
		switch {
		case leased:
			st.Donor, st.Copying, st.Request, st.Why, st.By = s.Name(r.Donor), r.Copying, r.Request, r.Why, w.By
			st.Phase, st.Tries = "prepare", m.RebuildsFailed
			if rep := v.Node(m.ID).Report; rep != nil {
				fromRecipient(&st, r, rep.Rebuild)
			}
		case requested:
			st.Copying, st.Request, st.By, st.Phase, st.Tries = w.Copying, w.Index, w.By, api.PhaseWaiting, m.RebuildsFailed
			if st.Doing = "a donor"; v.Subject == m.ID {
				st.Doing = doing
			}
			if w.Failed != "" {
				st.Last = "the copy of " + s.Name(w.Failed) + " failed" + Colon(w.Err)
			}
		case i >= 0:
			ended(&st, s, v, s.Rebuilt[i], now)
		default:
			continue
		}
		out.Rebuilds = append(out.Rebuilds, st)
	}
	slices.SortFunc(out.Rebuilds, func(a, b api.RebuildStatus) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// fromRecipient fills in what the recipient says of its copy.
func fromRecipient(st *api.RebuildStatus, r raftfsm.Rebuild, rb *raftfsm.RebuildReport) {
	if rb == nil || rb.Index != r.Index {
		return
	}
	st.Phase, st.Bytes, st.Total, st.Rate = rb.Phase, rb.Bytes, rb.Total, rb.Rate
	if rb.Phase == raftfsm.CopyRunning && rb.Rate > 0 && rb.Total >= rb.Bytes {
		st.ETA = (rb.Total - rb.Bytes) * 1000 / rb.Rate
	}
}

// ended says how a copy ended. One that is in place is done when its node acknowledges
// again, or will not.
func ended(st *api.RebuildStatus, s *raftfsm.State, v *raftfsm.View, r raftfsm.Rebuilt, now time.Time) {
	st.Donor, st.Request, st.Err, st.Canceled = s.Name(r.Donor), r.Request, r.Err, r.Canceled
	if r.From > 0 {
		st.TookMS = r.At - r.From
	}
	st.Phase, st.Done, st.OK = api.PhaseDone, true, r.OK
	switch {
	case r.OK:
	case r.InPlace:
		st.Holds = "its old data may be gone, and it may have none: rebuild it again"
	default:
		st.Holds = "it has its old data"
	}
	since := now.Sub(time.UnixMilli(r.At))
	if _, acker := s.Acker(r.Recipient); !r.OK || acker || s.KPolicy() == 0 || since > followBound || r.Recipient == s.Primary {
		return
	}
	doing, stands, behind := follows(v.Node(r.Recipient).Report, s)
	m, _ := s.Member(r.Recipient)
	switch {
	case m.Follower && !stands && v.Node(r.Recipient).Report != nil: // it never acknowledges
	case since <= backBound || behind:
		if doing == noChannel || doing == channelStopped { // normal until the node is told to follow
			doing = "it starts to replicate"
		}
		st.Phase, st.Done, st.OK, st.Doing = api.PhaseFollowing, false, false, doing
	case stands:
		st.OK, st.Err, st.Holds = false, "it was copied and does not follow: "+doing, "the copy is in place"
	}
}

const (
	noChannel      = "it does not replicate"
	channelStopped = "its replication does not run"
)

// follows says how a rebuilt node gets on: whether something keeps it from following,
// and whether it is only too far behind to acknowledge.
func follows(r *raftfsm.Report, s *raftfsm.State) (doing string, stands, behind bool) {
	switch {
	case r == nil: // by an agent that does not coordinate
		return "it catches up", false, false
	case r.Mysqld != raftfsm.MysqldRunning:
		return "its mysqld does not run" + Colon(r.MysqldErr), true, false
	case r.Replica == nil:
		return noChannel, true, false
	case r.Replica.IOError != "" && !r.Replica.IORunning:
		return r.Replica.IOError, true, false
	case r.Replica.SQLError != "":
		return r.Replica.SQLError, true, false
	case !r.Replica.IORunning || !r.Replica.SQLRunning:
		return channelStopped, true, false
	}
	return "it catches up", false, r.Replica.Lag > s.Policy.MaxAckerLag
}
