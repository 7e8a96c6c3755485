package raftfsm

import (
	"time"

	"ha/mysqlctl/gtid"
)

// MysqldState is the state of a mysqld as its agent sees it.
type MysqldState string

// The states of a mysqld.
const (
	MysqldNone     MysqldState = "none" // the node is a witness and has no mysqld
	MysqldDown     MysqldState = "down"
	MysqldStarting MysqldState = "starting"
	MysqldRunning  MysqldState = "running"
	MysqldHung     MysqldState = "hung" // mysqld runs but does not respond
)

// Report is what an agent sends to the coordinator, periodically and when something changes. It may be out of
// date, so a failover relies on the answers to its orders for the members' final positions.
type Report struct {
	Node  NodeID `json:"node"`
	Run   string `json:"run"`   // random ID of the agent's process
	Seq   uint64 `json:"seq"`   // the report's sequence number within one Run
	Token Token  `json:"token"` // the token of the last order that the agent accepted
	// LastIndex is the node's own last Raft log index.
	LastIndex    uint64      `json:"last_index"`
	AgentVersion string      `json:"agent_version"`
	Level        int         `json:"level,omitempty"` // the highest level that the agent supports (level.go); 0 means 1
	Mysqld       MysqldState `json:"mysqld"`
	MysqldErr    string      `json:"mysqld_err,omitempty"` // why mysqld is down or hung
	// StartError is set while mysqld is down or starting after a failed start. Read it with
	// [Report.DecodedStartError].
	StartError *StartError `json:"start_error,omitempty"`
	// HungFor is how long mysqld has been unresponsive or starting.
	HungFor time.Duration `json:"hung_for,omitempty"`
	// Slowdown is how many times longer than usual the host has recently needed for simple work, or 0 if it is not slow.
	Slowdown int `json:"slowdown,omitempty"`
	// PollingFor is how long a slow mysqld, which does not count as hung yet, has left a poll unanswered.
	PollingFor time.Duration `json:"polling_for,omitempty"`
	// Stale is true if mysqld has answered no poll that began after the agent's last order ended.
	Stale bool `json:"stale,omitempty"`
	// UnwritableFor is how long a server that accepted writes has been unable to commit them. It is 0 on a replica,
	// and if the agent has never seen the server writable. Only the measurement of outages uses it.
	UnwritableFor time.Duration `json:"unwritable_for,omitempty"`
	// DiskProbeAge is how long ago the last finished probe of mysqld's disk began. It is 0 if there has been none, and
	// before release 0.5.0. On a witness, it is how long the current write to its log has lasted.
	DiskProbeAge time.Duration `json:"disk_probe_age,omitempty"`
	// DiskSync is how long a sync of mysqld's disk has taken in the last seconds. It is 0 if that is not known yet, and
	// before release 0.5.0.
	DiskSync time.Duration `json:"disk_sync,omitempty"`
	// DiskSlowFor is how long DiskSync has been at least SlowSync.
	DiskSlowFor time.Duration `json:"disk_slow_for,omitempty"`
	// ClusterOnDisk is the ID of the cluster that the server's data belong to, or "" if they belong to none.
	ClusterOnDisk string `json:"cluster_on_disk,omitempty"`

	// The remaining fields are from the last successful poll of mysqld.
	Version       string   `json:"version,omitempty"`
	Flavor        Flavor   `json:"flavor,omitzero"`
	ServerUUID    string   `json:"server_uuid,omitempty"`
	ReadOnly      bool     `json:"read_only"`
	SuperReadOnly bool     `json:"super_read_only"`
	Executed      gtid.Set `json:"executed"`
	Received      gtid.Set `json:"received"`
	// Purged is gtid_purged. A replica that lacks any of it cannot replicate from this server.
	Purged gtid.Set `json:"purged,omitzero"`
	// Examined holds this server's own transactions that the agent has checked for row changes, and is nil if the
	// agent cannot check them. NoOps holds the checked transactions that change no row.
	Examined *gtid.Set `json:"examined,omitempty"`
	NoOps    gtid.Set  `json:"void,omitzero"`
	// Replica is the state of the server's replication channel, or nil if it has none.
	Replica *ReplicaReport `json:"replica,omitempty"`
	// SourceOn, WaitFor and NoTx describe the semi-sync source: whether it is enabled, how many
	// acknowledgements it waits for, and how many commits were not acknowledged.
	SourceOn bool   `json:"source_on"`
	WaitFor  int    `json:"wait_for"`
	NoTx     uint64 `json:"no_tx"`
	// Unacked counts the commits that MySQL has completed without acknowledgement since the agent last enabled
	// semi-sync on this server.
	Unacked uint64 `json:"unacked,omitempty"`
	// FoundAsync is true if the agent has seen the server accept writes without semi-sync since it last configured that.
	// It stays true when the server is fenced or crashes, or the agent restarts.
	FoundAsync bool `json:"found_async,omitempty"`
	// Attached lists the server_uuids of the semi-sync replicas that are connected to this server.
	Attached []string `json:"attached,omitempty"`
	// Dumps lists the server_uuids of all replicas that are connected to this server (Binlog Dump threads).
	Dumps []string `json:"dumps,omitempty"`
	// Waiting is the number of commits that wait for acknowledgements. WaitingFor is how long commits have
	// waited without any being acknowledged.
	Waiting    int           `json:"waiting,omitempty"`
	WaitingFor time.Duration `json:"waiting_for,omitempty"`
	// AckWaits is set while this server's commits spend much of the time waiting for acknowledgements. It is not
	// among the Problems, which older coordinators would show as warnings.
	AckWaits AckWaits `json:"ack_waits,omitzero"`
	// AgentAcks is true if the agent acknowledges commits, and mysqld does not.
	AgentAcks bool `json:"agent_acks,omitempty"`
	// EncryptsLogs is true if the server encrypts its binary log.
	EncryptsLogs bool `json:"encrypts_logs,omitempty"`
	// Accounts are the replication accounts that exist on this server and are unlocked, or nil if they were
	// not checked.
	Accounts []string `json:"accounts"` // an empty list means no accounts, and nil means not checked
	// Locked are the replication accounts that are locked on this server, whatever its role, or nil if they
	// were not checked.
	Locked []string `json:"locked"`
	// DisabledEvents is the number of scheduled events that are disabled because this server was a replica.
	// It is checked only on a writable server.
	DisabledEvents int       `json:"sleeping_events,omitempty"`
	Problems       []Problem `json:"problems,omitempty"`
	// TableOptions is true if an option is configured that may not have applied to older binary logs, and with which a
	// replay of those would fail or create other tables.
	TableOptions bool `json:"table_options,omitempty"`
	// Blank is true if the server had no user schemas when the agent started or adopted mysqld.
	Blank bool `json:"blank,omitempty"`
	// HasTables is true if the server has had a table of a user. It is false before release 0.5.0.
	HasTables bool `json:"has_tables,omitempty"`
	// DiskReserve is how many bytes of DiskFree a rebuild must leave unused.
	DiskReserve int64 `json:"disk_reserve,omitempty"`
	// DataSize is the size of the MySQL data, and DiskFree the free space on their file system, in bytes. Since 0
	// means unknown, zero bytes are reported as 1. OldData is the size of the old data that earlier rebuilds kept.
	// OldWhy says why the last rebuild kept them; it is empty if the reason is rebuild_keep_old.
	DataSize int64  `json:"data_size,omitempty"`
	DiskFree int64  `json:"disk_free,omitempty"`
	OldData  int64  `json:"old_data,omitempty"`
	OldWhy   string `json:"old_why,omitempty"`
	// NoCopy says why this node's data directory cannot be replaced in a rebuild.
	NoCopy string `json:"no_copy,omitempty"`
	// Stopping is true from shortly before the agent shuts mysqld down on request until mysqld has exited.
	Stopping bool `json:"stopping,omitempty"`
	// Restart is set during and shortly after a requested restart of mysqld. Only the status uses it.
	Restart RestartStage `json:"restart,omitempty"`
	// Container is true if the agent is the main process of a container. Only the status uses it.
	Container bool `json:"container,omitempty"`
	// Overrides are the keys of the cluster-wide settings for which the host has its own value. Only the status uses them.
	Overrides []string `json:"overrides,omitempty"`
	// Pod is true if that container runs in Kubernetes.
	Pod bool `json:"pod,omitempty"`
	// BackupRunning is true while mysqld is being copied for a backup, and so cannot be a donor.
	BackupRunning bool `json:"giving,omitempty"`
	// Engines lists the copy tools that the agent knows, and why any of them cannot be used on this host.
	// CLONE is listed only if it cannot be used.
	Engines []EngineReport `json:"engines,omitempty"`

	// Integrity reports changes that bypassed the binary log. It is nil if the agent does not watch for them.
	Integrity *Integrity `json:"integrity,omitempty"`
	// Suspicion says why the data may differ from the primary's, until a comparison finds them equal.
	Suspicion string `json:"suspicion,omitempty"`

	// UnreachableLogs says, for each witness whose log this host keeps failing to connect to, what the error is.
	UnreachableLogs map[NodeID]string `json:"unreachable_logs,omitempty"`

	// VIPs are the virtual IPs that the node is configured with.
	VIPs []VIPReport `json:"vips,omitempty"`

	// Archived is the commit time of the last transaction in the node's binary log archive. It is zero if
	// there is no archive, or the archive is empty.
	Archived time.Time `json:"archived,omitzero"`
	// RecoveryPoint is nil unless the node has an archive and a place for backups.
	RecoveryPoint *RecoveryPoint `json:"recovery_point,omitempty"`
	// Backups is nil if neither the node nor the cluster has backup settings, and before release 0.4.0.
	Backups *BackupReport `json:"backups,omitempty"`

	// LeaseEpoch is the epoch of the lease that the node holds, or 0.
	LeaseEpoch uint64 `json:"lease_epoch,omitempty"`
	// Final is set once a primary has stopped writing for good, because its agent is about to exit.
	Final *FinalPosition `json:"final,omitempty"`
	// GrantOnly marks a report that only requests a lease. Its information about mysqld may be stale.
	GrantOnly bool `json:"grant_only,omitempty"`
	// Rebuild is the progress of the node's rebuild.
	Rebuild *RebuildReport `json:"rebuild,omitempty"`
}

// Position returns the transactions that the node holds according to the report.
func (r *Report) Position() gtid.Set { return r.Executed.Union(r.Received) }

// Backlog counts the transactions that the node has received and not yet executed.
func (r *Report) Backlog() uint64 { return r.Position().Beyond(r.Executed).Count() }

// Problem is a server setting or condition that endangers the cluster's guarantees, as an agent reports it.
type Problem struct {
	Code string `json:"code"`
	Text string `json:"text"`
	// Next, if set, replaces the usual advice for the code.
	Next string `json:"next,omitempty"`
	// For is how long the problem has lasted. It is set only for problems whose duration matters.
	For time.Duration `json:"for,omitempty"`
}

// AckWaits measures how a primary's commits have recently waited for acknowledgements.
type AckWaits struct {
	Percent int           `json:"percent"` // the share of the time during which commits waited
	Rate    float64       `json:"rate"`    // commits per second
	Mean    time.Duration `json:"mean"`    // the length of one wait
}

// VIPReport describes a virtual IP that a node is configured with, and whether the node holds it.
type VIPReport struct {
	Addr      string `json:"addr"`
	Reader    bool   `json:"reader,omitempty"` // for readers, on a replica
	Interface string `json:"interface"`
	Held      bool   `json:"held,omitempty"`
}

// ReplicaReport is the state of the replication channel.
type ReplicaReport struct {
	SourceHost string `json:"source_host"`
	SourcePort int    `json:"source_port"`
	SourceUUID string `json:"source_uuid"`
	User       string `json:"user,omitempty"` // the account that the replica logs in with; empty if unknown
	IORunning  bool   `json:"io_running"`     // connected and receiving ("Yes", not "Connecting")
	IOWanted   bool   `json:"io_wanted"`      // the IO thread is started, whether or not it is connected
	SQLRunning bool   `json:"sql_running"`
	IOError    string `json:"io_error,omitempty"`
	// IOErrno is the MySQL error number of IOError. Coordinators of older releases use it instead of IOClass.
	IOErrno int `json:"io_errno,omitempty"`
	// IOClass is ClassRefused, ClassLoginDenied or ClassOther. Decisions depend on it, so it is derived only
	// from the error number: the text may be in any language.
	IOClass ErrorClass `json:"io_class,omitempty"`
	// IODetail classifies IOError more finely, using its text too. It is used only to choose advice for the operator.
	IODetail ErrorClass `json:"io_detail,omitempty"`
	// SQLError is the error that has stopped the applier. It stays set briefly after the applier is restarted.
	SQLError string `json:"sql_error,omitempty"`
	// SQLClass is the class of SQLError. Older agents send no classes: see [ReplicaReport.Decoded].
	SQLClass ErrorClass `json:"sql_class,omitempty"`
	// Damaged is true if the applier has stopped because the relay log cannot be read.
	Damaged bool `json:"damaged,omitempty"`
	// Silence is how long the source has sent nothing, not even a heartbeat.
	Silence time.Duration `json:"silence"`
	// Progress is the time since the replica last received part of a long transaction, or 0 if there was
	// none.
	Progress time.Duration `json:"progress,omitempty"`
	Lag      time.Duration `json:"lag"`
	// Ack is true if the replica's current connection is semi-synchronous (Rpl_semi_sync_replica_status).
	Ack bool `json:"ack"`
	// AckWanted is true if semi-sync is enabled (rpl_semi_sync_replica_enabled).
	AckWanted bool `json:"ack_wanted"`
}

// RebuildReport is the progress of a node's rebuild.
type RebuildReport struct {
	Index uint64 `json:"index"` // the Rebuild.Index of this rebuild
	Phase string `json:"phase"` // prepare, copy, verify, ready, swap, start
	Done  bool   `json:"done"`
	Err   string `json:"err,omitempty"`
	Code  string `json:"code,omitempty"` // the code of Err, if its cause is transient (rebuild_backoff.go)
	Bytes int64  `json:"bytes,omitempty"`
	Total int64  `json:"total,omitempty"` // the estimated total number of bytes
	Rate  int64  `json:"rate,omitempty"`  // bytes per second now
}

// inProgress reports whether the rebuild has neither finished nor failed.
func (r *RebuildReport) inProgress() bool { return r != nil && !r.Done && r.Err == "" }

// Grant is the coordinator's response to a report, and renews the primary's lease. The coordinator verifies its
// leadership after the report arrives. The lease is counted from the moment at which the report was sent.
type Grant struct {
	Epoch   uint64        `json:"epoch"`
	Primary NodeID        `json:"primary"`
	Lease   time.Duration `json:"lease"` // how long the node may accept writes; 0 if it may not
	// Reader is how long the node may hold the virtual IP for readers, or 0 if it may not.
	Reader time.Duration `json:"reader,omitempty"`
	// IdleInterval is the interval until the next report if nothing changes, or 0 for the usual interval.
	IdleInterval time.Duration `json:"rest,omitempty"`
	// Slowdown is the factor by which the node should extend its timeouts at least. It does not apply to the leases.
	Slowdown int `json:"slowdown,omitempty"`
	// AllOverloaded says that the primary's host and those of all possible successors are overloaded.
	AllOverloaded bool `json:"all_overloaded,omitempty"`
	// CompareDisks asks the node to skip no probe of its disk, because the primary's is slow and will be compared with it.
	CompareDisks bool `json:"compare_disks,omitempty"`
}

// Informed is false until a starting agent has polled its running mysqld. Such a report would wrongly show the server as
// writable and without semi-sync, so it must not be passed on.
func (r *Report) Informed() bool {
	return r.Mysqld != "" && (r.Mysqld != MysqldRunning || r.ServerUUID != "")
}

// RestartStage is how far a requested restart of mysqld is.
type RestartStage string

// The stages of a restart.
const (
	Restarting RestartStage = "restarting" // mysqld is stopping or starting
	Restarted  RestartStage = "restarted"  // mysqld runs again, and may still be catching up
)

// ProgressLimit is how long a server may take to stop, to start or to catch up before that counts as a stall.
const ProgressLimit = 10 * time.Minute
