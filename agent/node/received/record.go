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
	// Source is the UUID of the last source to which mysqld was connected, and SourceEpoch is when.
	Source      string `json:"source,omitempty"`
	SourceEpoch uint64 `json:"source_epoch,omitempty"`
	// Relay is the newest relay log, for as long as mysqld may acknowledge more than Set.
	Relay relayLog `json:"relay,omitzero"`
	// Incomplete means that mysqld may have acknowledged and discarded transactions that are not in Set.
	Incomplete bool `json:"incomplete,omitempty"`

	sealed bool // the node has answered the seal of Epoch
}

// describes reports whether r applies to a server in an epoch. A node learns of an epoch only from its next order, and
// may acknowledge in it before, as the ackers of a switchover's target do. So only a seal shows
// that an epoch has ended for this node. The floor of the next one then has all that was acknowledged.
func (r *record) describes(epoch uint64, server string) bool {
	sameServer := r.Server == server || r.Server == ""
	stillOpen := r.Epoch < epoch && !r.sealed
	return sameServer && (r.Epoch == epoch || stillOpen)
}

// add records the result of a poll. epoch is that of the last order.
func (r *record) add(epoch uint64, st mysqlctl.Status) {
	c := st.Replica
	hasNewSource := c != nil && c.IOState == "Yes" && c.SourceUUID != r.Source
	isOfEarlierEpoch := epoch != r.Epoch || r.Source != "" && epoch != r.SourceEpoch
	if !r.describes(epoch, st.ServerUUID) || isOfEarlierEpoch && hasNewSource {
		*r = record{}
	}
	r.Epoch = epoch
	r.Server = st.ServerUUID
	if c != nil && c.IOState == "Yes" {
		r.Source = c.SourceUUID
		r.SourceEpoch = epoch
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
	moved := r.Epoch != saved.Epoch || r.Server != saved.Server || r.Source != saved.Source || r.SourceEpoch != saved.SourceEpoch
	return moved && r.Relay.Path != ""
}
