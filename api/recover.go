package api

import (
	"time"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/raftnode"
)

// PathSurvivor : POST AskSurvivor → Survivor. Agents ask it of each other.
const PathSurvivor = "/v1/recover/survivor"

// AskRecover asks the agent of this host to go on without a majority of the others.
type AskRecover struct {
	// Lost are names or ids of all hosts that are lost, each confirmed by a person.
	Lost []string `json:"lost,omitempty"`
	// DryRun changes nothing: what would be done is answered.
	DryRun bool `json:"dry_run,omitempty"`
}

// Recovery answers it. Fields are only ever added.
type Recovery struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"` // name of the host that was asked
	// Begun: it is written down and goes on, whatever happens to the agent.
	Begun bool `json:"begun"`
	// Exit, Code, Text and Next say why it is refused; Exit 0: it is not.
	Exit int    `json:"exit,omitempty"`
	Code string `json:"code,omitempty"`
	Text string `json:"text,omitempty"`
	Next string `json:"next,omitempty"`

	Survivors []string   `json:"survivors"` // names, Node among them
	Lost      []LostHost `json:"lost"`
	Epoch     uint64     `json:"epoch"`
	Primary   string     `json:"primary,omitempty"` // name of the last one that is known
	// Closes: those that answer can have a new primary without the consent to a loss.
	Closes bool `json:"closes"`
	// Heard is when this host last heard of a working majority; null: not known.
	Heard *time.Time `json:"heard"`
	// Plan says in words what is done, and Loss what may be lost.
	Plan []string `json:"plan"`
	Loss []string `json:"loss"`
}

// LostHost is a member that does not answer.
type LostHost struct {
	ID      raftfsm.NodeID `json:"id"`
	Name    string         `json:"name"`
	Address string         `json:"address"`         // host:port of its agent
	MySQL   string         `json:"mysql,omitempty"` // host:port of its mysqld; empty: it has none
	// Missing is what it surely had and no survivor has: a lower bound.
	Missing gtid.Set `json:"missing,omitzero"`
}

// AskSurvivor asks an agent what it has, and which of the members named it can reach.
type AskSurvivor struct {
	Reach []raftfsm.NodeID `json:"reach,omitempty"`
	// By is who is about to recover the group, if it is not only a look: two must not do that at once.
	By raftfsm.NodeID `json:"by,omitempty"`
	// Lineage is that of a recovery that was written down just now.
	Lineage *raftnode.Lineage `json:"lineage,omitempty"`
}

// Survivor answers it.
type Survivor struct {
	Node    raftfsm.NodeID   `json:"node"`
	Name    string           `json:"name"`
	Cluster string           `json:"cluster"`
	Leader  raftfsm.NodeID   `json:"leader,omitempty"`
	Stored  raftnode.Stored  `json:"stored"` // its Raft log
	Lineage raftnode.Lineage `json:"lineage"`
	Report  *raftfsm.Report  `json:"report,omitempty"`
	// Reached says of those that were asked for, by id, what answers there.
	Reached map[raftfsm.NodeID]string `json:"reached,omitempty"`
	// Busy is whom it has promised not to recover the group meanwhile; empty: nobody else.
	Busy string `json:"busy,omitempty"`
}
