package xenon

import "strings"

// sectionNames are the sections of a xenon.json.
var sectionNames = []string{"server", "raft", "mysql", "replication", "backup", "rpc", "log"}

// unused maps each Xenon key that has no counterpart in ha to the reason why it is not needed.
var unused = map[string]string{
	"server.enable-apis":  "ha uses `[http] listen` to serve load balancers and monitoring",
	"server.peer-address": "ha uses `[http] listen` to serve load balancers and monitoring",

	"raft.meta-datadir":                "the agent stores its state in `data_dir`",
	"raft.heartbeat-timeout":           "ha needs no heartbeat setting: agents report their state every 200 ms, and at once when it changes",
	"raft.admit-defeat-hearbeat-count": "an isolated primary stops accepting writes when its `lease` expires",
	"raft.purge-binlog-interval":       "agents purge a binary log once it is older than `binlog_expire_logs_seconds` and no node needs it",
	"raft.purge-binlog-disabled":       "agents purge binary logs older than `binlog_expire_logs_seconds`; set it to 0 to keep all logs",
	"raft.candidate-wait-for-2nodes":   "a cluster of two servers uses a witness (an agent without mysqld) as its third voter",

	"mysql.host":             "the agent connects to mysqld through its socket, and other nodes connect to the host in `listen`",
	"mysql.version":          "the agent reads the version from mysqld",
	"mysql.monitor-disabled": "the agent always starts mysqld; use `ha maintenance` to manage mysqld yourself for a while",

	"replication.user":        "agents create the replication account themselves",
	"replication.passwd":      "agents create the replication account themselves",
	"replication.gtid-purged": "a rebuilt replica gets its GTID set with the cloned data",

	"backup.ssh-host":                    "ha clones data over the agents' own connections, without SSH",
	"backup.ssh-user":                    "ha clones data over the agents' own connections, without SSH",
	"backup.ssh-passwd":                  "ha clones data over the agents' own connections, without SSH",
	"backup.ssh-port":                    "ha clones data over the agents' own connections, without SSH",
	"backup.xtrabackup-bindir":           "ha usually copies data with MySQL's CLONE; to use XtraBackup instead, put it in the agent's PATH",
	"backup.backup-iops-limits":          "`--throttle` of `ha rebuild` and `ha backup` limits the transfer rate",
	"backup.backup-use-memory":           "ha has no such setting for cloning a server",
	"backup.backup-parallel":             "ha has no such setting for cloning a server",
	"backup.mysqld-monitor-interval":     "the agent notices at once when mysqld exits",
	"backup.max-allowed-local-trx-count": "ha needs no such limit: a rebuild saves a replica's errant transactions next to the new data",

	"rpc.request-timeout": "ha has no setting for the timeout of requests between agents",

	// `xenoncli init` writes the following keys, but Xenon never reads them.
	"raft.requesttimeout":  derived,
	"mysql.replhost":       derived,
	"mysql.repluser":       derived,
	"mysql.replpasswd":     derived,
	"mysql.replgtidpurged": derived,
	"backup.admin":         derived,
	"backup.passwd":        derived,
	"backup.host":          derived,
	"backup.port":          derived,
	"backup.basedir":       derived,
	"backup.defaults-file": derived,
	"backup.defaultsfile":  derived,
}

const derived = "Xenon ignores this value and derives it from another key"

// used lists the Xenon keys that are translated into ha's configuration.
var used = []string{
	"server.endpoint",
	"raft.election-timeout", "raft.leader-start-command", "raft.leader-stop-command", "raft.super-idle",
	"mysql.admin", "mysql.passwd", "mysql.port", "mysql.basedir", "mysql.defaults-file",
	"mysql.ping-timeout", "mysql.admit-defeat-ping-count", "mysql.semi-sync-timeout-for-two-nodes",
	"mysql.master-sysvars", "mysql.slave-sysvars",
	"backup.backupdir", "log.level",
}

// aliases are alternative spellings of keys, some from Xenon's own documentation.
var aliases = map[string]string{
	"raft.admit-defeat-heartbeat-count": "raft.admit-defeat-hearbeat-count",
	"mysql.admit-defeat-ping-cnt":       "mysql.admit-defeat-ping-count",
	"backup.backup-dir":                 "backup.backupdir",
}

// canonicalKey returns "section.name" with the name in lower case, as Xenon ignores case, and resolves aliases.
func canonicalKey(section, name string) string {
	key := section + "." + strings.ToLower(name)
	if own, ok := aliases[key]; ok {
		return own
	}
	return key
}

func knownKeys() []string {
	keys := append([]string(nil), used...)
	for key, reason := range unused {
		if reason != derived {
			keys = append(keys, key)
		}
	}
	return keys
}
