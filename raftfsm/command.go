package raftfsm

import (
	"encoding/json"
	"fmt"

	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

// Kind is the type of a command. Applying an unknown kind panics, because a node that cannot apply what the
// others applied must not continue. A kind is committed only if every member supports it (level.go).
type Kind string

// The kinds of commands.
const (
	CmdBootstrap      Kind = "found"         // the first log entry, with the cluster ID, the policy and the first member
	CmdMember         Kind = "member"        // add a member or change its description
	CmdRemoveMember   Kind = "remove_member" // remove a member
	CmdPolicy         Kind = "policy"
	CmdRevoke         Kind = "revoke"  // begin to close the current epoch
	CmdPromote        Kind = "promote" // start the next epoch with a new primary and ack set (R4)
	CmdSettle         Kind = "settle"  // the new primary's first commit was acknowledged
	CmdRequest        Kind = "request" // an operator requests a switchover or failover; a nil Request aborts it
	CmdResume         Kind = "resume"  // the primary declined a switchover, and its epoch continues
	CmdIntent         Kind = "intent"  // announce the removal of an acker, or an increase of K (R5)
	CmdAcks           Kind = "acks"    // change the ack set or the number of required acknowledgements
	CmdCheckpoint     Kind = "checkpoint"
	CmdRebuild        Kind = "rebuild"        // allow the rebuild of a member to start
	CmdRebuildEnd     Kind = "rebuild_end"    // record that a rebuild has ended
	CmdRebuildRequest Kind = "rebuild_wish"   // an operator requests a rebuild
	CmdCancel         Kind = "rebuild_cancel" // an operator cancels a requested or automatic rebuild
	CmdNote           Kind = "note"           // record an event of a node, and change nothing else
	CmdExternal       Kind = "outside"        // choose the member that replicates from the external source
	CmdCutover        Kind = "cutover"        // the external source has stopped taking writes, and a member becomes the primary
	CmdHandBack       Kind = "hand_back"      // return writes to the former external source
	CmdMaintain       Kind = "maintain"       // begin or end the maintenance of a node
	CmdSharedRecord   Kind = "page"           // write a record that agents share (shared_records.go)
	CmdBreak          Kind = "break"          // the primary has data that replication cannot propagate (fitness_breaks.go)
	CmdGaps           Kind = "gaps"           // record which members lack data that are in no binary log (fitness_gaps.go)
	CmdFinal          Kind = "final"          // record the final position of a primary that was stopped cleanly, in Floor
	CmdUnacked        Kind = "unacked"        // record that the primary has committed without acknowledgements (failover_unattended.go)
	CmdRollback       Kind = "rollback"       // begin a new history, because the primary lacks stored transactions; Why names the stored history
	CmdLevel          Kind = "level"          // all agents support a new feature level
)

// Command is one entry of the replicated log. Its kind determines which fields are used.
type Command struct {
	Kind Kind `json:"kind"`
	// On is the State.Version that the command is based on. Apply drops the command if the state has changed since,
	// except for checkpoints, notes, shared records, the bootstrap and a node's update of its own member record.
	On uint64 `json:"on"`
	// At is the coordinator's wall clock in Unix milliseconds. It is shown with events; no decision depends
	// on it.
	At int64 `json:"at,omitempty"`

	Cluster       string  `json:"cluster,omitempty"`
	AgentPassword string  `json:"agent_password,omitempty"`
	Member        *Member `json:"member,omitempty"`
	Node          NodeID  `json:"node,omitempty"`
	Policy        *Policy `json:"policy,omitempty"`

	// Epoch is the current epoch in CmdRevoke and CmdSettle, and the new epoch in CmdPromote.
	Epoch          uint64          `json:"epoch,omitempty"`
	Primary        NodeID          `json:"primary,omitempty"`
	PrimaryUUID    string          `json:"primary_uuid,omitempty"`
	Ackers         []Acker         `json:"ackers,omitempty"`
	K              int             `json:"k,omitempty"`
	Floor          gtid.Set        `json:"floor"`
	Request        *Request        `json:"request,omitempty"`
	Intent         *Intent         `json:"intent,omitempty"`
	Checkpoints    []Checkpoint    `json:"checkpoints,omitempty"`
	Rebuild        *Rebuild        `json:"rebuild,omitempty"`
	RebuildRequest *RebuildRequest `json:"wish,omitempty"`
	// Lossy is true for a promotion that may lose acknowledged transactions, which an operator has accepted.
	Lossy bool   `json:"lossy,omitempty"`
	Why   string `json:"why,omitempty"`
	// Cause is the machine-readable form of Why.
	Cause Cause `json:"cause,omitempty" level:"2"`
	// Code is the error code of a failed rebuild, if the cause is transient.
	Code string `json:"code,omitempty" level:"2"`
	// External is the server that a new cluster replicates from. In CmdExternal it names the member that connects to it.
	External *ExternalSource `json:"outside,omitempty" level:"2"`
	// Until is the planned end of a node's maintenance, in Unix milliseconds.
	Until        int64         `json:"until,omitempty" level:"2"`
	SharedRecord *SharedRecord `json:"page,omitempty" level:"2"`
	// Outage is how many milliseconds the cluster accepted no writes before the epoch was settled.
	Outage int64 `json:"outage_ms,omitempty" level:"2"`
	// Steps lists the stages of the outage and when each of them finished.
	Steps []Step `json:"steps,omitempty" level:"2"`
	// Break is a change on the primary that cannot be replicated. If it was a GTID reset, Floor is the primary's
	// new gtid_executed.
	Break *Break `json:"break,omitempty" level:"3"`
	// Gaps is the new value of State.Gaps: the members that lack data that were written with sql_log_bin=0.
	Gaps []Gap `json:"gaps,omitempty" level:"3"`
	// Unverified is true if the member being promoted has reported that it may lack rows.
	Unverified bool `json:"unverified,omitempty" level:"3"`
	// Flavor is the flavor of Member. It becomes the cluster's if Member is the first data member.
	Flavor Flavor `json:"flavor,omitzero" level:"3"`
	// Histories and Records are what a cluster that is bootstrapped on restored data begins with.
	Histories history.Line   `json:"histories,omitempty" level:"4"`
	Records   []SharedRecord `json:"records,omitempty" level:"4"`
	// Level is the level that CmdLevel enables, or that a new cluster starts with.
	Level int `json:"level,omitempty" level:"2"`
}

// Encode returns the command as a log entry.
func (c Command) Encode() []byte {
	b, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("encode command %s: %v", c.Kind, err)) // plain data: cannot fail
	}
	return b
}

// Decode reads a log entry.
func Decode(b []byte) (Command, error) {
	var c Command
	if err := json.Unmarshal(b, &c); err != nil {
		return Command{}, fmt.Errorf("decode command: %w", err)
	}
	return c, nil
}
