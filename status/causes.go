package status

import (
	"strings"

	"ha/coded"
	"ha/raftfsm"
)

// adviceFor returns the advice for a class of errors. Its text may name the node as NODE, the
// primary as SOURCE, and the subject of the error as SUBJECT.
func (b *statusBuilder) adviceFor(table map[raftfsm.ErrorClass]advice, class raftfsm.ErrorClass, node, subject string) advice {
	a, known := table[class]
	if !known {
		a = table[raftfsm.ClassOther]
	}
	a.text = strings.NewReplacer("NODE", node, "SOURCE", b.primary.Name, "SUBJECT", subject).Replace(a.text)
	return a
}

// startAdvice is for a mysqld that does not start. Its agent keeps trying.
var startAdvice = map[raftfsm.ErrorClass]advice{
	raftfsm.ClassUnknownOption:  {text: "take SUBJECT out of the my.cnf of NODE, or out of mysql.options in its ha.toml: this mysqld does not know it"},
	raftfsm.ClassBadOption:      {text: "correct the option in the my.cnf of NODE, or in mysql.options of its ha.toml"},
	raftfsm.ClassNoDefaultsFile: {text: "put SUBJECT there, or correct mysql.defaults_file in the ha.toml of NODE"},
	raftfsm.ClassDiskFull:       {text: "make room on the file system of mysql.data_dir on NODE"},
	raftfsm.ClassDataInUse:      {text: "another mysqld runs on the data or the socket of NODE: stop it, and keep systemd from starting it (systemctl disable mysql)"},
	raftfsm.ClassPortInUse:      {text: "another program has the port of mysqld on NODE (`ss -ltnp` names it): end it, or give one of them another port"},
	raftfsm.ClassSocket:         {text: "the directory of mysql.socket on NODE has to exist and to belong to the user that mysqld runs as; or name another socket in its ha.toml"},
	raftfsm.ClassPermission:     {text: "give the file or directory that it names on NODE to the user that mysqld runs as"},
	raftfsm.ClassNoFile:         {text: "make the file or directory that it names on NODE, or mount its file system, and give it to the user that mysqld runs as"},
	raftfsm.ClassMemory:         {text: "give mysqld of NODE less memory (innodb_buffer_pool_size), or its host more"},
	raftfsm.ClassDataVersion:    {rebuild: true, text: "install a mysqld on NODE that reads its data (the version that wrote them, or the next one), or copy them again: ha rebuild --node NODE --from best"},
	raftfsm.ClassKeyring:        {text: "give mysqld of NODE its keyring back: without it nobody reads its data"},
	raftfsm.ClassNoLibrary:      {text: "install the plugin or library that it names on NODE, or take it out of its my.cnf"},
	raftfsm.ClassTimeout:        {wait: true, text: "wait: it is tried again; mysqld's error log on NODE says how far it comes, and mysql.start_timeout in its ha.toml how long it may take"},
	raftfsm.ClassOther:          {rebuild: true, text: "see mysqld's error log on NODE, or copy its data again: ha rebuild --node NODE --from best"},
}

// receiveAdvice is for a replica that does not receive.
var receiveAdvice = map[raftfsm.ErrorClass]advice{
	raftfsm.ClassPurged:             {rebuild: true, text: "its data are copied again, as SOURCE has purged what it lacks; if that does not begin: ha rebuild --node NODE --from best"},
	raftfsm.ClassAheadOfSource:      {rebuild: true, text: "its data are copied again; if that does not begin: ha rebuild --node NODE --from best"},
	raftfsm.ClassPasswordExpired:    {text: "on SOURCE: ALTER USER of that account PASSWORD EXPIRE NEVER (default_password_lifetime must not reach it)"},
	raftfsm.ClassAccountLocked:      {wait: true, text: "wait: SOURCE unlocks it; if it stays: ALTER USER of that account ACCOUNT UNLOCK there"},
	raftfsm.ClassTooManyConnections: {text: "raise max_connections or max_user_connections on SOURCE, or end connections there"},
	raftfsm.ClassTLS:                {text: "look at the TLS of both servers (SHOW VARIABLES LIKE 'ssl%'; tls_version, dates and names of the certificates): SOURCE has to offer it"},
	raftfsm.ClassLoginDenied:        {wait: true, text: "wait: the coordinator gives it a new password; if it stays, see who changes accounts on SOURCE"},
	raftfsm.ClassHostBlocked:        {text: "TRUNCATE performance_schema.host_cache on SOURCE"},
	raftfsm.ClassPacketSize:         {text: "raise replica_max_allowed_packet on NODE and max_allowed_packet on SOURCE"},
	raftfsm.ClassDiskFull:           {text: "make room on the file system of mysql.data_dir on NODE"},
	raftfsm.ClassNoFile:             {text: "see that the directory of its relay logs is there on NODE and belongs to the user that mysqld runs as"},
	raftfsm.ClassDuplicateID:        {text: "give each server a server_id and a server_uuid of its own (remove auto.cnf of a copied data directory)"},
	raftfsm.ClassRefused:            {rebuild: true, text: "if the binary logs of SOURCE do not hold all that it lacks, its data are copied again; if that does not begin: ha rebuild --node NODE --from best"},
	raftfsm.ClassOther:              {text: "see the network between NODE and SOURCE"},
}

// applyAdvice is for a replica whose applier has stopped with an error.
var applyAdvice = map[raftfsm.ErrorClass]advice{
	raftfsm.ClassDataDiffer:        {rebuild: true, text: "the data of NODE differ from the primary's: somebody changed them there, or they were loaded without the binary log. Copy them again: ha rebuild --node NODE --from best"},
	raftfsm.ClassDefinitionDiffers: {rebuild: true, text: "the table has another definition on NODE: give it the primary's, or copy the data again: ha rebuild --node NODE --from best"},
	raftfsm.ClassDiskFull:          {text: "make room on the file system of mysql.data_dir on NODE"},
	raftfsm.ClassLockWait:          {text: "end the sessions on NODE that hold the table's locks: it is tried again"},
	raftfsm.ClassNoFeature:         {text: "NODE lacks what the primary has (a plugin, an engine, a character set): install it there"},
	raftfsm.ClassOther:             {text: "see mysqld's error log on NODE"},
}

// fillRemedies are for an empty member that can be given no copy, by the code of the reason.
// It is filled by itself once that is gone.
var fillRemedies = map[string]string{
	coded.CodeNotCloned: "turn these tables into InnoDB (ALTER TABLE … ENGINE=InnoDB on SOURCE), or install xtrabackup on SOURCE and NODE",
	coded.CodeNoEngine:  "load the plugin that it names, or install xtrabackup on SOURCE and NODE",
	coded.CodeVersion:   "install the version of MySQL on NODE that SOURCE has",
	coded.CodeNoSpace:   "make room on the file system of mysql.data_dir on NODE",
	coded.CodePlace:     "give mysqld of NODE a data directory that can be renamed and that holds all its files",
}

// fillAdvice is what to do about an empty member that can be given no copy.
func fillAdvice(code, node, source string) string {
	text, known := fillRemedies[code]
	if !known {
		text = "`ha rebuild --node NODE --from best --dry-run` says what speaks against each donor"
	}
	return strings.NewReplacer("NODE", node, "SOURCE", source).Replace(text)
}
