package api

// All paths are served on the agent's single port with mutual TLS, to any holder of the cluster's
// secret. The local unix socket serves PathPing, PathStatus, PathSelf, PathStepDown,
// PathStopForShutdown, PathStopTogether, PathDoctor and PathRecover only.
// An agent answers 404 to a path that its release does not know.

// Paths of read-only queries.
const (
	PathPing   = "/v1/ping"   // GET → Ping
	PathSelf   = "/v1/self"   // GET → Self; this agent only
	PathStatus = "/v1/status" // GET → Status; any agent answers for the cluster
	// GET → Status; refused by an agent that is not the coordinator.
	PathCoordinator  = "/v1/coordinator"
	PathCertificates = "/v1/mysqld/certificates" // GET → mysqlctl.Certificates of the agent's mysqld
	PathRouters      = "/v1/routers"             // GET → []RouterStatus, the routers that are connected to this agent; ?fresh asks them first
	PathBootstrap    = "/v1/bootstrap"           // GET → Candidate
)

// Operator requests for the cluster. Any agent accepts them and forwards them to the coordinator
// if necessary.
const (
	PathSwitchover = "/v1/switchover" // POST Ask → Begun
	PathFailover   = "/v1/failover"   // POST Ask → Begun
	PathRemove     = "/v1/remove"     // POST Ask → Begun
	// PathMaintenance takes POST AskMaintenance → Begun.
	PathMaintenance = "/v1/maintenance"
	// GET ?index=N[&target=ID | &removed=ID] → Outcome of the operator's request with Raft index N. If there is
	// no coordinator, the agent answers from its own copy of the state.
	PathRequest       = "/v1/request"
	PathPolicy        = "/v1/policy"         // GET → Policy; POST SetPolicy → Policy
	PathEvents        = "/v1/events"         // GET ?n=N[&after=INDEX] → Events, the last N, oldest first
	PathRebuild       = "/v1/rebuild"        // POST AskRebuild → RebuildBegun; GET → Rebuilds
	PathRebuildCancel = "/v1/rebuild/cancel" // POST AskRebuild (Node, By) → RebuildBegun
)

// Paths of rolling restarts and of the comparison of settings.
const (
	PathRolling       = "/v1/rolling"          // GET → the latest Rolling; POST a planned Rolling → Rolling, which has then begun
	PathRollingPlan   = "/v1/rolling/plan"     // GET ?pending=BOOL → Rolling
	PathRollingCancel = "/v1/rolling/cancel"   // POST CancelRolling → Rolling
	PathNextStart     = "/v1/mysqld/next"      // GET → NextStart; refused if the agent's mysqld rejects its configuration
	PathVariables     = "/v1/mysqld/variables" // GET → the global variables that `ha doctor` compares, by name
)

// Operator requests for one node, sent to that node's agent.
const (
	// POST AskMysqld → MysqldDone. Repeating the request returns its progress. GET → MysqldStopping.
	PathMysqld   = "/v1/mysqld"
	PathStarted  = "/v1/mysqld/started" // GET → mysqlctl.Started, the options that the agent's mysqld was started with
	PathCutover  = "/v1/cutover"        // POST AskCutover → Cutover; sent to the node that replicates from the external source
	PathSecret   = "/v1/secret"         // POST SecretStep → SecretState
	PathStepDown = "/v1/step-down"      // POST StepDown → StepDownReply; on the local unix socket only
	PathDoctor   = "/v1/doctor"         // POST AskDoctor → Diagnosis of the agent's mysqld; on the local unix socket only
	PathRecover  = "/v1/recover"        // POST AskRecover → Recovery; on the local unix socket only
	// PathStopForShutdown takes an empty POST on the Unix socket, stops mysqld, and responds once mysqld has exited.
	PathStopForShutdown = "/v1/mysqld/shutdown"
	// PathStopTogether takes a StepDown on the Unix socket. If all hosts are shutting down, it stops mysqld and returns true.
	PathStopTogether = "/v1/mysqld/shutdown-together"
)

// Requests from an agent to the coordinator, about the agent's own node.
const (
	PathJoin      = "/v1/join"         // POST JoinRequest → JoinReply
	PathReport    = "/v1/report"       // POST raftfsm.Report → raftfsm.Grant
	PathHandOver  = "/v1/hand-over"    // POST HandOver; an empty response means that the switchover request is recorded
	PathCutoverAt = "/v1/cutover/at"   // POST CutoverAt → Begun: the external source is read-only
	PathHandBack  = "/v1/cutover/back" // POST CutoverAt → Begun: the external source accepts writes again
	PathNote      = "/v1/note"         // POST Note; an empty response means that the event is recorded
	PathPage      = "/v1/page"         // POST raftfsm.SharedRecord → the record's current value
)

// Orders and notifications to an agent.
const (
	PathOrder = "/v1/order" // POST raftfsm.Order → raftfsm.Answer; sent by the coordinator
	PathNews  = "/v1/news"  // POST {} asks the agent to report immediately, and more often for a short time
	PathHolds = "/v1/holds" // GET → the GTID set that the agent's mysqld has received or executed, and its source
	PathKnown = "/v1/known" // POST Known → nothing
	// PathConnected takes POST Connected from the agent that holds a virtual IP. The response is empty.
	PathConnected = "/v1/connected"
)

// Paths whose responses are long streams of data.
const (
	// PathBackup takes POST BackupRequest → a backup of the agent's mysqld, as an xtra stream.
	PathBackup = "/v1/backup"
	// PathBackupSettings takes POST SetBackupSettings → BackupSettings.
	PathBackupSettings = "/v1/backup-settings"
	// PathBackupCheck takes a POST with backup settings and an object, and fails unless the agent can read that object.
	PathBackupCheck = "/v1/backup-settings/check"
	// PathSnapshot takes POST SnapshotRequest → progress and then the snapshot's description, as an xtra stream. A snapshot is
	// a clone that the agent keeps while a client fetches a packed backup from it, through the paths below.
	PathSnapshot = "/v1/snapshot"
	// PathSnapshotHold takes POST SnapshotRef → an endless stream. While it is open, no other backup replaces the snapshot.
	PathSnapshotHold = "/v1/snapshot/hold"
	// PathSnapshotBase takes POST, with ?id=, the block checksums of the backup that an incremental backup builds on.
	PathSnapshotBase = "/v1/snapshot/base"
	// PathSnapshotPlan takes POST SnapshotRef → progress and then a SnapshotPlan, as an xtra stream.
	PathSnapshotPlan = "/v1/snapshot/plan"
	// PathSnapshotObject takes POST SnapshotRef → one object of the packed backup.
	PathSnapshotObject = "/v1/snapshot/object"
	// PathSnapshotRelease takes POST SnapshotRef, and deletes the snapshot.
	PathSnapshotRelease = "/v1/snapshot/release"
	// PathCopy takes POST CopyRequest → the copy tool's output, as an xtra stream ending in a CopyEnd.
	PathCopy = "/v1/copy"
	// PathVerify takes POST AskVerify → one JSON VerifyNote per line, the last with a Result. The
	// primary's agent compares its data with other nodes' and stops if the client disconnects.
	PathVerify = "/v1/verify"
	// PathData takes POST AskData → JSON DataNotes about the node's data; the last is the result.
	PathData = "/v1/data"
	// PathMemory takes POST AskMemory → JSON MemoryNotes with the rows of the primary's MEMORY
	// tables; the last note ends the transfer.
	PathMemory = "/v1/memory"
)
