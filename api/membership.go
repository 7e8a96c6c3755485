package api

import (
	"ha/raftfsm"
	"ha/raftnode/bootstrap"
)

// Candidate is what an agent reports to the other initial hosts during bootstrap.
type Candidate = bootstrap.Candidate

// Known tells an agent that has lost its data that its host belongs to an existing cluster, so it should join it.
type Known struct {
	Address string `json:"address"` // host:port of the sending agent
}

// JoinRequest asks to become a member. Any agent forwards it to the leader.
type JoinRequest struct {
	Member raftfsm.Member `json:"member"`
	// Cluster is the cluster id in the joining node's data directory; empty for a new node.
	Cluster string `json:"cluster"`
	Version string `json:"version"` // the version of the joining agent
	// Was is true if the node has been a member before. The leader uses it to keep a removed node from rejoining.
	Was bool `json:"was,omitempty"`
	// Level is the newest format version of the replicated state that the agent supports; 0 means 1.
	Level int `json:"level,omitempty"`
	// Flavor is the flavor of the node's installed mysqld. It is nil for a witness, and if the flavor is unknown.
	Flavor *raftfsm.Flavor `json:"flavor,omitempty"`
}

// JoinReply is the response to JoinRequest.
type JoinReply struct {
	OK      bool   `json:"ok"`
	Cluster string `json:"cluster,omitempty"`
	// Refused is true if the node was rejected and retrying will not help. Code is the HA- code of the reason.
	Refused bool   `json:"refused,omitempty"`
	Code    string `json:"code,omitempty"`
	Err     string `json:"err,omitempty"`
	// AgentPassword is the password of the agents' own MySQL account.
	AgentPassword string `json:"agent_password,omitempty"`
}
