// Package api defines the HTTP API between agents and clients: paths, messages and the client. Start at paths.go.
// client.go has the command line's client with its retries, and the other files have the messages of one subject each,
// such as the JSON of `ha status`.
//
// The handlers are in the packages under agent, and the connections come from internal/wire.
package api

import (
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

// Self is what one agent knows about itself and the cluster. The agent can return it without a coordinator.
type Self struct {
	Node   raftfsm.NodeID `json:"node"`
	Name   string         `json:"name"`
	Leader raftfsm.NodeID `json:"leader"` // the Raft leader as this agent knows it; empty if there is none
	// State is the agent's copy of the replicated state, without passwords.
	State  raftfsm.State   `json:"state"`
	Report *raftfsm.Report `json:"report"`
	Raft   []RaftServer    `json:"raft"`
}

// RaftServer is one server of the Raft configuration.
type RaftServer struct {
	ID    raftfsm.NodeID `json:"id"`
	Voter bool           `json:"voter"`
}

// Ping identifies an agent.
type Ping struct {
	Node    raftfsm.NodeID `json:"node"`
	Name    string         `json:"name"`
	Cluster string         `json:"cluster"`
	Leader  string         `json:"leader"` // host:port of the Raft leader; empty if it is not known
	Version string         `json:"version"`
	Address string         `json:"address,omitempty"` // the address at which other agents reach this agent
	// ServerID is the server_id of the agent's mysqld. WantsID is the server_id chosen for the first start.
	ServerID uint32 `json:"server_id,omitempty"`
	WantsID  uint32 `json:"wants_id,omitempty"`
}

// Started holds the options that a node's mysqld was started with.
type Started = mysqlctl.Started

// Otherwise describes a mysqld option whose value in the configuration differs from the value in effect at startup.
type Otherwise = mysqlctl.OverriddenOption

// HandOver asks the coordinator for a switchover away from a primary whose host
// is being stopped.
type HandOver struct {
	From    raftfsm.NodeID `json:"from"`
	Timeout time.Duration  `json:"timeout"` // how long the preparation of the switchover may take
}

// Note is an event on a node that is recorded for operators.
type Note struct {
	Node raftfsm.NodeID `json:"node"`
	Text string         `json:"text"`
}

// StepDown asks an agent to prepare its host for shutdown.
type StepDown struct {
	Timeout time.Duration `json:"timeout"` // how long a switchover may take before mysqld is killed instead
}

// StepDownReply is the response to a successful StepDown: the host can now be shut down safely.
type StepDownReply struct {
	Done    StepDownDone `json:"done"`
	Primary string       `json:"primary,omitempty"` // the name of the current primary
	Why     string       `json:"why,omitempty"`     // why mysqld was killed
}

// StepDownDone is the action that a step-down took.
type StepDownDone string

// Values of StepDownDone.
const (
	StepDownNothing  StepDownDone = "nothing"  // the node was not the primary, so nothing was done
	StepDownSwitched StepDownDone = "switched" // another node is the primary
	StepDownKilled   StepDownDone = "killed"   // mysqld was killed, and stays down
)
