// This file declares every state file. docs/reference/files.md and `ha uninstall` follow from it.

package statefile

const (
	stillMarked = "the mark still counts"
	compared    = "the replica's data are compared with the primary's"
	fromCluster = "it is taken from the cluster again"
	recreated   = "it is created again"
	otherCopy   = "only the other copy counts"
	notRead     = "no effect"
	noStart     = "the agent does not start"
	noMysqld    = "mysqld is not started"

	rejoin     = "move everything except MySQL's data out of data_dir, and start the agent with --join"
	newArchive = "move the archive away, restart the agent and take a backup"
)

// The files in the agent's data_dir. Package raftnode names those of the Raft store.
var (
	Clock = declare(File{Name: "clock.json", Place: Agent, Durable: true, Key: "last",
		Holds:     "the steps of this host's clock",
		IfDamaged: "a single host keeps backups and logs for another retention period"})
	NodeID = declare(File{Name: "node-id", Place: Agent, Durable: true,
		Holds:     "the node's identity",
		IfDamaged: noStart,
		Remedy:    rejoin})
	Lineage = declare(File{Name: "lineage.json", Place: Agent, Durable: true,
		Holds:     "the last recovery",
		IfDamaged: noStart,
		Remedy:    rejoin})
	Token = declare(File{Name: "token", Place: Agent, Durable: true,
		Holds:     "the token of the last order, in two slots",
		IfDamaged: "the agent does not start unless a slot is intact",
		Remedy:    rejoin})
	Peers = declare(File{Name: "peers.json", Place: Agent, Durable: true,
		Holds:     "the known agents",
		IfDamaged: "a member writes it again; any other host creates no cluster",
		Remedy:    "start the agent with --join, or remove the file to create a cluster"})
	Hosts = declare(File{Name: "hosts.json", Place: Agent, Durable: true,
		Holds:     "the IP addresses of the members' host names; also in a router's `--state-dir`",
		IfDamaged: "the names are looked up again"})
	RefusedAsCopy = declare(File{Name: "refused-as-copy", Place: Agent, Durable: true,
		Holds:     "why the agent does not start: another host has the same `node-id`",
		IfDamaged: stillMarked})
	DoubtedData = declare(File{Name: "doubted-data", Place: Agent, Durable: true,
		Holds:     "the `server_uuid` of data that await a comparison, in case someone deletes them",
		IfDamaged: stillMarked})
	DoubtedCommits = declare(File{Name: "doubted-commits.json", Place: Agent, Durable: true, Key: "lost",
		Holds:     "commits that `KILL QUERY` confirmed without an acknowledgement",
		IfDamaged: "the status warns of lost commits until you remove the file"})
	Received = declare(File{Name: "received.json", Place: Agent, Durable: true, Key: "epoch",
		Holds:     "what mysqld has acknowledged, and which relay log holds it",
		IfDamaged: "no failover relies on this replica until it has reached the primary again"})
	FoundAsync = declare(File{Name: "found-async", Place: Agent, Durable: true,
		Holds:     "marks a primary that may have accepted writes without waiting for acknowledgements",
		IfDamaged: stillMarked})
	SourceCertificate = declare(File{Name: "source-certificate.json", Place: Agent, Durable: true, Key: "node",
		Holds:     "on a witness, the certificates of the primary's mysqld",
		IfDamaged: "the witness cannot log in there until the primary's agent answers"})
	Integrity = declare(File{Name: "history.json", Place: Agent, Durable: true, Key: "server_uuid",
		Holds:     "what is known about changes that bypassed the binary log",
		IfDamaged: compared})
	Notified = declare(File{Name: "notify.json", Place: Agent,
		Holds:     "the notifications that were sent or are due",
		IfDamaged: "notifications may be repeated or missed"})
	ClusterNotified = declare(File{Name: "notify-cluster.json", Place: Agent,
		Holds:     "the same for the whole cluster",
		IfDamaged: Notified.IfDamaged})
	Addresses = declare(File{Name: "addresses.json", Place: Agent,
		Holds:     "the address commands that have run",
		IfDamaged: "they run again"})
	Hooks = declare(File{Name: "hooks.json", Place: Agent,
		Holds:     "the last hook that has run",
		IfDamaged: "it runs again"})
	Stopped = declare(File{Name: "mysqld-stopped", Place: Agent, Durable: true,
		Holds:     "who ran `ha mysqld stop`",
		IfDamaged: stillMarked})
	Killed = declare(File{Name: "killed-*", Place: Agent, Durable: true,
		Holds:     "kills that are not yet recorded as events",
		IfDamaged: "the event lacks the reason"})
	RepairAccount = declare(File{Name: "repair-account.sql", Place: Agent, Durable: true,
		Holds:     "statements that repair the agent's account, while mysqld refuses it",
		IfDamaged: notRead})
	Settings = declare(File{Name: "settings.json", Place: Agent, Durable: true, Key: "cluster",
		Holds:     "this host's copy of the cluster-wide settings",
		IfDamaged: fromCluster})
	ClusterOptions = declare(File{Name: "cluster-options.json", Place: Agent, Durable: true,
		Holds:     "the cluster-wide options that mysqld last ran with",
		IfDamaged: fromCluster})
	Inherited = declare(File{Name: "inherited.json", Place: Agent, Durable: true,
		Holds:     "the settings that were kept at a takeover",
		IfDamaged: noMysqld,
		Remedy:    "put those settings into my.cnf, remove the file and restart the agent"})
	BeforeTakeover = declare(File{Name: "before-takeover.json", Place: Agent, Durable: true,
		Holds:     "how mysqld was run before a takeover",
		IfDamaged: "`ha takeover --back` refuses",
		Remedy:    "start mysqld by hand"})
	_ = declare(File{Name: "takeover.log", Place: Agent,
		Holds:     "the output of an agent that `ha takeover` started",
		IfDamaged: notRead})
	Paths = declare(File{Name: "mysqld.json", Place: Agent, Durable: true,
		Holds:     "the paths of mysqld's socket, PID file and error log",
		IfDamaged: noStart,
		Remedy:    "set mysql.socket, mysql.pid_file and mysql.log_file in ha.toml, and remove the file"})
	BackupsAdopted = declare(File{Name: "backups-adopted.json", Place: Agent, Durable: true,
		Holds:     "which store of `ha.toml` the cluster's settings have taken over",
		IfDamaged: "that store stays ignored",
		Remedy:    "remove the file to use the store in ha.toml again"})
	SetupRestore = declare(File{Name: "setup-restore", Place: Agent, Durable: true,
		Holds:     "the restore that `ha setup` has begun",
		IfDamaged: stillMarked})
	Uninstall = declare(File{Name: "uninstall.json", Place: Agent, Durable: true, Key: "node",
		Holds:     "the progress of an unfinished `ha uninstall`, with passwords",
		IfDamaged: "`ha uninstall` refuses",
		Remedy:    "if the agent still runs, remove the file and try again; otherwise finish by hand"})
	LogLost = declare(File{Name: "log.lost", Place: Agent, Durable: true, Mode: 0o644,
		Holds:     "marks the agent's log as damaged",
		IfDamaged: stillMarked})
	LogMark = declare(File{Name: "log.mark", Place: Agent,
		Holds:     "how much of the agent's log is durable; also in `runtime_dir`",
		IfDamaged: otherCopy})
	_ = declare(File{Name: "probe", Place: Agent,
		Holds:     "a test of the disk",
		IfDamaged: notRead})
)

// The files next to the binary logs that the agent has received.
var (
	LogUUID = declare(File{Name: "server-uuid", Place: AgentLog, Durable: true, Mode: 0o644,
		Holds:     "the log's identity",
		IfDamaged: "the log gets a new one, as after a lost disk"})
	LogCertificate = declare(File{Name: "server.pem", Place: AgentLog, Durable: true,
		Holds:     "the certificate with which the log is served",
		IfDamaged: recreated})
	LogOwner = declare(File{Name: "beside", Place: AgentLog, Durable: true, Mode: 0o644,
		Holds:     "the server that the log belongs to",
		IfDamaged: "the log counts as damaged, and is fetched again"})
	LogSource = declare(File{Name: "source", Place: AgentLog, Mode: 0o644,
		Holds:     "the source whose commits the agent acknowledges",
		IfDamaged: "the agent does not resume acknowledging by itself"})
	Unsynced = declare(File{Name: "relay-logs-unsynced", Place: AgentLog, Durable: true, Mode: 0o644,
		Holds:     "marks relay logs that mysqld does not sync",
		IfDamaged: stillMarked})
	Probed = declare(File{Name: "probed", Place: AgentLog, Mode: 0o644,
		Holds:     "marks that mysqld can connect to its agent",
		IfDamaged: stillMarked})
	ProbeRefused = declare(File{Name: "refused", Place: AgentLog, Mode: 0o644,
		Holds:     "why mysqld cannot connect to its agent",
		IfDamaged: stillMarked})
	OldLogLost = declare(File{Name: "lost", Place: AgentLog, Durable: true, Mode: 0o644,
		Holds:     "`log.lost` of earlier releases",
		IfDamaged: stillMarked})
)

// The files in runtime_dir.
var (
	_ = declare(File{Name: "lease-*", Place: Runtime,
		Holds:     "the primary's lease",
		IfDamaged: "the lease counts as expired"})
	_ = declare(File{Name: "mark-*", Place: Runtime,
		Holds:     "the progress of the Raft store, as in `ha.mark`",
		IfDamaged: otherCopy})
	Started = declare(File{Name: "started-*.json", Place: Runtime,
		Holds:     "what mysqld was started with",
		IfDamaged: "it is worked out from the running server"})
	Crashes = declare(File{Name: "crashes-*.json", Place: Runtime,
		Holds:     "the recent starts of the agent that no clean stop has followed",
		IfDamaged: "those crashes are forgotten"})
	Login = declare(File{Name: "login-*", Place: Runtime,
		Holds:     "the password of the agent's MySQL account, for commands while the agent is down",
		IfDamaged: "the agent writes it at its next start"})
	ClientNote = declare(File{Name: "client.toml", Place: Runtime,
		Holds:     "how commands find the agent",
		IfDamaged: "the agent writes it at its next start"})
)

// The files in MySQL's data directory.
var (
	Cluster = declare(File{Name: "ha.cluster", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "the cluster's ID",
		IfDamaged: "the data still count as a cluster's, and a member writes it again"})
	RaftMark = declare(File{Name: "ha.mark", Place: Server,
		Holds:     "the progress of the Raft store, as in `runtime_dir`",
		IfDamaged: otherCopy})
	Unverified = declare(File{Name: "ha.unverified", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "why the data must be compared with the primary's, as JSON of format 2; format 1 is a sentence",
		IfDamaged: stillMarked})
	Suspect = declare(File{Name: "ha.suspect", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "why the data are to be compared, such as a replication error; it stays until they are found equal",
		IfDamaged: stillMarked})
	ErrorsSeen = declare(File{Name: "ha.errors-seen", Place: Server, Durable: true, Mode: 0o644, Key: "searched",
		Holds:     "how far the error log was searched for replication errors",
		IfDamaged: compared})
	Crashed = declare(File{Name: "ha.crashed", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "marks that a crash or the applier is the reason for that",
		IfDamaged: stillMarked})
	CrashDoubt = declare(File{Name: "ha.crash-doubt", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "on MariaDB, what a primary may have lost in a crash, until its next role is known",
		IfDamaged: stillMarked})
	Mismatched = declare(File{Name: "ha.mismatched", Place: Server, Durable: true, Mode: 0o644, Key: "why",
		Holds:     "on MariaDB, marks a binary log with other transactions than were received",
		IfDamaged: stillMarked})
	LogChecked = declare(File{Name: "ha.log-checked", Place: Server, Durable: true, Mode: 0o644, Key: "file",
		Holds:     "how far the binary logs were checked for that, and for statements that give other rows",
		IfDamaged: "all logs are checked again"})
	Run = declare(File{Name: "ha.replication", Place: Server, Mode: 0o644, Key: "id",
		Holds:     "since when replication has run without an interruption",
		IfDamaged: "if there are nontransactional tables, " + compared})
	Unmanaged = declare(File{Name: "ha.unmanaged", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "marks a replica that has run without `ha`",
		IfDamaged: stillMarked})
	Refill = declare(File{Name: "ha.refill", Place: Server, Durable: true, Mode: 0o640, Key: "tables",
		Holds:     "the MEMORY tables that the applier must ignore",
		IfDamaged: "all MEMORY tables are refilled"})
	Skips = declare(File{Name: "ha.skips", Place: Server, Durable: true, Mode: 0o644, Key: "server_uuid",
		Holds:     "on MariaDB, the known traces of skipped transactions",
		IfDamaged: compared})
	Restored = declare(File{Name: "ha.restored", Place: Server, Durable: true,
		Holds:     "marks data that were restored for a new cluster",
		IfDamaged: stillMarked})
	Origin = declare(File{Name: "ha.origin", Place: Server, Durable: true,
		Holds:     "the history and settings of restored data",
		IfDamaged: "no cluster is created",
		Remedy:    "move the data away and restore again"})
	CopiedGTIDs = declare(File{Name: "ha.gtids", Place: Server, Durable: true, Mode: 0o644,
		Holds:     "on MariaDB, the GTIDs of a copy until its first start",
		IfDamaged: noMysqld,
		Remedy:    "repeat the rebuild or the restore"})
	Events = declare(File{Name: "ha.events", Place: Server, Durable: true,
		Holds:     "the states of scheduled events at a cutover",
		IfDamaged: "events of unknown state stay disabled"})
	Scheduler = declare(File{Name: "ha.scheduler", Place: Server,
		Holds:     "on MariaDB, marks a paused event scheduler",
		IfDamaged: stillMarked})
	CopyLease = declare(File{Name: "ha.copy", Place: Server, Durable: true,
		Holds:     "the rebuild that made these data",
		IfDamaged: "they do not count as the result of that rebuild"})
	Replaced = declare(File{Name: "ha.replaced", Place: Server, Durable: true, Key: "known",
		Holds:     "in old data, their position",
		IfDamaged: "the old data are kept"})
	Compared = declare(File{Name: "ha.compared", Place: Server, Durable: true,
		Holds:     "in old data, marks that their replacement was verified",
		IfDamaged: "the old data are kept unless it is known to exist"})
	ServerCertificate = declare(File{Name: "ha.server.pem", Place: Server, Durable: true,
		Holds:     "on MariaDB, the server's certificate",
		IfDamaged: recreated})
	_ = declare(File{Name: "ha.ca-*.pem", Place: Server,
		Holds:     "the certificates that sources are verified with",
		IfDamaged: recreated})
	LogLocations = declare(File{Name: ".ha_settings", Place: Server, Durable: true,
		Holds:     "the locations of the logs, and the `server_id`",
		IfDamaged: noMysqld,
		Remedy:    "check that log_bin and relay_log in my.cnf name the existing logs, and remove the file"})
	DataOptions = declare(File{Name: ".ha_options", Place: Server, Durable: true, Mode: 0o644, Key: "options",
		Holds:     "options that copied or restored data need, such as `lower_case_table_names`",
		IfDamaged: noMysqld,
		Remedy:    "give my.cnf the primary's lower_case_table_names and innodb_page_size, and remove the file"})
	GTIDBase = declare(File{Name: ".ha_gtid_base", Place: Server, Durable: true, Key: "executed",
		Holds:     "the executed GTIDs at mysqld's last start",
		IfDamaged: "the position is unknown until mysqld runs"})
	Retention = declare(File{Name: ".ha_binlog_retention", Place: Server, Durable: true,
		Holds:     "on MariaDB, your retention of binary logs",
		IfDamaged: "no log is purged",
		Remedy:    "set binlog_expire_logs_seconds again"})
	LogRewrite = declare(File{Name: ".ha_log_rewrite", Place: Server, Durable: true,
		Holds:     "on MariaDB, an unfinished removal of a replica's own statements from its binary log",
		IfDamaged: noMysqld,
		Remedy:    "replace the data with `ha rebuild`"})
	Initializing = declare(File{Name: ".ha_initializing", Place: Server, Durable: true,
		Holds:     "marks an unfinished initialization",
		IfDamaged: "nothing is deleted unless it is known to exist"})
	_ = declare(File{Name: ".ha_*", Place: Server,
		Holds:     "other working files, such as transactions that were cut from a binary log",
		IfDamaged: "nothing is assumed from their content"})
	_ = declare(File{Name: "mysqld-auto.cnf.before-ha", Place: Server, Durable: true,
		Holds:     "the persisted variables before `ha` changed them",
		IfDamaged: "it is not carried over to a rebuilt server"})
)

// The files in the archive of binary logs.
var (
	ArchiveID = declare(File{Name: "archive-id", Place: Archive, Durable: true, Mode: 0o640,
		Holds:     "distinguishes this archive from others in a bucket",
		IfDamaged: "the archive gets a new ID"})
	ArchiveHistory = declare(File{Name: "history.json", Place: Archive, Durable: true, Mode: 0o640,
		Holds:     "the history that the logs belong to",
		IfDamaged: "the archive is not used",
		Remedy:    newArchive})
	ArchiveComplete = declare(File{Name: "complete.json", Place: Archive, Durable: true, Mode: 0o640,
		Holds:     "the time up to which the archive is complete",
		IfDamaged: "only the logs show how far it reaches"})
	ArchiveUnlogged = declare(File{Name: "unlogged.json", Place: Archive, Durable: true, Mode: 0o640,
		Holds:     "the loads that bypassed the archive, and the statements that a replay cannot repeat",
		IfDamaged: "a restore from these logs refuses",
		Remedy:    newArchive})
	ArchiveOrigins = declare(File{Name: "archive-origins", Place: Archive, Durable: true, Mode: 0o640,
		Holds:     "the other members whose binary logs filled a gap",
		IfDamaged: "no further gap is filled",
		Remedy:    newArchive})
)

// The files in other places.
var (
	Identity = declare(File{Name: "auto.cnf", Place: Elsewhere, Durable: true,
		Holds:     "on MariaDB, in its data directory: the `server_id`",
		IfDamaged: "the server gets a new one at its next start"})
	IndexOwner = declare(File{Name: "*.ha", Place: Elsewhere, Durable: true,
		Holds:     "next to the index of a log outside the data directory: the data that the log belongs to",
		IfDamaged: noMysqld,
		Remedy:    "if the log is this server's, remove the file, and .ha_settings in the data directory"})
	MoveJournal = declare(File{Name: "moving", Place: Elsewhere, Durable: true,
		Holds:     "in `.ha` in the data directory: how far a rebuild has moved the files",
		IfDamaged: noMysqld,
		Remedy:    "move everything out of the data directory, and run `ha rebuild`"})
	MoveMarker = declare(File{Name: ".*.ha-moving", Place: Elsewhere, Durable: true,
		Holds:     "next to the data directory: where that journal is",
		IfDamaged: "unless it is empty, mysqld is not started",
		Remedy:    "mount the data disk, and remove the file"})
	MountMark = declare(File{Name: ".*.ha-mount", Place: Elsewhere, Durable: true,
		Holds:     "next to a mount point: marks that a disk belongs there",
		IfDamaged: stillMarked})
	JoinRequest = declare(File{Name: "*.join", Place: Elsewhere, Durable: true,
		Holds:     "next to `ha.toml`: a `--join` that `ha setup` could not apply; `ha takeover` then starts no new cluster",
		IfDamaged: stillMarked})
	RestoreTest = declare(File{Name: "trial.json", Place: Elsewhere, Mode: 0o640,
		Holds:     "next to a backup's manifest: the time of its restore test in `at`, and any `damage`",
		IfDamaged: "the backup counts as untested"})
	Router = declare(File{Name: "router.json", Place: Elsewhere, Durable: true,
		Holds:     "in a router's `--state-dir`: the known agents",
		IfDamaged: "the router asks the configured agents"})
	RouterClients = declare(File{Name: "clients.json", Place: Elsewhere,
		Holds:     "in a router's `--state-dir`: hints for logins",
		IfDamaged: "they are learned again"})
)
