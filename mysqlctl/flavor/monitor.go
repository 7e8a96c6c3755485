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

// Status is a server's state at one moment. mysqlctl.Status documents the fields that it shares.
type Status struct {
	ReadOnly, SuperReadOnly      bool
	Executed, Received, Purged   gtid.Set
	ReplicaAck, ReplicaAckWanted bool
	Source                       SourceStatus
	Waiting                      int
	WaitingFor                   time.Duration
	DumpThreads                  []DumpThread
	Uptime                       time.Duration

	// Replica is nil without a channel. Its HeartbeatAge is left for the caller to derive from Progress.
	Replica  *ReplicaStatus
	Progress Progress
	// IgnoresTables reports a filter of the kind that [Applier.IgnoreTables] sets. Replica.Filtered
	// does not include it.
	IgnoresTables bool
	// Variables has the values of the watched variables: see [Inspect].
	Variables map[string]string
	// PluginsChanged means that the result of Inspect is out of date. It may come with an error.
	PluginsChanged bool
}

// ReplicaStatus is the state of a replication channel. With several channels it is that of the first.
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
	// HeartbeatAge is the time since anything came from the source: a transaction, a part of one, or a
	// heartbeat. It is negative if nothing ever did.
	HeartbeatAge time.Duration `json:"heartbeat_age"`
	// Lag is how far the applier is behind the source's clock, in whole seconds. It is negative if the
	// applier, or the receiver of an idle applier, is stopped.
	Lag      time.Duration `json:"lag"`
	Delay    time.Duration `json:"delay"`    // SOURCE_DELAY
	Channels int           `json:"channels"` // should be 1
	AutoPos  bool          `json:"auto_position"`
	Filtered bool          `json:"filtered"` // by replicate-do-db and the like
}

// Progress is how far the receiver has read.
type Progress struct {
	Arrival
	Position string // changes whenever the receiver advances
	Writing  bool   // the receiver has a whole event and is writing it to the relay log
}

// Arrival is what the server knows about the last thing that came from its source.
type Arrival struct {
	Heartbeats string        // changes with each heartbeat
	Age        time.Duration // negative if unknown
	Complete   bool          // no transaction is partly received, so Age covers the end of the last one
}

// DumpThread is an attached replica. One that has reconnected is listed twice until the source
// notices, which takes up to a second.
type DumpThread struct {
	ReplicaUUID string `json:"replica_uuid"` // of the server that it acknowledges for: see AcksFor
	User        string `json:"user"`
	Host        string `json:"host"`
	SemiSync    bool   `json:"semi_sync"` // it acknowledges
}

// Stalls counts what makes no progress in a server.
type Stalls struct {
	Commits         int           // in the binary log, but not finished
	AwaitingAck     int           // of those, the ones that wait for an acknowledgement
	Longest         time.Duration // of those commits
	SilentReceivers int           // connected, but nothing has arrived for two seconds
}
