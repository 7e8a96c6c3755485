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
	// DryRun returns the plan without changing anything.
	DryRun bool `json:"dry_run,omitempty"`
}

// Recovery is the response to AskRecover. Fields are only ever added.
type Recovery struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"` // name of the host that was asked
	// Begun is true once the recovery is on disk, so that it survives a restart of the agent.
	Begun bool `json:"begun"`
	// Exit, Code, Text and Next describe a refusal. Exit is 0 if there is none.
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
	// Missing holds transactions that this host is known to have had and that no survivor has. There may be more.
	Missing gtid.Set `json:"missing,omitzero"`
}

// AskSurvivor asks an agent for its state, and which of the named members it can reach.
type AskSurvivor struct {
	Reach []raftfsm.NodeID `json:"reach,omitempty"`
	// By is the node about to recover the cluster; empty for a query. Only one node may do so at a time.
	By raftfsm.NodeID `json:"by,omitempty"`
	// Lineage announces a recovery that the sender has just recorded, by giving the cluster's new Raft generation.
	Lineage *raftnode.Generation `json:"lineage,omitempty"`
}

// Survivor is the response to AskSurvivor.
type Survivor struct {
	Node    raftfsm.NodeID      `json:"node"`
	Name    string              `json:"name"`
	Cluster string              `json:"cluster"`
	Leader  raftfsm.NodeID      `json:"leader,omitempty"`
	Stored  raftnode.Stored     `json:"stored"` // what the agent's Raft store contains
	Lineage raftnode.Generation `json:"lineage"`
	Report  *raftfsm.Report     `json:"report,omitempty"`
	// Reached describes, by id, what answers at the address of each requested member.
	Reached map[raftfsm.NodeID]string `json:"reached,omitempty"`
	// Busy names another node that is already starting a recovery, which this agent has agreed to; empty if none.
	Busy string `json:"busy,omitempty"`
}
