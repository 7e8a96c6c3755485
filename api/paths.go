package api

// Paths, all on the agent's one port under mutual TLS: who holds the cluster's secret may
// ask. The local unix socket serves PathPing, PathStatus, PathSelf, PathStepDown,
// PathStopForShutdown, PathDoctor and PathRecover only.
// An agent answers 404 to a path that its release does not know.

// What an agent tells.
const (
	PathPing   = "/v1/ping"   // GET → Ping: who are you
	PathSelf   = "/v1/self"   // GET → Self; this agent only
	PathStatus = "/v1/status" // GET → Status; any agent answers for the cluster
	// GET → Status; refused by an agent that does not coordinate.
	PathCoordinator  = "/v1/coordinator"
	PathCertificates = "/v1/mysqld/certificates" // GET → mysqlctl.Certificates, of its mysqld
	PathBootstrap    = "/v1/bootstrap"           // GET → Candidate
)

// What people do with a cluster. Any agent answers: it passes on to the coordinator what
// only that can do.
const (
	PathSwitchover = "/v1/switchover" // POST Ask → Begun
	PathFailover   = "/v1/failover"   // POST Ask → Begun
	PathRemove     = "/v1/remove"     // POST Ask → Begun
	// PathMaintenance takes POST AskMaintenance → Begun.
	PathMaintenance = "/v1/maintenance"
	// GET ?index=N[&target=ID | &removed=ID] → Outcome: what became of what was
	// begun. Also an agent without a coordinator answers, from its own copy.
	PathRequest       = "/v1/request"
	PathPolicy        = "/v1/policy"         // GET → Policy; POST SetPolicy → Policy
	PathEvents        = "/v1/events"         // GET ?n=N[&after=INDEX] → Events, the last N, oldest first
	PathRebuild       = "/v1/rebuild"        // POST AskRebuild → RebuildBegun; GET → Rebuilds
	PathRebuildCancel = "/v1/rebuild/cancel" // POST AskRebuild (Node, By) → RebuildBegun
)

// What people do with one node: its own agent is asked.
const (
	// POST AskMysqld → MysqldDone. The same question again tells how far it is. GET → MysqldStopping.
	PathMysqld   = "/v1/mysqld"
	PathStarted  = "/v1/mysqld/started" // GET → mysqlctl.Started, of its mysqld
	PathCutover  = "/v1/cutover"        // POST AskCutover → Cutover; of the node that receives from the outside source
	PathSecret   = "/v1/secret"         // POST SecretStep → SecretState
	PathStepDown = "/v1/step-down"      // POST StepDown → StepDownReply; on the local unix socket only
	PathDoctor   = "/v1/doctor"         // POST AskDoctor → Diagnosis, of its mysqld; on the local unix socket only
	PathRecover  = "/v1/recover"        // POST AskRecover → Recovery; on the local unix socket only
	// PathStopForShutdown takes POST {} → nothing once mysqld has ended; on the local unix socket only.
	PathStopForShutdown = "/v1/mysqld/shutdown"
)

// What agents say to their coordinator, each of its own node.
const (
	PathJoin      = "/v1/join"         // POST JoinRequest → JoinReply
	PathReport    = "/v1/report"       // POST raftfsm.Report → raftfsm.Grant
	PathHandOver  = "/v1/hand-over"    // POST HandOver → nothing once it is recorded
	PathCutoverAt = "/v1/cutover/at"   // POST CutoverAt → Begun: the outside source is closed
	PathHandBack  = "/v1/cutover/back" // POST CutoverAt → Begun: it is to take the writes again
	PathNote      = "/v1/note"         // POST Note → nothing once it is recorded
	PathPage      = "/v1/page"         // POST raftfsm.Page → raftfsm.Page, as it is now
)

// What agents are told.
const (
	PathOrder = "/v1/order" // POST raftfsm.Order → raftfsm.Answer; by the coordinator
	PathNews  = "/v1/news"  // POST {} → nothing: its coordinator wants a report at once, and more of them for a moment
	PathKnown = "/v1/known" // POST Known → nothing
	// PathConnected takes POST Connected → nothing, by the agent that holds a virtual IP.
	PathConnected = "/v1/connected"
)

// Streams of data.
const (
	// PathBackup : POST BackupRequest → a backup of its mysqld, a stream as of package xtra.
	PathBackup = "/v1/backup"
	// PathCopy : POST CopyRequest → the data as a tool reads them, a stream as of package
	// xtra, which ends with a CopyEnd.
	PathCopy = "/v1/copy"
	// PathVerify : POST AskVerify → VerifyNotes, JSON, one a line; the last one has a
	// Result. The primary's agent compares its data with others'. It ends when the client goes.
	PathVerify = "/v1/verify"
	// PathData : POST AskData → DataNotes, JSON: what its own data hold; the last one is the answer.
	PathData = "/v1/data"
	// PathMemory : POST AskMemory → MemoryNotes, JSON: the rows of the primary's MEMORY tables;
	// the last one is whole.
	PathMemory = "/v1/memory"
)
