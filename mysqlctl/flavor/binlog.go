package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// Binlog reads the settings of the binary log. In its methods, user is the name of the agent's account.
type Binlog interface {
	// PreviousGTIDs returns the GTID set in a binary log file's Previous_gtids event. found is false if there is none.
	PreviousGTIDs(ctx context.Context, q Querier, file string) (set gtid.Set, found bool, err error)
	// Retention returns the server's settings for purging binary logs automatically.
	Retention(ctx context.Context, q Querier, user string) (Retention, error)
	// ConfiguredRetention returns the retention that a list of mysqld options sets, and an option that overwrites it to stop
	// automatic purging. It returns 0 if there is nothing to overwrite, as on a flavor with the variable BinlogAutoPurge.
	ConfiguredRetention(options []string) (after time.Duration, overwrite string)
	// Compression returns whether binary log compression is on. It requires the feature BinlogCompression.
	Compression(ctx context.Context, q Querier, user string) (Compression, error)
	// Filters returns the server's binary log and replication filters. The query can hang behind waiting
	// commits or on a full disk, and KILL does not end it. So Filters fails while an earlier query still runs.
	Filters(ctx context.Context, q Querier, user string) (Filters, error)
}

// Retention describes when a server purges its binary logs automatically.
type Retention struct {
	After      time.Duration // the age at which binary logs are purged; 0 means never
	Switchable bool          // the server has the variable BinlogAutoPurge
	AutoPurge  bool          // the value of binlog_expire_logs_auto_purge
	// Overwrite is set for a flavor that has no BinlogAutoPurge. It is a statement that stops automatic purging by
	// overwriting After, which the caller must remember. Overwritten is true if After is that value.
	Overwrite   string
	Overwritten bool
	// Stuck is the text of the agent's SHOW BINLOG EVENTS or PURGE BINARY LOGS, if such a statement is still running.
	Stuck string
}

// Compression describes a server's setting for binary log compression.
type Compression struct {
	On        bool
	UserSet   bool  // the setting comes from an option file, or from an account other than the agent's
	MaxPacket int64 // the largest event that this server could receive as a replica
}

// Filters are the startup options that exclude changes from a server's binary log or from replication.
type Filters struct {
	BinlogDoDB, BinlogIgnoreDB string   // lists of schemas, separated by commas
	Applier                    []string // the replication filters, each in the form option=rule
}
