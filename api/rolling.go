package api

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

// NextStart describes what a restart of a node's mysqld would change.
type NextStart struct {
	Process string  `json:"process"` // identifies the running mysqld process
	Version string  `json:"version"` // of the installed binary
	Changes Changes `json:"changes,omitempty"`
}

// Changes lists changed options of mysqld. A changed binary has the name "mysqld".
type Changes []Change

func (all Changes) String() string {
	texts := make([]string, len(all))
	for i, c := range all {
		texts[i] = c.Name + " " + c.From + " -> " + c.To
	}
	return strings.Join(texts, ", ")
}

// RollingRecord is the key of the shared record that holds the latest rolling restart.
const RollingRecord = "rolling-restart"

// RollingState is the progress of a rolling restart, or of one of its nodes.
type RollingState string

// Both begin as planned, and end as done if all goes well.
const (
	RollingPlanned RollingState = "planned"
	RollingRunning RollingState = "running"
	RollingDone    RollingState = "done"
	// RollingRejoining is a node whose new mysqld runs, but is not back in service yet.
	RollingRejoining RollingState = "rejoining"
	// RollingFailed and RollingCancelled apply only to the whole restart.
	RollingFailed    RollingState = "failed"
	RollingCancelled RollingState = "cancelled"
)

// Rolling is the plan and the progress of a rolling restart. It holds all that a new coordinator needs to continue.
type Rolling struct {
	ID string `json:"id"`
	// Revision increases with every change of the record, also from one rolling restart to the next.
	Revision uint64        `json:"revision"`
	State    RollingState  `json:"state"`
	By       string        `json:"by,omitempty"`
	Doing    string        `json:"doing,omitempty"`
	Error    *coded.Error  `json:"error,omitempty"`
	Nodes    []RollingNode `json:"nodes"` // in the order of their restarts
	Warnings []string      `json:"warnings,omitempty"`
	// Primary is the name of the primary in Epoch. Only the restart's own switchover may change them.
	Primary string `json:"primary"`
	Epoch   uint64 `json:"epoch"`
	// Wait limits each wait for the cluster or for a restarted node.
	Wait        time.Duration     `json:"wait,omitempty"`
	EndBlockers bool              `json:"end_blockers,omitempty"`
	Switchover  RollingSwitchover `json:"switchover,omitzero"`
}

// RollingNode is one node of a rolling restart.
type RollingNode struct {
	ID    raftfsm.NodeID `json:"id"`
	Name  string         `json:"name"`
	State RollingState   `json:"state"`
	NextStart
	// Acknowledges is true if the node must acknowledge commits, or be a spare, after its restart.
	Acknowledges bool `json:"acknowledges"`
	// Request is the ID of the latest request to the node's agent.
	Request string `json:"request,omitempty"`
}

// RollingSwitchover identifies the switchover of a rolling restart, so that it is not requested twice.
type RollingSwitchover struct {
	Target   raftfsm.NodeID `json:"target,omitempty"` // empty unless the switchover is in progress
	Seen     uint64         `json:"seen,omitempty"`   // see [Ask]
	Failures int            `json:"failures,omitempty"`
}

// CancelRolling ends a rolling restart, or dismisses one that has failed.
type CancelRolling struct {
	By string `json:"by"`
}

// DecodeRolling decodes the shared record. It returns the zero value if there has been no rolling restart.
func DecodeRolling(text string) (r Rolling) {
	if text == "" || json.Unmarshal([]byte(text), &r) != nil {
		return Rolling{}
	}
	return r
}

// RollingOf returns the latest rolling restart.
func RollingOf(s *raftfsm.State) Rolling { return DecodeRolling(s.SharedRecord(RollingRecord).Text) }

// Restarts reports whether it is a node's turn, so that readers should use other nodes.
func (r Rolling) Restarts(id raftfsm.NodeID) bool {
	return r.State == RollingRunning && slices.ContainsFunc(r.Nodes, func(n RollingNode) bool { return n.ID == id && n.State == RollingRunning })
}

// Remaining returns the names of the nodes that are not done.
func (r Rolling) Remaining() (names []string) {
	for _, n := range r.Nodes {
		if n.State != RollingDone {
			names = append(names, n.Name)
		}
	}
	return names
}
