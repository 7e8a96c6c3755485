package raftfsm

import (
	"slices"
	"sort"

	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

// NodeID identifies a node permanently. It is random and stored next to the node's Raft store, so a node that
// loses its disk comes back with a new one.
type NodeID string

// Phase is the stage that the current epoch has reached.
type Phase string

// The phases of an epoch. Only the phase is stored; a new coordinator infers the steps done in it from the reports.
const (
	PhaseNone    Phase = ""        // the cluster has not had a primary yet
	PhaseRevoke  Phase = "revoke"  // the old primary is being stopped from committing, and its successor chosen
	PhasePromote Phase = "promote" // a new primary has been chosen and is being made writable
	PhaseSettled Phase = "settled" // the primary is writable, and its first commit was acknowledged
)

// Member is one node of the cluster.
type Member struct {
	ID      NodeID `json:"id"`
	Name    string `json:"name"`    // unique; shown to operators
	Address string `json:"address"` // host:port of its agent
	Witness bool   `json:"witness,omitempty"`
	// KeepsLog marks a witness that receives and acknowledges the primary's binary log (witness.go).
	KeepsLog bool `json:"keeps_log,omitempty" level:"2"`

	// MySQLHost and MySQLPort are where the member's mysqld listens.
	MySQLHost string `json:"mysql_host,omitempty"`
	MySQLPort int    `json:"mysql_port,omitempty"`
	// ServerUUID is the datadir's server_uuid as last reported. It changes when the data are replaced.
	ServerUUID string `json:"server_uuid,omitempty"`
	// ReplicationPassword is the password of ReplicationUser. Each node has its own account, so that a single
	// node can be locked out.
	ReplicationPassword string `json:"replication_password,omitempty"`

	Priority  int  `json:"priority,omitempty"` // a member with a higher priority is preferred as the next primary
	NoPromote bool `json:"no_promote,omitempty"`
	// Follower marks a replica that only serves reads, because it is delayed, filtered or remote. It never
	// acknowledges and is never promoted.
	Follower bool   `json:"follower,omitempty" level:"2"`
	Zone     string `json:"zone,omitempty"`
	// Leaving is true while the member is being removed from the cluster, which first takes it out of the ack set.
	Leaving bool `json:"leaving,omitempty"`

	// Maintenance says who is working on the node and why, or is empty if the node is not under maintenance.
	// MaintainedUntil is the planned end in Unix milliseconds, or 0 if none was given.
	Maintenance     string `json:"maintenance,omitempty" level:"2"`
	MaintainedUntil int64  `json:"maintained_until,omitempty" level:"2"`

	// RebuildsFailed counts consecutive failed rebuilds of this node. The delay between attempts grows
	// (rebuild_backoff.go), and an operator's request fails after maxRebuildAttempts.
	RebuildsFailed int `json:"rebuilds_failed,omitempty"`
	// FailedCode is the error code of the last failed rebuild, if the cause is transient.
	FailedCode string `json:"failed_code,omitempty" level:"2"`
	// RepairRebuilds counts the rebuilds that were caused by applier errors. After maxRebuildAttempts of them
	// rebuilding is assumed not to help, until an operator requests a rebuild.
	RepairRebuilds int `json:"mended,omitempty"`
}

// WithRecorded returns m with the fields that the cluster maintains (password, server_uuid, maintenance and so on)
// copied from the stored member. The other fields of m come from the host's configuration.
func (m Member) WithRecorded(of Member) Member {
	m.ReplicationPassword = of.ReplicationPassword
	m.ServerUUID = of.ServerUUID
	m.Leaving = of.Leaving
	m.Maintenance = of.Maintenance
	m.MaintainedUntil = of.MaintainedUntil
	m.RebuildsFailed = of.RebuildsFailed
	m.FailedCode = of.FailedCode
	m.RepairRebuilds = of.RepairRebuilds
	return m
}

// barredFromAcks reports whether commits must not depend on the member because it is leaving, is a follower
// or is under maintenance.
func (m Member) barredFromAcks() bool { return m.Leaving || m.Follower || m.Maintained() }

// ReplicationUser is the MySQL account this node replicates with.
func (m Member) ReplicationUser() string { return "ha_r_" + string(m.ID) }

// Acker is a member of the ack set, with the server_uuid that it had when it entered the set. A node that loses
// its data gets a new server_uuid, and so no longer counts as that acker.
type Acker struct {
	Node       NodeID `json:"node"`
	ServerUUID string `json:"server_uuid"`
}

// Left records that a member left the ack set at the Raft index Index. All orders that told the member to
// acknowledge commits are older than that index.
type Left struct {
	Node  NodeID `json:"node"`
	Index uint64 `json:"index"`
}

// IntentKind is the kind of an [Intent]. Both kinds reduce how many ackers a failover must seal (see [Need]), so
// the primary must apply the change, and prove it with a barrier, before the state records it (safety rule R5).
type IntentKind string

// The kinds of pending changes to the ack set or to the number of required acknowledgements.
const (
	IntentRemove IntentKind = "remove" // Node leaves the ack set
	IntentRaise  IntentKind = "raise"  // commits are to wait for Intent.K acknowledgements
)

// Intent is a pending removal of an acker, or a pending increase of the number of required acknowledgements.
// State.Ackers and State.K keep their old values until the change has taken effect on the primary.
type Intent struct {
	Kind IntentKind `json:"kind"`
	Node NodeID     `json:"node,omitempty"`
	K    int        `json:"k,omitempty"`
}

// EpochRecord is the history entry of one epoch.
type EpochRecord struct {
	Epoch   uint64 `json:"epoch"`
	Primary NodeID `json:"primary"`
	UUID    string `json:"server_uuid"`
	Async   bool   `json:"async,omitempty"` // commits wait for no acknowledgement, or did not when the epoch ended
	Lossy   bool   `json:"lossy,omitempty"` // an operator ended the epoch and accepted data loss
	Why     string `json:"why,omitempty"`   // why the epoch was ended
	Cause   Cause  `json:"cause,omitempty" level:"2"`
	// Target is the name of the switchover's target, if a switchover ended the epoch.
	Target string `json:"target,omitempty" level:"3"`
}

// Checkpoint is a set of transactions that a node is known to have held. It is used to detect that the node has
// lost data, and to estimate what a node that is down holds. A failover never uses it as a final position.
type Checkpoint struct {
	Node NodeID   `json:"node"`
	Set  gtid.Set `json:"set"`
}

// State is the replicated state of the cluster. Slices are sorted, so that equal states have identical
// encodings.
type State struct {
	Cluster string `json:"cluster"` // a random ID; empty before bootstrap
	// Level is the feature level that all agents support (level.go). Zero means 1.
	Level int `json:"level,omitempty" level:"2"`
	// Version counts changes to the members, the policy, the epoch and the rebuilds. A command carries the
	// version that it was decided on, and is dropped if the version has changed.
	Version uint64 `json:"version"`
	// AuthIndex is the Raft index of the last command that may lead to new orders. Every order carries it as
	// Token.Index.
	AuthIndex uint64 `json:"auth_index"`

	Members []Member `json:"members"` // sorted by ID
	Founder NodeID   `json:"founder"` // the first data member; only it can be the first primary
	Policy  Policy   `json:"policy"`
	// Flavor is the kind of server that the data members run. It is meaningful once Founder is set.
	Flavor Flavor `json:"flavor,omitzero" level:"3"`
	// AgentPassword is the password of the agents' own local MySQL account.
	AgentPassword string `json:"agent_password"`

	// The current epoch.
	Epoch       uint64   `json:"epoch"`
	Primary     NodeID   `json:"primary"`
	PrimaryUUID string   `json:"primary_uuid"`
	Ackers      []Acker  `json:"ackers"` // the ack set, sorted by node
	K           int      `json:"k"`      // acknowledgements that a commit waits for; only 0 means async
	Floor       gtid.Set `json:"floor"`  // the primary's gtid_executed when it was promoted; every later primary must contain it
	Phase       Phase    `json:"phase"`
	PhaseIndex  uint64   `json:"phase_index"` // Raft index of the command that opened the phase

	Why     string   `json:"why,omitempty"` // why the phase was opened
	Cause   Cause    `json:"cause,omitempty" level:"2"`
	Request *Request `json:"request,omitempty"`
	// Final is the primary's final position if it was stopped cleanly, and otherwise nil. It is set only in PhaseRevoke.
	Final *gtid.Set `json:"final,omitempty" level:"4"`
	// Unacked is true if the primary was found to have committed without acknowledgements. The next promotion clears it.
	Unacked bool `json:"unacked,omitempty" level:"5"`
	// Targets lists the members that ackers were ordered to replicate from in preparation for a switchover.
	// Some ackers may still be connected to them.
	Targets []NodeID `json:"targets,omitempty"` // sorted
	// Left lists the members that left the ack set in this epoch. They are tracked because a delayed order could
	// still make one of them acknowledge commits.
	Left   []Left  `json:"left,omitempty"` // sorted by node
	Intent *Intent `json:"intent,omitempty"`

	// External is the external source that the cluster replicates from. It is nil if the cluster has, or is
	// about to have, its own primary.
	External *ExternalSource `json:"outside,omitempty" level:"2"`
	// FormerExternal is the server outside the cluster that the cluster replicated from before the cutover.
	FormerExternal *ExternalSource `json:"former,omitempty" level:"2"`

	// Break is the last change to the primary's data that replicas could not receive, such as a GTID reset, or nil.
	Break *Break `json:"break,omitempty" level:"3"`
	// Gaps are the members whose data differ from the primary's although their GTIDs do not.
	Gaps []Gap `json:"gaps,omitempty" level:"3"`
	// UnloggedAt is when the last dump import, GTID reset or repair of a difference that may have begun on the primary
	// was recorded, in Unix milliseconds. Backups from before that time cannot be brought up to date from any archive.
	UnloggedAt int64 `json:"unlogged_at,omitempty" level:"3"`
	// UpgradedAt is when the cluster went from a lower level to level 5, in Unix milliseconds. The logs that were archived
	// until then have no record of the statements that a restore refuses.
	UpgradedAt int64 `json:"upgraded_at,omitempty" level:"5"`
	// LossAt is when the last failover that may have lost data chose its primary, in Unix milliseconds. An earlier
	// backup may have transactions that the cluster has abandoned.
	LossAt int64 `json:"loss_at,omitempty" level:"3"`
	// Histories is empty until the data are restored or their history forks. Use [State.Line].
	Histories history.Line `json:"histories,omitempty" level:"4"`
	// PromotedAt is when the epoch began, in Unix milliseconds. Unlike its number, it is not repeated after a rollback.
	PromotedAt int64 `json:"promoted_at,omitempty" level:"4"`
	// Repairs holds the last repair of each replica whose rows differed, oldest first.
	Repairs []Repair `json:"repairs,omitempty" level:"3"`

	Rebuilds        []Rebuild        `json:"rebuilds,omitempty"`    // rebuilds in progress, sorted by recipient
	RebuildRequests []RebuildRequest `json:"wishes,omitempty"`      // requested rebuilds, sorted by recipient
	RebuildResults  []RebuildResult  `json:"rebuilt,omitempty"`     // the latest results, sorted by recipient
	Checkpoints     []Checkpoint     `json:"checkpoints,omitempty"` // sorted by node
	History         []EpochRecord    `json:"history,omitempty"`     // oldest first, at most maxHistory
	// LossForgotten is true if an epoch that has been dropped from History was async or ended with data loss.
	LossForgotten bool `json:"loss_forgotten,omitempty"`

	Events []Event `json:"events,omitempty"` // oldest first, at most maxEvents

	SharedRecords []SharedRecord `json:"pages,omitempty" level:"2"` // sorted by key
}

// Member returns the member with the given ID.
func (s *State) Member(id NodeID) (Member, bool) {
	i, ok := s.memberIndex(id)
	if !ok {
		return Member{}, false
	}
	return s.Members[i], true
}

// memberIndex returns the position in Members at which a member is, or would be inserted.
func (s *State) memberIndex(id NodeID) (i int, found bool) {
	// Searching by index avoids copying the members.
	i = sort.Search(len(s.Members), func(i int) bool { return s.Members[i].ID >= id })
	return i, i < len(s.Members) && s.Members[i].ID == id
}

// MemberByName returns the member with the given name.
func (s *State) MemberByName(name string) (Member, bool) {
	return find(s.Members, func(m Member) bool { return m.Name == name })
}

// Name returns a member's name, or the ID itself if it is not a member.
func (s *State) Name(id NodeID) string {
	if m, ok := s.Member(id); ok {
		return m.Name
	}
	return string(id)
}

// Names returns the sorted names of members.
func (s *State) Names(ids []NodeID) []string {
	out := collect(ids, s.Name)
	slices.Sort(out)
	return out
}

// AckerIDs returns the members of the ack set.
func (s *State) AckerIDs() []NodeID { return collect(s.Ackers, func(a Acker) NodeID { return a.Node }) }

// DataMembers returns the members that have a mysqld.
func (s *State) DataMembers() []Member {
	out := make([]Member, 0, len(s.Members)) // preallocated: this is a hot path
	for _, m := range s.Members {
		if !m.Witness {
			out = append(out, m)
		}
	}
	return out
}

// KPolicy returns how many acknowledgements a commit should wait for: Policy.Acks, or by default half of the
// members that receive the binary log and are not leaving. Members that are down count too. The result is never
// more than the flavor can wait for.
func (s *State) KPolicy() int {
	n := 0
	for _, m := range s.Members {
		mayAcknowledge := !m.Follower && !m.Maintained()
		if m.HoldsLog() && !m.Leaving && (mayAcknowledge || m.ID == s.Primary) {
			n++
		}
	}
	k := n / 2
	if s.Policy.Acks >= 0 {
		k = min(s.Policy.Acks, max(n-1, 0))
	}
	if s.Flavor.OneAck {
		return min(k, 1)
	}
	return k
}

// Acker returns a node's entry in the ack set.
func (s *State) Acker(id NodeID) (Acker, bool) {
	return find(s.Ackers, func(a Acker) bool { return a.Node == id })
}

// IsAcker reports whether a node is in the ack set.
func (s *State) IsAcker(id NodeID) bool {
	_, ok := s.Acker(id)
	return ok
}

// Checkpoint returns the transactions that a node is known to have held.
func (s *State) Checkpoint(id NodeID) gtid.Set {
	c, _ := find(s.Checkpoints, func(c Checkpoint) bool { return c.Node == id })
	return c.Set
}

// Need returns how many ackers a failover must seal if each commit waits for k of them. Once that many are sealed,
// no further commit can be acknowledged, and every acknowledged transaction is on at least one sealed acker.
// If k is 0, the result exceeds the number of ackers.
func Need(ackers []Acker, k int) int { return len(ackers) - k + 1 }

// Clone copies the state deeply enough that applying commands to the copy does not affect the original.
func (s State) Clone() State {
	s.Members = slices.Clone(s.Members)
	s.Ackers = slices.Clone(s.Ackers)
	s.Rebuilds = slices.Clone(s.Rebuilds)
	s.RebuildRequests = slices.Clone(s.RebuildRequests)
	s.RebuildResults = slices.Clone(s.RebuildResults)
	s.Checkpoints = slices.Clone(s.Checkpoints)
	s.History = slices.Clone(s.History)
	s.Targets = slices.Clone(s.Targets)
	s.Left = slices.Clone(s.Left)
	s.Events = slices.Clip(s.Events) // existing events are never modified, so they need not be copied
	s.SharedRecords = slices.Clone(s.SharedRecords)
	s.Gaps = slices.Clone(s.Gaps)
	s.Repairs = slices.Clone(s.Repairs)
	s.Request = clonePointer(s.Request)
	s.Intent = clonePointer(s.Intent)
	s.External = clonePointer(s.External)
	s.FormerExternal = clonePointer(s.FormerExternal)
	s.Break = clonePointer(s.Break)
	if s.Break != nil {
		s.Break.Outdated = slices.Clone(s.Break.Outdated)
	}
	return s
}

func clonePointer[T any](p *T) *T {
	if p == nil {
		return nil
	}
	c := *p
	return &c
}

// wasSettled reports whether the primary of this epoch is known to have accepted writes.
func (s *State) wasSettled() bool {
	return slices.ContainsFunc(s.Events, func(e Event) bool { return e.Kind == CmdSettle && e.Epoch == s.Epoch })
}

func (s *State) updateMember(id NodeID, do func(m *Member)) {
	for i := range s.Members {
		if s.Members[i].ID == id {
			do(&s.Members[i])
		}
	}
}
