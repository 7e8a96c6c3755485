package api

import (
	"encoding/json"
	"time"

	"ha/raftfsm"
)

// BackupDutyRecord is the key of the shared record with the [BackupDuty].
const BackupDutyRecord = "backup duty"

// BackupDuty is what the cluster remembers about its backups, whichever hosts have changed.
// `ha backup config --off` clears it.
type BackupDuty struct {
	// Store is the store in the cluster's settings, or "" if there are none.
	Store string `json:"store,omitempty"`
	// Worker is the member that the coordinator has chosen to take those backups and archive the logs, if any.
	Worker raftfsm.NodeID `json:"worker,omitempty"`
	// Since is when Store or Worker last changed.
	Since time.Time `json:"since,omitzero"`

	// Scheduled and Archived name a host whose own ha.toml has scheduled backups, or an archive. They stay when
	// that host is gone, and are nil while Store is set.
	Scheduled *BackupHost `json:"scheduled,omitempty"`
	Archived  *BackupHost `json:"archived,omitempty"`
}

// BackupHost is a node, and where it stores backups or logs.
type BackupHost struct {
	Node  string `json:"node"` // the node's name
	Place string `json:"place"`
}

// BackupDutyOf returns the record in the given state.
func BackupDutyOf(s *raftfsm.State) (d BackupDuty) {
	_ = json.Unmarshal([]byte(s.SharedRecord(BackupDutyRecord).Text), &d) // the coordinator replaces an invalid record
	return d
}
