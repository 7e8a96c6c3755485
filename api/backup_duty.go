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

// SetBackupSettings changes the cluster-wide backup settings.
type SetBackupSettings struct {
	// Values are the settings to change. An empty value restores the default, and so does Replace for all others.
	Values  map[string]string `json:"values"`
	Replace bool              `json:"replace,omitempty"`
	// Credentials, if set, is the JSON text of the store's credentials.
	Credentials []byte `json:"credentials,omitempty"`
	Off         bool   `json:"off,omitempty"`
	By          string `json:"by"`
}

// BackupCheckTimeout limits how long the agents try a store before they accept it.
const BackupCheckTimeout = time.Minute

// BackupSettings is the output of `ha backup config`.
type BackupSettings struct {
	Values      map[string]string `json:"settings"`
	Credentials bool              `json:"credentials_stored"`
	Worker      string            `json:"worker,omitempty"` // the name of the member that does the work
	Notes       []string          `json:"notes,omitempty"`
}
