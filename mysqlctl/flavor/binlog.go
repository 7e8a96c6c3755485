package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// Binlog reads the settings of the binary log. A parameter user is the agent's account.
type Binlog interface {
	// PreviousGTIDs returns what was logged before a file. found is false if the file has no Previous_gtids event.
	PreviousGTIDs(ctx context.Context, q Querier, file string) (set gtid.Set, found bool, err error)
	// Retention returns when the server would purge binary logs by itself.
	Retention(ctx context.Context, q Querier, user string) (Retention, error)
	// Compression returns the compression setting. It needs BinlogCompression.
	Compression(ctx context.Context, q Querier, user string) (Compression, error)
	// Filters returns what the server leaves out. It may block behind waiting commits or on a full disk,
	// where KILL does not end it, so it fails if an earlier call is still in the server.
	Filters(ctx context.Context, q Querier, user string) (Filters, error)
}

// Retention is when a server purges its binary logs by itself.
type Retention struct {
	After      time.Duration // 0 means never
	Switchable bool          // the server has the variable BinlogAutoPurge
	AutoPurge  bool          // its value
	// Stuck is an earlier statement of the agent that reads or purges binary logs and has not finished.
	Stuck string
}

// Compression is whether the binary log is compressed.
type Compression struct {
	On        bool
	UserSet   bool  // by an option file or by an account other than the agent's
	MaxPacket int64 // the largest event that this server could receive as a replica
}

// Filters are the startup options with which a server leaves out changes.
type Filters struct {
	BinlogDoDB, BinlogIgnoreDB string   // lists of schemas, separated by commas
	Applier                    []string // as option=rule
}
