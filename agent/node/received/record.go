package received

import (
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// record is the content of statefile.Received.
type record struct {
	Epoch  uint64   `json:"epoch"`
	Server string   `json:"server"` // empty if an earlier record was damaged
	Set    gtid.Set `json:"set"`
	// Source is the UUID of the source to which mysqld has been connected in this epoch.
	Source string `json:"source,omitempty"`
	// Relay is the newest relay log, for as long as mysqld may acknowledge more than Set.
	Relay relayLog `json:"relay,omitzero"`
	// Incomplete means that mysqld may have acknowledged and discarded transactions that are not in Set.
	Incomplete bool `json:"incomplete,omitempty"`
}

func (r *record) describes(epoch uint64, server string) bool {
	return r.Epoch == epoch && (r.Server == server || r.Server == "")
}

// add records the result of a poll. A new epoch starts again, because its floor has all that was acknowledged before.
func (r *record) add(epoch uint64, st mysqlctl.Status) {
	if !r.describes(epoch, st.ServerUUID) {
		*r = record{Epoch: epoch}
	}
	r.Server = st.ServerUUID
	if c := st.Replica; c != nil && c.IOState == "Yes" {
		r.Source = c.SourceUUID
	}
	acks := st.ReplicaAckWanted && !st.OnlyAgentAcks
	ackedUntilNow := r.Relay.Path != ""
	if r.Source != "" && (acks || ackedUntilNow) && !st.Executed.Contains(st.Received) {
		r.Set = r.Set.Union(st.Received.Only(r.Source))
	}
}

// supersedes reports whether r must be saved, leaving aside a mere growth of Set.
func (r *record) supersedes(saved record) bool {
	if r.Relay != saved.Relay || r.Incomplete != saved.Incomplete {
		return true
	}
	moved := r.Epoch != saved.Epoch || r.Server != saved.Server || r.Source != saved.Source
	return moved && r.Relay.Path != ""
}
