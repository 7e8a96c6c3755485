package api

import (
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Follows is the state of replication from an external source.
type Follows struct {
	Address  string `json:"address"`  // host:port of the external source
	Receiver string `json:"receiver"` // name of the node that replicates from the external source
	// LagSeconds is the receiver's replication lag; null if it is not receiving.
	LagSeconds *float64 `json:"lag_seconds"`
	Why        string   `json:"why,omitempty"` // why the receiver is not receiving or applying transactions
}

// AskCutover asks the node that replicates from the external source to make that source read-only and become the primary.
// Repeating the request with the same ID returns its progress.
type AskCutover struct {
	ID string `json:"id"`
	// User and Password identify an account that may make the source read-only.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// Off is the operator's assertion that the source will never accept writes again.
	Off bool `json:"off,omitempty"`
	// Back asks for the reverse of a cutover: the external source takes the writes again.
	Back    bool          `json:"back,omitempty"`
	DryRun  bool          `json:"dry_run,omitempty"`
	Timeout time.Duration `json:"timeout"` // how long to wait for the external source's last transaction to arrive
	By      string        `json:"by,omitempty"`
	// SkipVerify skips the comparison of data with the source.
	SkipVerify bool `json:"skip_verify,omitempty"`
	// Discard names the source's settings and authentication plugins that the operator agrees not to carry over.
	Discard []string `json:"discard,omitempty"`
}

// Cutover is the progress or result of AskCutover.
type Cutover struct {
	Done    bool     `json:"done"`
	Doing   string   `json:"doing,omitempty"` // the current step; empty once Done is true
	Source  string   `json:"source"`
	Primary string   `json:"primary,omitempty"` // the new primary's name; empty in a dry run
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
	// Off is true if the external source is gone. Floor is then the set of transactions that Node has received.
	Off bool `json:"off,omitempty"`
	// Confirm only checks that the cluster still replicates from its source through Node.
	Confirm bool `json:"confirm,omitempty"`
}
