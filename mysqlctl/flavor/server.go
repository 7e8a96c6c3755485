package flavor

import "context"

// Server covers a server's capabilities, variables and command line.
type Server interface {
	// Has reports whether the server has a feature.
	Has(Feature) bool
	// Series returns the release series, such as "8.4". Starting a later series upgrades the data.
	Series() string
	// Name returns the server's name for a variable, or "" if the flavor has no such variable.
	Name(Variable) string
	// HasVariable reports whether a global variable exists.
	HasVariable(ctx context.Context, q Querier, name string) (bool, error)
	// ChangedVariables returns the names of the variables that were set at run time, globally or in a
	// session, and the persisted values. It needs VariableSources.
	ChangedVariables(ctx context.Context, q Querier) (changed []string, persisted map[string]string, err error)
	// VolatileState counts what a restart would lose. It needs VariableSources.
	VolatileState(ctx context.Context, q Querier) (VolatileState, error)
	// TuningOptions returns the options for a server that has no my.cnf.
	TuningOptions() []string
	// PluginOptions returns the options without which the server would reject the configured ones.
	PluginOptions(configured map[string]string) []string
	// RequiredOptions returns the options that the agent's guarantees depend on.
	RequiredOptions(Startup) []string
}

// Feature is a capability that not every server has.
type Feature int

// The features. Those that end in Loaded are known only for a flavor from [Inspect].
const (
	Clone                 Feature = iota // the version supports CLONE
	CloneLoaded                          // CLONE can be used now
	SemiSyncSourceLoaded                 // commits can wait for acknowledgements
	SemiSyncReplicaLoaded                // the receiver can acknowledge
	Persist                              // SET PERSIST and mysqld-auto.cnf
	VariableSources                      // the server shows which variables were set at run time
	ValidateConfig                       // mysqld --validate-config
	ErrorLogComponents                   // the error log is written by configurable sinks
	BinlogCompression                    // whole transactions can be compressed
	SkipsTornRelayEvent                  // the applier gets past a partly written event after a crash
)

// Variable is a global variable whose name depends on the flavor or version.
type Variable int

// The variables.
const (
	ReplicaNetTimeout Variable = iota
	ReplicaMaxPacket
	SemiSyncReplicaEnabled
	TransactionReadOnly
	BinlogAutoPurge
	BinlogCompressionEnabled // needs BinlogCompression
	ErrorLogVerbosity        // needs ErrorLogComponents
	ErrorLogSinks            // needs ErrorLogComponents
	CloneDonorCA             // needs CloneLoaded
)

// VolatileState counts the things in a running server that no option can preserve.
type VolatileState struct {
	XProtocol    int // not 0 if clients have used the X Protocol
	Filters      int // replication filters that were set at run time
	MemoryTables int
}

// Startup is the part of the required options that depends on the installation.
type Startup struct {
	Logs          []string // options that place the binary log and the relay log
	Listen        []string // options for the address and port
	InitFile      string
	SkipPersisted bool // mysqld-auto.cnf would override required options
}

// SystemSchemas lists, for an SQL IN, the schemas that hold no user data.
const SystemSchemas = "('mysql', 'sys', 'performance_schema', 'information_schema', 'ha')"
