package xenon

import "strings"

// sectionNames are the groups of a xenon.json.
var sectionNames = []string{"server", "raft", "mysql", "replication", "backup", "rpc", "log"}

// unused are the keys of Xenon that ha has no use for, and why.
var unused = map[string]string{
	"server.enable-apis":  "`[http] listen` answers balancers and monitoring",
	"server.peer-address": "`[http] listen` answers balancers and monitoring",

	"raft.meta-datadir":                "the agent keeps what it knows in `data_dir`",
	"raft.heartbeat-timeout":           "agents report every 200 ms, and at once when something happens",
	"raft.admit-defeat-hearbeat-count": "a primary that hears nobody closes when its `lease` ends",
	"raft.purge-binlog-interval":       "agents purge what `binlog_expire_logs_seconds` and all members allow",
	"raft.purge-binlog-disabled":       "agents purge what `binlog_expire_logs_seconds` allows; 0 keeps all",
	"raft.candidate-wait-for-2nodes":   "with two nodes a witness has the third vote",

	"mysql.host":             "the agent uses the socket; others use the host of `listen`",
	"mysql.version":          "the agent asks mysqld",
	"mysql.monitor-disabled": "the agent always starts mysqld; `ha maintenance` leaves it to you for a while",

	"replication.user":        "agents make the account for replication themselves",
	"replication.passwd":      "agents make the account for replication themselves",
	"replication.gtid-purged": "copies bring their own",

	"backup.ssh-host":                    "copies go over the agents' own connections",
	"backup.ssh-user":                    "copies go over the agents' own connections",
	"backup.ssh-passwd":                  "copies go over the agents' own connections",
	"backup.ssh-port":                    "copies go over the agents' own connections",
	"backup.xtrabackup-bindir":           "a tool for copies has to be in the agent's PATH; mostly CLONE needs none",
	"backup.backup-iops-limits":          "`--throttle` of `ha rebuild` and `ha backup` limits a copy",
	"backup.backup-use-memory":           "copies need no setting",
	"backup.backup-parallel":             "copies need no setting",
	"backup.mysqld-monitor-interval":     "the agent notices at once when mysqld ends",
	"backup.max-allowed-local-trx-count": "a copy keeps transactions that nobody else has beside the new data",

	"rpc.request-timeout": "requests need no setting",

	// `xenoncli init` writes what Xenon fills in itself, and reads none of it.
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

const derived = "Xenon takes it from another key, whatever is here"

// used are the keys that become something.
var used = []string{
	"server.endpoint",
	"raft.election-timeout", "raft.leader-start-command", "raft.leader-stop-command", "raft.super-idle",
	"mysql.admin", "mysql.passwd", "mysql.port", "mysql.basedir", "mysql.defaults-file",
	"mysql.ping-timeout", "mysql.admit-defeat-ping-count", "mysql.semi-sync-timeout-for-two-nodes",
	"mysql.master-sysvars", "mysql.slave-sysvars",
	"backup.backupdir", "log.level",
}

// others are spellings that people use, from Xenon's own pages for instance.
var others = map[string]string{
	"raft.admit-defeat-heartbeat-count": "raft.admit-defeat-hearbeat-count",
	"mysql.admit-defeat-ping-cnt":       "mysql.admit-defeat-ping-count",
	"backup.backup-dir":                 "backup.backupdir",
}

// spelled is a key as it is here. Xenon does not look at upper and lower case.
func spelled(section, name string) string {
	key := section + "." + strings.ToLower(name)
	if own, ok := others[key]; ok {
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
