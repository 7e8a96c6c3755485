package coordinator

import (
	"time"

	"ha/raftfsm"
	"ha/status"
)

// Reader chooses the replica that holds the address of the readers: the one that
// has it, as long as it is healthy, else the one that lags least, by whole seconds,
// then by id. Empty: there is none, or nobody is configured with such an address.
func Reader(s *raftfsm.State, v *raftfsm.View) raftfsm.NodeID {
	var best raftfsm.NodeID
	var least time.Duration
	for _, m := range s.DataMembers() {
		n := v.Node(m.ID)
		held, configured := readerVIP(n.Report)
		if !configured || !mayRead(s, n) || m.Leaving || m.Maintained() {
			continue
		}
		if held {
			return m.ID
		}
		lag := n.Report.Replica.Lag.Truncate(time.Second)
		if best == "" || lag < least || lag == least && m.ID < best {
			best, least = m.ID, lag
		}
	}
	return best
}

// mayRead says that what a node's server shows is not older than that of an acker. One
// whose connection is up and that hears nothing does not know how much it lags.
func mayRead(s *raftfsm.State, n *raftfsm.NodeView) bool {
	return n.Report != nil && n.Age <= s.Policy.DeadAfter && Reads(s, n.ID, n.Report) && n.Report.Replica.Lag <= s.Policy.MaxAckerLag
}

// Reads says of a replica that it gets all that the primary writes, however late it applies that.
func Reads(s *raftfsm.State, id raftfsm.NodeID, r *raftfsm.Report) bool {
	_, copied := s.Rebuild(id)
	return id != s.Primary && !copied && r.Mysqld == raftfsm.MysqldRunning &&
		status.Replicates(r.Replica) && r.Replica.Silence < s.Policy.DeadAfter &&
		(s.PrimaryUUID == "" || r.Replica.SourceUUID == s.PrimaryUUID)
}

func readerVIP(r *raftfsm.Report) (held, configured bool) {
	if r == nil {
		return false, false
	}
	for _, v := range r.VIPs {
		held, configured = held || v.Reader && v.Held, configured || v.Reader
	}
	return held, configured
}
