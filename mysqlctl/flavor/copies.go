package flavor

import (
	"context"

	"ha/mysqlctl/gtid"
)

// Copies names the tool that takes a physical copy, and supplies the GTIDs of such a copy, which has no binary log.
// A server with the feature GTIDsInData needs only CopyTool.
type Copies interface {
	// CopyTool returns the name of the external tool that copies the server's data.
	CopyTool() string
	// RecoverGTIDs returns the statements of an init file that give a server without a binary log the GTIDs that its
	// data record. They change nothing on any other server.
	RecoverGTIDs() []string
	// InitialGTIDs returns the statements of an init file that make set the executed set. They change nothing on
	// a server that already has GTIDs, and may be repeated after a crash.
	InitialGTIDs(set gtid.Set) ([]string, error)
	// RollBackOption returns an option that makes the server roll back its prepared transactions and exit, if those are
	// the cause of failure, the error of a start. Otherwise it returns "".
	RollBackOption(failure string) string
	// ExecutedAt returns the executed set at a recent position of the binary log. The server reads the log, so
	// it may be encrypted.
	ExecutedAt(ctx context.Context, q Querier, file string, offset int64) (gtid.Set, error)
}
