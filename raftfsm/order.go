package raftfsm

import (
	"cmp"
	"fmt"
	"time"

	"ha/mysqlctl/gtid"
)

// Token puts orders in sequence. An agent stores the token durably before it acts, and rejects orders whose
// token is not greater than the stored one (R7).
type Token struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"` // Raft index of the command that authorized the order
	Step  uint64 `json:"step"`  // counts the orders to one agent under one command
}

// Compare returns -1, 0 or 1, comparing by epoch, then index, then step.
func (t Token) Compare(u Token) int {
	return cmp.Or(cmp.Compare(t.Epoch, u.Epoch), cmp.Compare(t.Index, u.Index), cmp.Compare(t.Step, u.Step))
}

func (t Token) String() string { return fmt.Sprintf("%d.%d.%d", t.Epoch, t.Index, t.Step) }

// Op is the operation that an order requests from an agent. Every operation is idempotent.
type Op string

// The operations.
const (
	// OpSeal stops all acknowledgements by a node and returns its final position (R3). A replica stops its IO
	// thread and then reads received ∪ executed. On a primary, SET super_read_only must return with no commit
	// waiting; otherwise mysqld gets SIGKILL and its binary log is read offline. A replica whose mysqld is
	// down is first started without replication. A former primary that is down is not started.
	//
	// Gentle is set for the primary in a switchover: if SET super_read_only does not return quickly, the server
	// stays writable and the answer is coded.CodeBlocked. With EndBlockers, the agent first kills the sessions that
	// block the statement. With Await, a replica waits up to one second to execute that set. The answer lists the
	// node's own no-op transactions, ignoring those in Keep and those of the primary, whose server_uuid is UUID.
	// Discard means the same as for OpExamine.
	OpSeal Op = "seal"
	// OpReady prepares the target of a switchover: it waits until Await is executed, rotates its binary log,
	// and catches up with the primary.
	OpReady Op = "ready"
	// OpPrepare prepares a candidate: it starts mysqld if necessary (super_read_only, without replication),
	// applies everything received, and returns the executed set. If Source is set, the candidate first fetches
	// the transactions in Await from that witness or replica. Discard lets it remove its own no-ops that are not in Keep.
	// Transactions in Skip that only the agent's log has are not applied, but moved out of that log.
	OpPrepare Op = "prepare"
	// OpPromote opens the primary for writes. It enables and verifies the semi-sync source with K
	// acknowledgements, obtains a lease for this epoch from the coordinator (R8), turns read-only off and takes
	// the VIP. It then resets the old replication channel.
	OpPromote Op = "promote"
	// OpBarrier makes the primary commit one row to ha.barrier. The primary first checks that all of its semi-sync
	// replicas are listed in Allowed (R6).
	OpBarrier Op = "barrier"
	// OpFollow makes the node replicate from Source, and acknowledge if and only if Ack is set. It starts
	// mysqld if it is down. Discard drops received, unapplied transactions that are proven to be
	// unacknowledged. A server whose server_uuid differs from UUID refuses the order. A server whose source
	// changes may discard unapplied transactions that are in Keep, because Source sends them again.
	OpFollow Op = "follow"
	// OpSetAcks makes the primary wait for K acknowledgements per commit. If K is 0, it turns semi-sync off.
	OpSetAcks Op = "set_acks"
	// OpExclude makes a replica stop acknowledging: it clears the semi-sync flag, restarts the IO thread and
	// checks that the status is off.
	OpExclude Op = "exclude"
	// OpLockOut makes the primary lock Account, and kill the Binlog Dump thread of the replica whose server_uuid
	// is UUID. It succeeds once that thread is gone.
	OpLockOut Op = "lock_out"
	// OpAccounts makes the primary create and unlock the replication accounts in Accounts, which undoes
	// OpLockOut. With Everywhere the replicas unlock them too, and the answer has the GTID set that includes
	// the change.
	OpAccounts Op = "accounts"
	// OpExamine makes a node read its binary log to find out which transactions of Await are no-ops. Its
	// reports include the result from then on. With Discard, it removes them from the log if all are no-ops.
	OpExamine Op = "examine"
	// OpInjectEmpty makes the primary commit an empty transaction for each GTID of Await that it lacks.
	OpInjectEmpty Op = "fill_gaps"
	// OpEvents makes the primary enable the scheduled events that were disabled because it was a replica.
	OpEvents Op = "events"
	// OpStart starts the mysqld of a former primary, with super_read_only and without replication, so that
	// its executed set can be compared. With Truncate, transactions that are not in Keep are first removed
	// from its binary log if possible (R9).
	OpStart Op = "start"
	// OpRebuild copies the data of Source to a directory next to the node's own data. It is answered once the copy
	// has started; reports show the progress. A copy that lacks any transaction in Keep is discarded.
	OpRebuild Op = "rebuild"
	// OpSwap replaces the node's data with the finished copy of the rebuild that Lease names, and starts mysqld. It is
	// answered once the directories are swapped. The old data are removed when the new data contain all of
	// them or, with KeepOld, at the next rebuild. Data that no other node has are kept permanently.
	OpSwap Op = "swap"
	// OpEndRebuild stops the copy of a rebuild that has ended, which Lease names, and removes the copied files.
	OpEndRebuild Op = "end_rebuild"
)

// Source holds the settings with which a replica connects to its source, or a recipient to its donor.
type Source struct {
	Node     NodeID `json:"node"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	UUID     string `json:"uuid"`
	User     string `json:"user"`
	Password string `json:"password"`
}

// Account is a replication account.
type Account struct {
	User     string `json:"user"`
	Password string `json:"password"`
}

// Order is one action that a coordinator requests from one agent.
type Order struct {
	Token Token  `json:"token"`
	To    NodeID `json:"to"`
	Op    Op     `json:"op"`

	K        int       `json:"k,omitempty"`
	Source   *Source   `json:"source,omitempty"`
	Ack      bool      `json:"ack,omitempty"`
	Discard  bool      `json:"discard,omitempty"`
	Allowed  []string  `json:"allowed,omitempty"`
	Accounts []Account `json:"accounts,omitempty"`
	// Everywhere makes OpAccounts unlock the accounts on the replicas too. It is set only for agents that are new
	// enough to fill in Report.Locked.
	Everywhere bool `json:"everywhere,omitempty"`
	// Again makes OpAccounts write the accounts to the binary log even if they are already correct on this server.
	Again bool `json:"again,omitempty"`
	// Here makes OpAccounts create the accounts only on this server, which is a replica.
	Here    bool   `json:"here,omitempty"`
	Account string `json:"account,omitempty"`
	UUID    string `json:"uuid,omitempty"`
	// Former means that the node is not an acker of the epoch being closed (it may be a former primary), so
	// its mysqld is not started for the seal.
	Former      bool `json:"former,omitempty"`
	Gentle      bool `json:"gentle,omitempty"`
	EndBlockers bool `json:"end_blockers,omitempty"`
	// Damaged makes OpSeal answer although the agent's log is damaged. The answer is then Incomplete.
	Damaged  bool     `json:"damaged,omitempty"`
	Await    gtid.Set `json:"await"`
	Truncate bool     `json:"cut,omitempty"`
	Keep     gtid.Set `json:"keep"`
	Skip     gtid.Set `json:"skip,omitzero"`
	// Within limits how long OpReady spends catching up. If it is zero, the agent chooses the limit.
	Within time.Duration `json:"within,omitempty"`
	// Lease identifies the rebuild that OpRebuild, OpSwap or OpEndRebuild belongs to, by its Raft index.
	Lease uint64 `json:"lease,omitempty"`
	Copying
	KeepOld bool `json:"keep_old,omitempty"`
	// Unlogged tells OpRebuild that the node's old data may hold tables that exist on no other node, although the
	// GTID sets are equal. It tells OpFollow that the node is empty, and that the binary logs may lack rows.
	Unlogged bool `json:"unlogged,omitempty"`
}

// Answer is an agent's response to an order.
type Answer struct {
	Token Token `json:"token"`
	Op    Op    `json:"op"`
	OK    bool  `json:"ok"`
	// Code is a stable error code (HA-STALE-TOKEN, HA-NO-GRANT, ...), and Err is the message for operators.
	Code string `json:"code,omitempty"`
	Err  string `json:"err,omitempty"`

	// Executed and Received are the node's GTID sets after OpSeal. OpPrepare and OpPromote set only Executed.
	Executed gtid.Set `json:"executed"`
	Received gtid.Set `json:"received"`
	// OnceReceived is what the node has received in this epoch. It is set only if mysqld has discarded some of that.
	OnceReceived gtid.Set `json:"once_received,omitzero"`
	// Incomplete means that mysqld may have discarded acknowledged transactions that OnceReceived does not list.
	Incomplete bool `json:"incomplete,omitempty"`
	// Source is the state of the primary that OpSeal has named as Source, or nil if that did not answer.
	Source *SourceState `json:"source,omitempty"`
	// NoOps holds the transactions that originated on this node and changed no row.
	NoOps gtid.Set `json:"void,omitzero"`
	// ServerUUID is the server_uuid of the mysqld that Executed and Received were read from.
	ServerUUID string `json:"server_uuid,omitempty"`
	// Running is true if mysqld runs, so that the node could be prepared immediately. It is false for a
	// position that was read offline.
	Running bool `json:"running"`
	// Provisional marks a failed OpSeal that has sealed the server, but could not remove its no-ops yet. The position is
	// final except for those, and the order must be repeated before this server can be promoted.
	Provisional bool `json:"provisional,omitempty"`
	// ApplierError is set if the applier has stopped with an error.
	ApplierError string `json:"applier_error,omitempty"`
}

// Position returns all transactions that the node holds: received ∪ executed.
func (a *Answer) Position() gtid.Set { return a.Executed.Union(a.Received) }
