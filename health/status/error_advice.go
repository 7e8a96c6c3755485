package status

import (
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/raftfsm"
)

// adviceTable returns the advice for each class of errors, in the terms of a kind of server.
type adviceTable func(flavor.Flavor) map[raftfsm.ErrorClass]advice

// serverFlavor returns the cluster's kind of server. It does not use a reported version, because a mysqld that
// does not start has none.
func (b *statusBuilder) serverFlavor() flavor.Flavor {
	return detect.ForProduct(b.State.Flavor.Product)
}

// adviceFor returns the advice for a class of errors. Its text may name the node as NODE, the
// primary as SOURCE, and the subject of the error as SUBJECT.
func (b *statusBuilder) adviceFor(tableFor adviceTable, class raftfsm.ErrorClass, node, subject string) advice {
	table := tableFor(b.serverFlavor())
	a, known := table[class]
	if !known {
		a = table[raftfsm.ClassOther]
	}
	a.text = strings.NewReplacer("NODE", node, "SOURCE", b.primary.Name, "SUBJECT", subject).Replace(a.text)
	return a
}

// startAdvice returns the advice for a mysqld that does not start, by the class of the error.
func startAdvice(fl flavor.Flavor) map[raftfsm.ErrorClass]advice {
	return map[raftfsm.ErrorClass]advice{
		raftfsm.ClassUnknownOption: {text: "remove SUBJECT from the my.cnf of NODE, or from mysql.options in its ha.toml: " +
			"this mysqld does not know that option. If it belongs to a plugin or component, give it the prefix loose- instead"},
		raftfsm.ClassBadOption:      {text: "correct the option in the my.cnf of NODE, or in mysql.options of its ha.toml"},
		raftfsm.ClassNoDefaultsFile: {text: "create SUBJECT, or correct mysql.defaults_file in the ha.toml of NODE"},
		raftfsm.ClassDiskFull:       {text: "free up space on the file system of mysql.data_dir on NODE"},
		raftfsm.ClassDataInUse: {text: "another mysqld runs on the data or the socket of NODE: " +
			"stop it, and keep systemd from starting it (systemctl disable " + fl.Service() + ")"},
		raftfsm.ClassPortInUse: {text: "another program uses mysqld's port on NODE (`ss -ltnp` shows which): stop it, or change one of the ports"},
		raftfsm.ClassSocket: {text: "the directory of mysql.socket on NODE must exist and belong to the user that mysqld runs as; " +
			"or set another socket in its ha.toml"},
		raftfsm.ClassPermission: {text: "chown the file or directory named in the error on NODE to the user that mysqld runs as"},
		raftfsm.ClassNoFile: {text: "create the file or directory named in the error on NODE, or mount its file system, " +
			"and chown it to the user that mysqld runs as"},
		raftfsm.ClassMemory: {text: "reduce innodb_buffer_pool_size on NODE, or add memory to the host"},
		raftfsm.ClassDataVersion: {
			rebuild: true,
			text: "install a mysqld on NODE that can read its data (the version that wrote it, or the next one), or rebuild the node: " +
				"ha rebuild --node NODE --from best",
		},
		raftfsm.ClassKeyring:   {text: "restore the keyring on NODE: the data cannot be read without it"},
		raftfsm.ClassNoLibrary: {text: "install the plugin or library named in the error on NODE, or remove it from my.cnf"},
		raftfsm.ClassTimeout: {
			wait: true,
			text: "wait: the start is retried; mysqld's error log on NODE shows its progress, and mysql.start_timeout in ha.toml sets the time limit",
		},
		raftfsm.ClassOther: {rebuild: true, text: "see mysqld's error log on NODE, or rebuild the node: ha rebuild --node NODE --from best"},
	}
}

// receiveAdvice returns the advice for a replica whose I/O thread has stopped, by the class of the error.
func receiveAdvice(fl flavor.Flavor) map[raftfsm.ErrorClass]advice {
	newIdentity := "give each server a unique server_id and server_uuid (remove auto.cnf of a copied data directory)"
	if !fl.Has(flavor.OwnUUID) {
		newIdentity = "give NODE a new server_id: stop its mysqld, remove auto.cnf from its data directory, and start it"
	}
	return map[raftfsm.ErrorClass]advice{
		raftfsm.ClassPurged: {
			rebuild: true,
			text: "NODE will be rebuilt automatically, because SOURCE has purged binary logs that it needs; " +
				"if no rebuild starts: ha rebuild --node NODE --from best",
		},
		raftfsm.ClassAheadOfSource: {rebuild: true, text: "NODE will be rebuilt automatically; if no rebuild starts: ha rebuild --node NODE --from best"},
		raftfsm.ClassPasswordExpired: {text: "on SOURCE: ALTER USER ... PASSWORD EXPIRE NEVER for the replication account " +
			"(default_password_lifetime must not apply to it)"},
		raftfsm.ClassAccountLocked: {
			wait: true,
			text: "wait: ha will unlock the replication account on SOURCE; if this persists, run ALTER USER ... ACCOUNT UNLOCK there",
		},
		raftfsm.ClassTooManyConnections: {text: "raise max_connections or max_user_connections on SOURCE, or close connections there; " +
			"if the error names a limit of the account, remove it with ALTER USER"},
		raftfsm.ClassTLS: {text: "check the TLS settings of both servers (SHOW VARIABLES LIKE 'ssl%'; " +
			"tls_version, dates and names of the certificates): SOURCE must support TLS"},
		raftfsm.ClassLoginDenied: {
			wait: true,
			text: "wait: the coordinator will set a new password for the replication account; if this persists, find out who else changes accounts on SOURCE",
		},
		raftfsm.ClassHostBlocked: {text: fl.UnblockHosts() + " on SOURCE"},
		raftfsm.ClassPacketSize:  {text: "raise " + fl.Name(flavor.ReplicaMaxPacket) + " on NODE and max_allowed_packet on SOURCE"},
		raftfsm.ClassDiskFull:    {text: "free up space on the file system of mysql.data_dir on NODE"},
		raftfsm.ClassNoFile:      {text: "check that the relay log directory exists on NODE and belongs to the user that mysqld runs as"},
		raftfsm.ClassDuplicateID: {text: newIdentity},
		raftfsm.ClassRefused: {
			rebuild: true,
			text: "if the binary logs of SOURCE lack transactions that NODE needs, NODE will be rebuilt automatically; " +
				"if no rebuild starts: ha rebuild --node NODE --from best",
		},
		raftfsm.ClassOther: {text: "check the network between NODE and SOURCE"},
	}
}

// applyAdvice returns the advice for a replica whose applier has stopped, by the class of the error.
func applyAdvice(flavor.Flavor) map[raftfsm.ErrorClass]advice {
	return map[raftfsm.ErrorClass]advice{
		raftfsm.ClassDataDiffer: {
			rebuild: true,
			text: "the data of NODE differs from the primary's: it was changed there, or loaded without binary logging. " +
				"Rebuild the node: ha rebuild --node NODE --from best",
		},
		raftfsm.ClassDefinitionDiffers: {
			rebuild: true,
			text:    "the table has a different definition on NODE: change it to match the primary, or rebuild the node: ha rebuild --node NODE --from best",
		},
		raftfsm.ClassDiskFull: {text: "free up space on the file system of mysql.data_dir on NODE"},
		raftfsm.ClassLockWait: {text: "kill the sessions on NODE that hold the table's locks; the replica then retries the transaction"},
		raftfsm.ClassNoFeature: {text: "install on NODE the plugin, storage engine or character set that the error names, " +
			"or enable it in my.cnf (such as mysql_native_password=ON)"},
		raftfsm.ClassOther: {rebuild: true, text: "see mysqld's error log on NODE, or rebuild the node: ha rebuild --node NODE --from best"},
	}
}

// provisionRemedies returns the advice for an empty member that cannot be cloned, by the code of the
// cause. The member is cloned automatically once the cause is fixed.
func provisionRemedies(fl flavor.Flavor) map[string]string {
	getEngine := "install " + fl.CopyTool()
	if fl.Has(flavor.Clone) {
		getEngine = "load the plugin named in the error, or " + getEngine
	}
	return map[string]string{
		coded.CodeNotCloned: "convert these tables to InnoDB (ALTER TABLE … ENGINE=InnoDB on SOURCE), or install " + fl.CopyTool() + " on SOURCE and NODE",
		coded.CodeNoEngine:  getEngine + " on SOURCE and NODE",
		coded.CodeVersion:   "install the " + fl.Product() + " version of SOURCE on NODE",
		coded.CodeNoSpace:   "free up space on the file system of mysql.data_dir on NODE",
		coded.CodePlace:     "keep all files of mysqld on NODE in one data directory that can be renamed, because a rebuild replaces that directory",
	}
}

// provisionAdvice returns the advice for an empty member that cannot be cloned.
func provisionAdvice(fl flavor.Flavor, code, node, source string) string {
	text, known := provisionRemedies(fl)[code]
	if !known {
		text = "`ha rebuild --node NODE --from best --dry-run` shows why each donor is rejected"
	}
	return strings.NewReplacer("NODE", node, "SOURCE", source).Replace(text)
}
