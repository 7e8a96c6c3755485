package coordinator

import (
	"time"

	"ha/health/status"
	"ha/raftfsm"
)

// Reader chooses the replica that gets the read-only virtual IP. The current holder keeps the address while it
// is healthy. Otherwise the replica with the least lag in whole seconds wins, then the lowest ID. Reader
// returns "" if no healthy replica has such an address configured.
func Reader(s *raftfsm.State, v *raftfsm.View) raftfsm.NodeID {
	var best raftfsm.NodeID
	var least time.Duration
	for _, m := range s.DataMembers() {
		n := v.Node(m.ID)
		held, configured := readerVIP(n.Report)
		if !configured || !mayRead(s, n) || m.Leaving || m.Maintained() || s.MisleadsReaders(m.ID, n.Report) {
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

// mayRead reports whether a replica is current enough to serve reads: it receives from the primary, and its lag
// is within MaxAckerLag. The lag alone is not enough, because a replica that receives nothing shows no lag.
func mayRead(s *raftfsm.State, n *raftfsm.NodeView) bool {
	return n.Live(s) && Reads(s, n.ID, n.Report) && n.Report.Replica.Lag <= s.Policy.MaxAckerLag
}

// Reads reports whether a replica receives everything that the primary writes, whatever its apply lag.
func Reads(s *raftfsm.State, id raftfsm.NodeID, r *raftfsm.Report) bool {
	return id != s.Primary && !s.Rebuilding(id) && r.Mysqld == raftfsm.MysqldRunning &&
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
