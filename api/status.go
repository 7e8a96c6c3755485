package api

import (
	"slices"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

// Health is the overall state of a cluster.
type Health string

// Health values, worst last. They determine the exit code of `ha status`.
const (
	HealthOK        Health = "ok"
	HealthDegraded  Health = "degraded"   // a claim is false or unknown
	HealthNoPrimary Health = "no_primary" // no server accepts writes
	HealthNoQuorum  Health = "no_quorum"  // no majority of agents, so the cluster cannot make changes
)

// ExitCode returns the exit code of `ha status`.
func (h Health) ExitCode() int {
	switch h {
	case HealthOK:
		return coded.ExitOK
	case HealthDegraded:
		return coded.ExitDegraded
	case HealthNoPrimary:
		return coded.ExitNoPrimary
	case HealthNoQuorum:
		return coded.ExitNoQuorum
	}
	return coded.ExitFailed
}

// Status is the output of `ha status -o json`. For compatibility, its fields must never be removed or renamed.
type Status struct {
	Cluster     string       `json:"cluster"`
	Epoch       uint64       `json:"epoch"`
	Phase       string       `json:"phase"`
	Health      Health       `json:"health"`
	Primary     string       `json:"primary"`     // the primary's name; empty if there is no primary
	Coordinator string       `json:"coordinator"` // the coordinator's name; empty if it is not known
	Acks        int          `json:"acks"`        // acknowledgements that each commit waits for now
	AcksWanted  int          `json:"acks_wanted"` // acknowledgements that the policy requires
	AckSet      []string     `json:"ack_set"`     // the names of the members whose acknowledgements count
	Nodes       []NodeStatus `json:"nodes"`
	Issues      []Issue      `json:"issues"`
	VIPs        []VIPStatus  `json:"vips,omitempty"`
	// Claims are what the health follows from. They are absent without a quorum, and before release 0.5.0.
	Claims []Claim `json:"claims,omitempty"`
	// Progress describes work that is planned or is making progress. The issues that it explains remain in Issues.
	Progress []Progress `json:"progress,omitempty"`
	// Routers lists the routers that are connected to the answering agent. They do not affect Health.
	Routers []RouterStatus `json:"routers,omitempty"`
	// Verdict summarizes the status. It is nil if the coordinator runs an older release that does not compute it.
	Verdict *Verdict `json:"verdict,omitempty"`
	// Follows is set for a cluster that follows an external source and has no primary yet.
	Follows *Follows `json:"follows,omitempty"`
	// RecoveryPoint is nil unless a node has an archive and a place for backups.
	RecoveryPoint *RecoveryPoint `json:"recovery_point,omitempty"`
	// Doing is what the coordinator is doing or waiting for; empty if it is idle.
	Doing string `json:"doing,omitempty"`
	// NoDrain says why no further host may be stopped now. Only a coordinator sets it.
	NoDrain string `json:"no_drain,omitempty"`
	// Paused is true if automatic failover is paused.
	Paused bool `json:"paused"`
	// Request is an operator's request that has not finished yet.
	Request *RequestStatus `json:"request,omitempty"`
	// Source is the name of the agent that answered.
	Source string `json:"source"`
}

// HealthyApartFromBackups reports whether the health is ok, or would be if backups worked. Operations that need a healthy
// cluster ask this, because stopped backups must not block them.
func (s Status) HealthyApartFromBackups() bool {
	return s.Health == HealthOK || s.Verdict != nil && s.Verdict.OnlyBackups
}

// Progress is work on one node, or in the cluster as a whole, that needs no attention.
type Progress struct {
	Node  string   `json:"node,omitempty"`
	Text  string   `json:"text"`
	Codes []string `json:"codes"` // the issues with the same Node that the work explains
}

// InProgress reports whether an issue is explained by an entry of s.Progress.
func (s Status) InProgress(i Issue) bool {
	return slices.ContainsFunc(s.Progress, func(p Progress) bool { return p.Node == i.Node && slices.Contains(p.Codes, i.Code) })
}

// RecoveryPoint is the newest moment that could be restored if all hosts were lost now.
type RecoveryPoint struct {
	Time *time.Time `json:"time"` // null if no backup is known
	// BehindSeconds is the period whose writes would be lost. It is 0 if there were none, and null if Time is null.
	BehindSeconds *float64 `json:"behind_seconds"`
	Place         string   `json:"place"`    // the bucket or directory with the backups
	OffHost       bool     `json:"off_host"` // false for a directory, which may be lost with its host
	Node          string   `json:"node"`     // the name of the node that archives the logs
	// Ranges are the newest periods that can be restored, oldest first.
	Ranges []raftfsm.TimeRange `json:"ranges,omitempty"`
	// LastTest is the last restore test that passed, if any.
	LastTest *raftfsm.RestoreTest `json:"last_test,omitempty"`
}

// VIPStatus is a virtual IP and the node that holds it.
type VIPStatus struct {
	Address string `json:"address"`
	Role    string `json:"role"`             // primary, reader
	Holder  string `json:"holder,omitempty"` // the name of the node that holds the address; empty if no node does
	// Interface is the holder's network interface.
	Interface string `json:"interface,omitempty"`
}

// RequestStatus is a switchover or failover in progress.
type RequestStatus struct {
	Kind   raftfsm.RequestKind `json:"kind"`
	Target string              `json:"target,omitempty"` // the next primary's name; empty if the best candidate is to be chosen
	Index  uint64              `json:"index"`
}

// NodeStatus is one node of Status.
type NodeStatus struct {
	ID           string              `json:"id"`
	Name         string              `json:"name"`
	Address      string              `json:"address"`           // host:port of the agent
	MySQL        string              `json:"mysql"`             // host:port; empty for a witness
	Version      string              `json:"version"`           // the MySQL version
	Role         string              `json:"role"`              // primary, replica, receiver, follower, witness, joining, leaving
	Raft         string              `json:"raft"`              // leader, voter or nonvoter; empty if the node is not in the Raft configuration yet
	Agent        string              `json:"agent"`             // up, down
	SeenMS       int64               `json:"seen_ms"`           // the age of the node's last report; -1 if there is no report
	Mysqld       raftfsm.MysqldState `json:"mysqld"`            // running, down, hung, starting, none
	ReadOnly     bool                `json:"read_only"`         // super_read_only or read_only
	GTIDExecuted string              `json:"gtid_executed"`     // the last known gtid_executed
	LagSeconds   *float64            `json:"lag_seconds"`       // null if the node is not replicating
	Missing      *uint64             `json:"missing"`           // how many of the primary's transactions the node has not executed; null if unknown
	Acker        bool                `json:"acker"`             // the node is in the ack set
	Attached     bool                `json:"attached"`          // the node is connected to the primary and acknowledges its commits
	Doing        string              `json:"doing,omitempty"`   // the node's current activity, such as the progress of a rebuild
	Leaving      bool                `json:"leaving,omitempty"` // being removed from the cluster
	Zone         string              `json:"zone,omitempty"`
	// Spare is true for a healthy replica that does not acknowledge only because the ack set has no place for it.
	Spare bool `json:"spare,omitempty"`
	// Needed says what would happen to commits if the node were stopped now. It is empty if the cluster can do without it.
	Needed string `json:"needed,omitempty"`
	// Overrides are the keys of the cluster-wide settings for which the host has its own value.
	Overrides []string `json:"overrides,omitempty"`
	// OutOfService says why the node does not do all of its work. Only a coordinator sets it.
	OutOfService string `json:"out_of_service,omitempty"`
	// Drainable is true if the coordinator finds the node in service, and has no objection in Status.NoDrain.
	Drainable bool `json:"drainable,omitempty"`
	// DonorOf names the node that is being rebuilt from this one.
	DonorOf string `json:"donor_of,omitempty"`
	// RebuildPercent is the progress of this node's rebuild, if that is known.
	RebuildPercent *int64 `json:"rebuild_percent,omitempty"`
	// Maintenance names who put the node under maintenance, and why.
	Maintenance string `json:"maintenance,omitempty"`
	// TakeoverSeconds estimates the time to promote the node. It is null for the primary, a witness,
	// and a node that cannot be promoted; TakeoverNot then gives the reason.
	TakeoverSeconds *float64 `json:"takeover_seconds"`
	TakeoverNot     string   `json:"takeover_not,omitempty"`
	// Archived is the commit time of the last transaction in the node's binary log archive; null if
	// there is no archive or it is empty.
	Archived *time.Time `json:"archived,omitempty"`
}

// Severity is how urgent an issue is.
type Severity string

// The severities, worst first.
const (
	Critical Severity = "critical"
	Warning  Severity = "warning"
	Info     Severity = "info"
)

// Issue is a problem or notice that `ha status` shows to the operator.
type Issue struct {
	Code string `json:"code"` // stable HA- code
	// Severity is critical (clients cannot write, or data is at risk),
	// warning (the next fault may be critical) or info.
	Severity Severity `json:"severity"`
	Node     string   `json:"node,omitempty"` // the name of the affected node
	Text     string   `json:"text"`           // what is wrong
	Next     string   `json:"next,omitempty"` // what to do
}
