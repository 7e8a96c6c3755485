package api

import (
	"time"

	"ha/raftfsm"
)

// Ask requests a switchover, a failover or the removal of a node. To retry safely, a client sets Seen and Node to
// the values in the earlier response, so that the operation does not run twice.
type Ask struct {
	// Node is the name or ID of the node to promote or remove. If it is empty, the best candidate is promoted.
	Node string `json:"node,omitempty"`
	// DryRun returns the plan without changing anything.
	DryRun bool `json:"dry_run,omitempty"`
	// Seen is the index of the last event that the client has seen, or 0. An identical request
	// recorded after that index is taken to be an earlier attempt of this request.
	Seen uint64 `json:"seen,omitempty"`

	EndBlockers bool `json:"end_blockers,omitempty"` // in a switchover, kill the sessions that keep the primary from becoming read-only
	// Timeout limits the preparation of a switchover.
	Timeout   time.Duration `json:"timeout,omitempty"`
	AllowLoss bool          `json:"allow_loss,omitempty"` // in a failover, accept that acknowledged rows may be lost
	// Gone confirms that the host of the node being removed is permanently lost. The node is then removed without
	// checking that its mysqld has stopped acknowledging commits.
	Gone bool `json:"gone,omitempty"`
}

// Begun is the response to Ask: the request was recorded, was unnecessary, or was a dry run.
type Begun struct {
	// Index is the Raft index of the request; 0 if nothing was recorded.
	Index uint64 `json:"index"`
	// Already is true if there is nothing to do; Text gives the reason.
	Already bool           `json:"already,omitempty"`
	Text    string         `json:"text,omitempty"`
	Target  raftfsm.NodeID `json:"target,omitempty"`  // the next primary; empty if the best candidate will be chosen later
	Name    string         `json:"name,omitempty"`    // the name of Target
	Primary string         `json:"primary,omitempty"` // name of the current primary
	Epoch   uint64         `json:"epoch"`             // the current epoch
	// Plan describes the steps that will carry out the request.
	Plan []string `json:"plan"`
	// LockHolders is added by the command to the dry run of a switchover.
	LockHolders []LockHolder `json:"lock_holders,omitempty"`
	// Warnings lists risks that do not prevent the request.
	Warnings []Issue `json:"warnings,omitempty"`
	// Loss describes which acknowledged rows may be lost; empty if none.
	Loss string `json:"loss,omitempty"`
	Seen uint64 `json:"seen"` // index of the last event
}

// Outcome is the progress or result of a request.
type Outcome struct {
	Done bool   `json:"done"`
	OK   bool   `json:"ok"`
	Text string `json:"text"` // the result; set once Done is true
	// Doing is what the coordinator is doing or waiting for.
	Doing string `json:"doing,omitempty"`
	// Exit, Code and Next are the exit code, HA- code and advice of a failed request.
	Exit int    `json:"exit,omitempty"`
	Code string `json:"code,omitempty"`
	Next string `json:"next,omitempty"`

	Primary string `json:"primary,omitempty"` // the name of the primary
	Epoch   uint64 `json:"epoch,omitempty"`
	TookMS  int64  `json:"took_ms,omitempty"` // the time from the request until the new primary accepted writes
	// Sessions is added by the command after a switchover, if there are routers.
	Sessions *SessionReport `json:"sessions,omitempty"`
	// Events lists the events since the request was recorded.
	Events []raftfsm.Event `json:"events"`
}

// Setting is one setting of the policy.
type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Default string `json:"default"`
}

// Policy lists the cluster settings that operators can change.
type Policy struct {
	Settings []Setting `json:"settings"`
	// Changed lists the settings that were changed, in the response to a SetPolicy request.
	Changed []Change `json:"changed,omitempty"`
}

// Change is a setting that was changed.
type Change struct {
	Name string `json:"name"`
	From string `json:"from"`
	To   string `json:"to"`
}

// SetPolicy changes settings atomically. Each is given as name=value.
type SetPolicy struct {
	Set []string `json:"set"`
}

// Events lists the cluster's most recent events, oldest first.
type Events struct {
	Events []raftfsm.Event `json:"events"`
	Source string          `json:"source"` // name of the agent that answered
}

// After returns the events after the given index. Clients need it because older agents ignore ?after=INDEX.
func (e Events) After(index uint64) []raftfsm.Event {
	for i := range e.Events {
		if e.Events[i].Index > index {
			return e.Events[i:]
		}
	}
	return nil
}

// Outage returns how long the cluster accepted no writes during the change of primary, or 0 if that is unknown.
func (o Outcome) Outage() time.Duration {
	for _, e := range o.Events {
		if e.Kind == raftfsm.CmdSettle {
			return time.Duration(e.Outage) * time.Millisecond
		}
	}
	return 0
}
