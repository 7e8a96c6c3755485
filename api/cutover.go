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
	// LagSeconds is the lag of the node that replicates from the external source; null if that node is not receiving.
	LagSeconds *float64 `json:"lag_seconds"`
	Why        string   `json:"why,omitempty"` // why the receiver is not receiving or applying transactions
}

// AskCutover asks the node that replicates from the external source to make that source read-only and become the primary.
// Repeating the request with the same ID returns its progress.
type AskCutover struct {
	ID string `json:"id"`
	// User and Password identify an account with the privileges to make the external source read-only.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// Off is true if the operator confirms that the external source will never accept writes again.
	Off bool `json:"off,omitempty"`
	// Back asks for the reverse of a cutover: the external source takes the writes again.
	Back    bool          `json:"back,omitempty"`
	DryRun  bool          `json:"dry_run,omitempty"`
	Timeout time.Duration `json:"timeout"` // how long to wait for the external source's last transaction to arrive
	By      string        `json:"by,omitempty"`
	// SkipVerify skips the comparison of data with the source.
	SkipVerify bool `json:"skip_verify,omitempty"`
	// Discard lists the external source's settings and authentication plugins that the operator agrees to lose.
	Discard []string `json:"discard,omitempty"`
}

// Cutover is the progress or result of AskCutover.
type Cutover struct {
	Done    bool     `json:"done"`
	Doing   string   `json:"doing,omitempty"` // the current step; empty once Done is true
	Source  string   `json:"source"`
	Primary string   `json:"primary,omitempty"` // the new primary's name; empty in a dry run
	Plan    []string `json:"plan"`
	// Preparing is true while the preliminary checks are running, before any server is made read-only.
	Preparing bool `json:"preparing,omitempty"`
	// ClosedMS is the write outage of the cutover, in milliseconds.
	ClosedMS int64 `json:"closed_ms,omitempty"`
	// Note describes what the operator still has to do.
	Note string `json:"note,omitempty"`
}

// CutoverAt asks the coordinator to record that the external source is now read-only, with its final GTID set.
type CutoverAt struct {
	Node  raftfsm.NodeID `json:"node"` // the next primary
	Floor gtid.Set       `json:"floor"`
	// Off is true if the external source is gone. Floor is then the set of transactions that Node has received.
	Off bool `json:"off,omitempty"`
	// Confirm makes the request record nothing, and only check that Node still replicates from the external source.
	Confirm bool `json:"confirm,omitempty"`
}
