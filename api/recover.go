package api

import (
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/raftnode"
)

// PathSurvivor takes POST AskSurvivor → Survivor, from another agent.
const PathSurvivor = "/v1/recover/survivor"

// AskRecover asks the local agent to recover a cluster that has lost its majority.
type AskRecover struct {
	// Lost lists the names or ids of all lost hosts, each confirmed by the operator.
	Lost []string `json:"lost,omitempty"`
	// AllowLoss accepts the loss of whatever the lost hosts committed without the survivors.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// DryRun returns the plan without changing anything.
	DryRun bool `json:"dry_run,omitempty"`
}

// Recovery is the response to AskRecover. For compatibility, its fields must never be removed or renamed.
type Recovery struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"` // name of the host that was asked
	// Begun is true once the recovery is on disk, so that it survives a restart of the agent.
	Begun bool `json:"begun"`
	// Exit, Code, Text and Next are the exit code, HA- code, message and advice if the recovery is refused.
	Exit int    `json:"exit,omitempty"`
	Code string `json:"code,omitempty"`
	Text string `json:"text,omitempty"`
	Next string `json:"next,omitempty"`

	Survivors []string   `json:"survivors"` // names, including Node
	Lost      []LostHost `json:"lost"`
	Epoch     uint64     `json:"epoch"`
	Primary   string     `json:"primary,omitempty"` // name of the last known primary
	// Closes is true if the survivors can promote a new primary without accepting data loss.
	Closes bool `json:"closes"`
	// Unproven is true if Closes is false only because the lost hosts may have continued without the survivors. The
	// recovery then needs AllowLoss, and includes the failover.
	Unproven bool `json:"unproven,omitempty"`
	// LastMajority is when this host last saw a working majority; null if unknown.
	LastMajority *time.Time `json:"heard"`
	// Plan describes the steps, and Loss what may be lost.
	Plan []string `json:"plan"`
	Loss []string `json:"loss"`
}

// LostHost is a member that does not answer.
type LostHost struct {
	ID      raftfsm.NodeID `json:"id"`
	Name    string         `json:"name"`
	Address string         `json:"address"`         // host:port of its agent
	MySQL   string         `json:"mysql,omitempty"` // host:port of the host's mysqld; empty for a witness
	// Missing holds the transactions known to exist only on this lost host. The real loss may be larger.
	Missing gtid.Set `json:"missing,omitzero"`
}

// AskSurvivor asks an agent for its state, and which of the named members it can reach.
type AskSurvivor struct {
	Reach []raftfsm.NodeID `json:"reach,omitempty"`
	// By, if set, is the node that wants to start the recovery. An agent agrees to only one such node at a time.
	By raftfsm.NodeID `json:"by,omitempty"`
	// Generation, if set, is the cluster's new Raft generation after a recovery that the sender has just recorded.
	Generation *raftnode.Generation `json:"lineage,omitempty"`
}

// Survivor is the response to AskSurvivor.
type Survivor struct {
	Node       raftfsm.NodeID      `json:"node"`
	Name       string              `json:"name"`
	Cluster    string              `json:"cluster"`
	Leader     raftfsm.NodeID      `json:"leader,omitempty"`
	Stored     raftnode.Stored     `json:"stored"` // what the agent's Raft store contains
	Generation raftnode.Generation `json:"lineage"`
	Report     *raftfsm.Report     `json:"report,omitempty"`
	// Reached maps the members in AskSurvivor.Reach to what this agent found when it probed their addresses.
	Reached map[raftfsm.NodeID]string `json:"reached,omitempty"`
	// Busy names the node whose recovery this agent has already agreed to, if that is not the requesting node.
	Busy string `json:"busy,omitempty"`
}
