package api

import (
	"ha/raftfsm"
	"ha/raftnode/bootstrap"
)

// Candidate is what an agent reports to the other initial hosts during bootstrap.
type Candidate = bootstrap.Candidate

// Known tells an agent with empty disks that its host is still a member of an existing cluster.
type Known struct {
	Address string `json:"address"` // host:port of the sending agent
}

// JoinRequest asks to become a member. Any agent forwards it to the leader.
type JoinRequest struct {
	Member raftfsm.Member `json:"member"`
	// Cluster is the cluster id in the joining node's data directory; empty for a new node.
	Cluster string `json:"cluster"`
	Version string `json:"version"` // the version of the joining agent
	// Was is true if the node has been a member before. A removed node must not rejoin.
	Was bool `json:"was,omitempty"`
	// Level is the highest raftfsm level that the agent supports; 0 means 1.
	Level int `json:"level,omitempty"`
}

// JoinReply is the response to JoinRequest.
type JoinReply struct {
	OK      bool   `json:"ok"`
	Cluster string `json:"cluster,omitempty"`
	// Refused is set when a retry cannot succeed; Code is its HA- code.
	Refused bool   `json:"refused,omitempty"`
	Code    string `json:"code,omitempty"`
	Err     string `json:"err,omitempty"`
	// AgentPassword is the password of the agents' own MySQL account.
	AgentPassword string `json:"agent_password,omitempty"`
}
