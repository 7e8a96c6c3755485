package xenon

import "strings"

// sectionNames are the sections of a xenon.json.
var sectionNames = []string{"server", "raft", "mysql", "replication", "backup", "rpc", "log"}

// unused maps the Xenon keys that ha does not need to the reason.
var unused = map[string]string{
	"server.enable-apis":  "`[http] listen` serves load balancers and monitoring",
	"server.peer-address": "`[http] listen` serves load balancers and monitoring",

	"raft.meta-datadir":                "the agent stores its state in `data_dir`",
	"raft.heartbeat-timeout":           "agents report every 200 ms, and at once when something happens",
	"raft.admit-defeat-hearbeat-count": "an isolated primary stops accepting writes when its `lease` expires",
	"raft.purge-binlog-interval":       "agents purge what `binlog_expire_logs_seconds` and all members allow",
	"raft.purge-binlog-disabled":       "agents purge what `binlog_expire_logs_seconds` allows; 0 keeps all",
	"raft.candidate-wait-for-2nodes":   "with two nodes a witness has the third vote",

	"mysql.host":             "the agent uses the socket; others use the host of `listen`",
	"mysql.version":          "the agent asks mysqld",
	"mysql.monitor-disabled": "the agent always starts mysqld; `ha maintenance` hands control to you temporarily",

	"replication.user":        "agents create the replication account themselves",
	"replication.passwd":      "agents create the replication account themselves",
	"replication.gtid-purged": "a clone brings its own GTID set",

	"backup.ssh-host":                    "clones use the agents' own connections",
	"backup.ssh-user":                    "clones use the agents' own connections",
	"backup.ssh-passwd":                  "clones use the agents' own connections",
	"backup.ssh-port":                    "clones use the agents' own connections",
	"backup.xtrabackup-bindir":           "a backup tool must be in the agent's PATH; CLONE usually needs none",
	"backup.backup-iops-limits":          "`--throttle` of `ha rebuild` and `ha backup` limits the transfer rate",
	"backup.backup-use-memory":           "clones need no setting",
	"backup.backup-parallel":             "clones need no setting",
	"backup.mysqld-monitor-interval":     "the agent notices at once when mysqld exits",
	"backup.max-allowed-local-trx-count": "a rebuild saves errant transactions next to the new data",

	"rpc.request-timeout": "requests need no setting",

	// `xenoncli init` writes these derived values, but Xenon never reads them.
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

// used are the keys that the import translates.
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

// canonicalKey returns the spelling of a key that this package uses. Xenon ignores case.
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
