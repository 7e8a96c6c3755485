package api

import (
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Follows says of a cluster that follows an outside source how that goes.
type Follows struct {
	Address  string `json:"address"`  // of the source
	Receiver string `json:"receiver"` // name of the node that replicates from it
	// LagSeconds is how late the receiver applies; null: it does not receive.
	LagSeconds *float64 `json:"lag_seconds"`
	Why        string   `json:"why,omitempty"` // why it does not receive or apply
}

// AskCutover asks the receiver to close the outside source and to become the primary. The
// same question again, with the same ID, tells how far it is.
type AskCutover struct {
	ID string `json:"id"`
	// User and Password are of an account that may make the source read-only.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// Off: a person says that the source takes no writes any more, and never will.
	Off bool `json:"off,omitempty"`
	// Back gives the writes back to the server that the cluster has followed. Its primary is
	// asked, or who receives.
	Back    bool          `json:"back,omitempty"`
	DryRun  bool          `json:"dry_run,omitempty"`
	Timeout time.Duration `json:"timeout"` // for the source's last row to arrive
	By      string        `json:"by,omitempty"`
	// SkipVerify leaves out the comparison of data with the source.
	SkipVerify bool `json:"skip_verify,omitempty"`
	// Discard names settings and authentication plugins whose loss is accepted.
	Discard []string `json:"discard,omitempty"`
}

// Cutover says what came of it.
type Cutover struct {
	Done    bool     `json:"done"`
	Doing   string   `json:"doing,omitempty"` // until it is done
	Source  string   `json:"source"`
	Primary string   `json:"primary,omitempty"` // name; empty in a dry run
	Plan    []string `json:"plan"`
	// Preparing means that checks are under way, and nothing has been closed.
	Preparing bool `json:"preparing,omitempty"`
	// ClosedMS is for how long nobody took writes.
	ClosedMS int64 `json:"closed_ms,omitempty"`
	// Note is what a person has to see to.
	Note string `json:"note,omitempty"`
}

// CutoverAt has the coordinator record that the source is closed, and at what.
type CutoverAt struct {
	Node  raftfsm.NodeID `json:"node"` // the next primary
	Floor gtid.Set       `json:"floor"`
	// Off: the source is gone, and Floor is what has arrived at this node.
	Off bool `json:"off,omitempty"`
	// Confirm asks whether the cluster still follows its source through Node, and begins nothing.
	Confirm bool `json:"confirm,omitempty"`
}
