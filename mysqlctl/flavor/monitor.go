package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// Monitor reads a server's state. Its methods must not block behind commits that wait for an
// acknowledgement.
type Monitor interface {
	// Status reads the whole state in one round trip.
	Status(ctx context.Context, q Querier) (Status, error)
	// Stalls counts the commits and receivers that make no progress.
	Stalls(ctx context.Context, q Querier) (Stalls, error)
	// DiskWasFull reports whether the server has logged a full disk within the given time.
	DiskWasFull(ctx context.Context, q Querier, within time.Duration) (bool, error)
}

// Status is a server's state at one moment. Most fields are documented in mysqlctl.Status, which has them too.
type Status struct {
	ReadOnly, SuperReadOnly      bool
	Executed, Received, Purged   gtid.Set
	Partial                      bool // see Position.Partial
	ReplicaAck, ReplicaAckWanted bool
	Source                       SourceStatus
	Waiting                      int
	WaitingFor                   time.Duration
	DumpThreads                  []DumpThread
	Uptime                       time.Duration

	// Replica is nil if the server has no replication channel. The caller must compute Replica.HeartbeatAge from Progress.
	Replica  *ReplicaStatus
	Progress Progress
	// IgnoresTables is true if a replicate-ignore-table filter is set, for example by [Applier.IgnoreTables].
	// That filter does not make Replica.Filtered true.
	IgnoresTables bool
	// Skips is true if the applier runs with sql_slave_skip_counter above 0. MySQL refuses that with GTIDs.
	Skips bool
	// Variables holds the values of the global variables whose names were passed to [InspectMySQL].
	Variables map[string]string
	// PluginsChanged means that semi-sync plugins were loaded or unloaded since [InspectMySQL] ran. It may be set even
	// if reading the status failed.
	PluginsChanged bool
}

// ReplicaStatus is the state of a replication channel. If a server has several, it describes the first channel.
type ReplicaStatus struct {
	SourceHost string `json:"source_host"`
	SourcePort int    `json:"source_port"`
	SourceUUID string `json:"source_uuid"`
	User       string `json:"user"`
	IOState    string `json:"io_state"`  // Yes, No or Connecting
	SQLState   string `json:"sql_state"` // Yes or No

	IOError  ReplicaError `json:"io_error"`
	SQLError ReplicaError `json:"sql_error"`

	QueueingGTID string `json:"queueing_gtid,omitempty"` // the transaction that is partly received
	ReadTo       string `json:"-"`                       // the receiver's position in the source's binary log
	// HeartbeatAge is the time since the replica last received any event or heartbeat from its source. It is
	// negative if nothing has been received yet.
	HeartbeatAge time.Duration `json:"heartbeat_age"`
	// Lag is how far the applier is behind the source's clock, in whole seconds. It is negative (unknown) if
	// the applier is stopped, or if the applier is idle and the receiver is stopped.
	Lag      time.Duration `json:"lag"`
	Delay    time.Duration `json:"delay"`    // SOURCE_DELAY
	Channels int           `json:"channels"` // the number of replication channels, which should be 1
	AutoPos  bool          `json:"auto_position"`
	Filtered bool          `json:"filtered"` // a replication filter such as replicate-do-db is set
	// ReordersDomains means that the applier is set to apply GTID domains independently of each other.
	ReordersDomains bool `json:"-"`
}

// Progress describes how far the receiver thread has read the source's binary log.
type Progress struct {
	Arrival
	Position string // changes whenever the receiver advances
	Event    string // identifies an event that may be partly received; empty if none is
	Writing  bool   // the receiver has a whole event and is writing it to the relay log
}

// Arrival describes the last event or heartbeat that a replica received from its source.
type Arrival struct {
	Heartbeats string        // changes with each heartbeat
	Age        time.Duration // the time since the last event or heartbeat arrived; negative if unknown
	Complete   bool          // no transaction is partly received, so Age counts from the end of the last transaction or a later heartbeat
}

// DumpThread describes a thread that sends the binary log to a replica. A replica that has reconnected is
// listed twice until the source notices the dead connection, which takes up to a second.
type DumpThread struct {
	ReplicaUUID string `json:"replica_uuid"` // the UUID of the replica, or of the server that an agent acknowledges for: see AcksFor
	User        string `json:"user"`
	Host        string `json:"host"`
	SemiSync    bool   `json:"semi_sync"` // the replica sends semi-sync acknowledgements
}

// Stalls counts the commits and receiver threads of a server that are not making progress.
type Stalls struct {
	Commits         int           // commits that are in the binary log but have not finished
	AwaitingAck     int           // unfinished commits that are waiting for an acknowledgement
	Longest         time.Duration // how long the oldest unfinished commit has been running
	SilentReceivers int           // receiver threads that are connected but have received nothing for two seconds
}
