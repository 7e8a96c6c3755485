package api

import (
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Follows is the state of replication from an external source.
type Follows struct {
	Address  string `json:"address"`  // of the source
	Receiver string `json:"receiver"` // name of the node that replicates from it
	// LagSeconds is the receiver's replication lag; null if it is not receiving.
	LagSeconds *float64 `json:"lag_seconds"`
	Why        string   `json:"why,omitempty"` // why it does not receive or apply
}

// AskCutover asks the receiver to make the external source read-only and become the primary.
// Repeating the request with the same ID returns its progress.
type AskCutover struct {
	ID string `json:"id"`
	// User and Password identify an account that may make the source read-only.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// Off is the operator's assertion that the source will never accept writes again.
	Off bool `json:"off,omitempty"`
	// Back returns the writes to the external source. It is sent to the primary or the receiver.
	Back    bool          `json:"back,omitempty"`
	DryRun  bool          `json:"dry_run,omitempty"`
	Timeout time.Duration `json:"timeout"` // for the source's last row to arrive
	By      string        `json:"by,omitempty"`
	// SkipVerify skips the comparison of data with the source.
	SkipVerify bool `json:"skip_verify,omitempty"`
	// Discard names settings and authentication plugins whose loss is accepted.
	Discard []string `json:"discard,omitempty"`
}

// Cutover is the progress or result of AskCutover.
type Cutover struct {
	Done    bool     `json:"done"`
	Doing   string   `json:"doing,omitempty"` // until it is done
	Source  string   `json:"source"`
	Primary string   `json:"primary,omitempty"` // name; empty in a dry run
	Plan    []string `json:"plan"`
	// Preparing is true while checks are running and nothing has been made read-only.
	Preparing bool `json:"preparing,omitempty"`
	// ClosedMS is how long no server accepted writes.
	ClosedMS int64 `json:"closed_ms,omitempty"`
	// Note describes what the operator still has to do.
	Note string `json:"note,omitempty"`
}

// CutoverAt asks the coordinator to record that the source is read-only, and its final GTID set.
type CutoverAt struct {
	Node  raftfsm.NodeID `json:"node"` // the next primary
	Floor gtid.Set       `json:"floor"`
	// Off is true if the source is gone. Floor is then what this node has received.
	Off bool `json:"off,omitempty"`
	// Confirm only checks that the cluster still replicates from its source through Node.
	Confirm bool `json:"confirm,omitempty"`
}
