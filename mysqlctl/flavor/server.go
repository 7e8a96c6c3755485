package flavor

import (
	"context"
	"regexp"

	"ha/mysqlctl/option"
)

// Server describes a server's features, variable names and command-line options.
type Server interface {
	// Product returns "MySQL" or "MariaDB". It is for messages, and for checking that two servers or a server
	// and a backup are of one kind. To decide what to do with a server, use Has.
	Product() string
	// Service returns the name of the systemd service that the server's packages install.
	Service() string
	// Has reports whether the server has a feature.
	Has(Feature) bool
	// Series returns the release series, such as "8.4". Starting a later series upgrades the data.
	Series() string
	// Name returns the server's name for a variable, or "" if the flavor has no such variable.
	Name(Variable) string
	// HasVariable reports whether a global variable exists.
	HasVariable(ctx context.Context, q Querier, name string) (bool, error)
	// MinimumQuery selects the smallest and the current value of the global variable that its argument names.
	MinimumQuery() string
	// ChangedVariables returns the names of the variables that were set at run time, globally or in a
	// session, and the values saved with SET PERSIST. See [External.ShowsChanges].
	ChangedVariables(ctx context.Context, q Querier) (changed []string, persisted map[string]string, err error)
	// VolatileState counts the things that a restart of mysqld would lose. See [External.ShowsChanges].
	VolatileState(ctx context.Context, q Querier) (VolatileState, error)
	// UnblockHosts returns the statement that admits the hosts that were blocked after too many connection errors.
	UnblockHosts() string
	// DefaultOptions returns ha's defaults for what the user has not configured.
	DefaultOptions(configured option.Set) []string
	// DefaultEnvironment returns the environment variables that the server gets unless the user has set them.
	DefaultEnvironment() []string
	// PluginOptions returns a --plugin-load-add option for each extra plugin whose settings appear in configured.
	PluginOptions(configured option.Set) []string
	// Initializer describes how to fill an empty data directory.
	Initializer() Initializer
	// RequiredOptions returns the options that the agent's guarantees depend on.
	RequiredOptions(Startup) []string
}

// Feature is a capability that not every server has.
type Feature int

// These are the features. Those whose names end in Loaded are detected only by [InspectMySQL].
const (
	Clone                 Feature = iota // the version supports CLONE
	CloneLoaded                          // CLONE can be used now
	SemiSyncSourceLoaded                 // commits can wait for acknowledgements
	SemiSyncReplicaLoaded                // the receiver can acknowledge
	Persist                              // the version supports SET PERSIST and mysqld-auto.cnf
	OwnCertificate                       // the server creates a lasting TLS certificate if none is configured
	ErrorLogComponents                   // log_error_services selects the components that write the error log
	BinlogCompression                    // whole transactions can be compressed
	SkipsTornRelayEvent                  // after a crash, the applier can skip a partly written event in the relay log
	SeveralAcks                          // a commit can wait for more than one acknowledgement
	SuperReadOnly                        // a read-only server also refuses the writes of administrators
	KeepsRelayLog                        // the relay log survives when both replication threads stop and start again
	OwnUUID                              // the server generates its own UUID; otherwise ha chooses a server_id, which replaces the UUID
	EmptyTransactions                    // any missing GTID can be committed as an empty transaction
	ReportsPurged                        // the server lists the transactions that are no longer in its binary logs
	SendsAnySet                          // a replica can ask for all transactions outside a GTID set; otherwise for those after one GTID per domain
	LateGTIDs                            // a transaction counts as executed only once it is durable and acknowledged
	GTIDsInData                          // the data files record the executed set, so a copy of them needs no binary log
	ShutdownReleases                     // a shutdown reports success for the commits that wait for an acknowledgement
	WaitSurvivesKill                     // KILL QUERY does not end a commit's wait for an acknowledgement
	StopsReceiverAtOnce                  // a semi-sync receiver stops without contacting its source
	AckListenerLingers                   // turning the semi-sync source off blocks logins for a second after its last replica has left
	LogsBehindWaiters                    // any number of commits reach the binary log while an earlier one waits for an acknowledgement
	GaleraBuiltIn                        // options alone can make the server a node of a Galera cluster
	SwitchesEncryption                   // a running server can begin to encrypt its binary log, which starts a new file
	TruncatesOwnLog                      // the server must truncate its binary log itself, with Startup.Truncate
)

// Variable is a global variable whose name depends on the flavor or version.
type Variable int

// These are the variables that [Server.Name] can name.
const (
	ReplicaNetTimeout Variable = iota
	ReplicaMaxPacket
	SemiSyncReplicaEnabled
	TransactionReadOnly
	BinlogAutoPurge
	BinlogCompressionEnabled // requires the feature BinlogCompression
	BinlogEncryption
	ErrorLogVerbosity // requires the feature ErrorLogComponents
	ErrorLogSinks     // requires the feature ErrorLogComponents
	CloneDonorCA      // requires the feature CloneLoaded
)

// VolatileState counts the things that a running server would lose if the agent restarted it.
type VolatileState struct {
	XProtocol    int // not 0 if clients have used the X Protocol
	Filters      int // replication filters that were set at run time
	MemoryTables int
}

// Initializer describes how to fill an empty data directory. The new server has no GTIDs, and root@localhost has
// no password.
type Initializer struct {
	Program string // a program that is installed with the server, or "" if mysqld does the work
	Options []string
	// Statements must come first in the file of statements that Program runs. StatementsOption names that file.
	Statements, StatementsOption string
	// Advice holds the first words of the general advice that Program prints after the cause of a failure.
	Advice []string
}

// Startup holds the mysqld options that differ between installations, as input for RequiredOptions.
type Startup struct {
	Logs          []string // options that set the paths of the binary log and the relay log
	Listen        []string // options for the address and port
	InitFile      string
	TmpDir        string // a directory for temporary files that no other server uses; empty if my.cnf names one
	SkipPersisted bool   // ignore mysqld-auto.cnf, because it would override required options
	Truncate      bool   // roll back the transactions that were not committed at the crash; requires the feature TruncatesOwnLog
}

// SystemSchemas is a list for SQL's IN operator, with the schemas that hold no user data.
const SystemSchemas = "('mysql', 'sys', 'performance_schema', 'information_schema')"

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// VersionNumber returns the number in a server's version, such as 8.4.2.
func VersionNumber(version string) string { return versionNumber.FindString(version) }
