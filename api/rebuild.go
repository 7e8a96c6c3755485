package api

import (
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/raftfsm"
)

// AskRebuild requests the rebuild of a node. A client can safely repeat the request if it copies Seen from an earlier
// response.
type AskRebuild struct {
	Node string `json:"node"` // name or id of the recipient
	// From is the donor's name or id; empty selects the best donor.
	From string `json:"from,omitempty"`
	raftfsm.Copying
	By     string `json:"by,omitempty"` // the requester, for display
	DryRun bool   `json:"dry_run,omitempty"`
	Seen   uint64 `json:"seen,omitempty"`
}

// RebuildBegun is the response to AskRebuild.
type RebuildBegun struct {
	// Index is the Raft index of the request; 0 if nothing was recorded.
	Index uint64 `json:"index"`
	// Already is true if there is nothing to do; Text gives the reason.
	Already bool           `json:"already,omitempty"`
	Text    string         `json:"text,omitempty"`
	Node    raftfsm.NodeID `json:"node"`
	Name    string         `json:"name"`
	// Donor is the node that the data would be copied from if the rebuild started now.
	Donor string `json:"donor,omitempty"`
	// Choice explains for each member why it is or is not the donor. Plan lists the steps.
	Choice []string `json:"choice"`
	Plan   []string `json:"plan"`
	Seen   uint64   `json:"seen"` // index of the last event
}

// Engines returns the copy engines in order of preference.
func Engines() []string {
	var names []string
	for _, e := range raftfsm.Engines {
		names = append(names, string(e))
	}
	return names
}

// Engine returns the copy engine with the given name.
func Engine(name string) (raftfsm.Engine, error) {
	if e := raftfsm.Engine(name); slices.Contains(raftfsm.Engines, e) {
		return e, nil
	}
	return "", coded.Usage("--engine: there is no engine %q", name).WithHint("Engines: %s.", strings.Join(Engines(), ", "))
}

// Phases of a rebuild, as reported by the node that is being rebuilt.
const (
	PhasePreparing = "prepare"
	PhaseCopying   = raftfsm.CopyRunning
	PhaseVerifying = "verify"
	PhaseReady     = raftfsm.CopyReady
	PhaseSwapping  = "swap"
	PhaseStarting  = "start"
)

// Phases of a rebuild that are derived from the cluster's state, before and after the node's own phases.
const (
	PhaseWaiting   = "waiting"   // the node is waiting to leave the ack set or for a donor; see Doing
	PhaseFollowing = "following" // the data is in place and the node is catching up
	PhaseDone      = "done"
)

// HoldsCopy is RebuildStatus.Holds if the copy has succeeded, and the rebuild has failed after that.
const HoldsCopy = "the copy is in place"

// Rebuilds lists the pending, running or last rebuild of each node.
type Rebuilds struct {
	Rebuilds []RebuildStatus `json:"rebuilds"`
	Source   string          `json:"source"`     // name of the agent that answered
	LastSeen uint64          `json:"last_event"` // index of the last event that the agent knows
}

// RebuildStatus is the state of one node's rebuild.
type RebuildStatus struct {
	Node  raftfsm.NodeID `json:"node"`
	Name  string         `json:"name"`
	Donor string         `json:"donor,omitempty"` // empty if no donor has been chosen yet
	raftfsm.Copying
	By string `json:"by,omitempty"` // the requester; empty for an automatic rebuild
	// Request is the Raft index of the request; 0 for an automatic rebuild.
	Request uint64 `json:"wish,omitempty"`
	Why     string `json:"why,omitempty"`
	// Phase is waiting, prepare, copy, verify, ready, swap, start, following or done.
	Phase string `json:"phase"`
	Doing string `json:"doing,omitempty"` // what the rebuild is waiting for
	Bytes int64  `json:"bytes"`
	Total int64  `json:"total"`                // the estimated total in bytes; 0 if not known yet
	Rate  int64  `json:"rate"`                 // bytes per second
	ETA   int64  `json:"eta_ms"`               // milliseconds left to copy; -1 if unknown
	Tries int    `json:"failed"`               // failed attempts so far
	Last  string `json:"last_error,omitempty"` // why the last attempt failed

	// Done is true once the rebuild has ended; the following fields give the result.
	Done     bool   `json:"done"`
	OK       bool   `json:"ok"`
	Holds    string `json:"holds,omitempty"` // which data the node has after a failure
	Canceled bool   `json:"canceled,omitempty"`
	Err      string `json:"err,omitempty"`
	TookMS   int64  `json:"took_ms,omitempty"` // the time from the start of the rebuild to the end of the copy
}
