package status

import (
	"regexp"
	"strings"

	"ha/coded"
	"ha/raftfsm"
)

// startError is why mysqld does not start, in its own words; empty: it runs, or it has
// only ended. An agent tells it of the last attempt for as long as none succeeds.
func startError(r *raftfsm.Report) string {
	if r.Mysqld != raftfsm.MysqldDown && r.Mysqld != raftfsm.MysqldStarting {
		return ""
	}
	why, failed := strings.CutPrefix(r.MysqldErr, "start mysqld: ")
	if !failed && (r.Mysqld == raftfsm.MysqldDown && !strings.HasPrefix(why, "initialise ") || why == mysqldExited) {
		return ""
	}
	why = strings.TrimPrefix(why, mysqldExited+": ")
	for _, noise := range startNoise {
		if shorter := noise.ReplaceAllString(why, ""); shorter != "" {
			why = shorter
		}
	}
	return why
}

const mysqldExited = "mysqld exited"

// startNoise is what mysqld says beside each reason.
var startNoise = []*regexp.Regexp{
	regexp.MustCompile(`(; )?\[MY-010119\] \[Server\] Aborting`),
	regexp.MustCompile(`(; )?\[MY-010946\] \[Server\] Failed to start mysqld daemon[^;]*`),
}

// remedy is what to do about a kind of error. In the advice NODE is the node, and $1 and
// the like are what the expression found.
type remedy struct {
	text   *regexp.Regexp
	advice string
}

// advise gives the advice of the first kind that the text is of.
func advise(remedies []remedy, text, node, otherwise string) string {
	for _, r := range remedies {
		if at := r.text.FindStringSubmatchIndex(text); at != nil {
			return strings.ReplaceAll(string(r.text.ExpandString(nil, r.advice, text, at)), "NODE", node)
		}
	}
	return strings.ReplaceAll(otherwise, "NODE", node)
}

// startRemedies go by the numbers of mysqld's messages where there are any: lc_messages
// translates the words.
var startRemedies = []remedy{
	{regexp.MustCompile(`(?i)unknown (?:variable|option) '(?:--)?([^'=]+)`),
		"take $1 out of the my.cnf of NODE, or out of mysql.options in its ha.toml: this mysqld does not know it"},
	{regexp.MustCompile(`(?i)ambiguous option|while setting value|option '[^']+' (?:requires|cannot take)|unknown suffix|wrong value`),
		"correct the option in the my.cnf of NODE, or in mysql.options of its ha.toml"},
	{regexp.MustCompile(`(?i)could not open required defaults file: ?([^\s;]+)`),
		"put $1 there, or correct mysql.defaults_file in the ha.toml of NODE"},
	{regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|error number 28\b|no space left`),
		"make room on the file system of mysql.data_dir on NODE"},
	{regexp.MustCompile(`MY-010259|(?i)unable to lock \S*ibdata|another mysqld server running on the same InnoDB`),
		"another mysqld runs on the data or the socket of NODE: stop it, and keep systemd from starting it (systemctl disable mysql)"},
	{regexp.MustCompile(`MY-010262|MY-010257|(?i)address already in use`),
		"another program has the port of mysqld on NODE (`ss -ltnp` names it): end it, or give one of them another port"},
	{regexp.MustCompile(`MY-01026[78]|MY-01027[0-9]|MY-01028[01]`),
		"the directory of mysql.socket on NODE has to exist and to belong to the user that mysqld runs as; or name another socket in its ha.toml"},
	{regexp.MustCompile(`(?i)errcode: 13\b|errno:? 13\b|error number 13\b|permission denied`),
		"give the file or directory that it names on NODE to the user that mysqld runs as"},
	{regexp.MustCompile(`(?i)errcode: 2\b|errno:? 2\b|error number 2\b|no such file or directory`),
		"make the file or directory that it names on NODE, or mount its file system, and give it to the user that mysqld runs as"},
	{regexp.MustCompile(`MY-012956|(?i)cannot allocate memory`),
		"give mysqld of NODE less memory (innodb_buffer_pool_size), or its host more"},
	{regexp.MustCompile(`MY-013171|MY-01405[89]|MY-01406[0-4]|MY-014319`),
		"install a mysqld on NODE that reads its data (the version that wrote them, or the next one), or copy them again: ha rebuild --node NODE --from best"},
	{regexp.MustCompile(`(?i)keyring`),
		"give mysqld of NODE its keyring back: without it nobody reads its data"},
	{regexp.MustCompile(`(?i)can't open shared library|cannot open shared object`),
		"install the plugin or library that it names on NODE, or take it out of its my.cnf"},
	{regexp.MustCompile(`(?i)deadline exceeded`),
		"wait: it is tried again; mysqld's error log on NODE says how far it comes, and mysql.start_timeout in its ha.toml how long it may take"},
}

// startAdvice is what to do about a mysqld that does not start. Its agent goes on trying.
func startAdvice(why, node string) string {
	return advise(startRemedies, why, node, "see mysqld's error log on NODE, or copy its data again: ha rebuild --node NODE --from best")
}

// receiveRemedies are for a receiver that does not connect, or is sent away.
var receiveRemedies = []remedy{
	{regexp.MustCompile(`(?i)purged required binary logs|\b1236\b.*purged`),
		"its data are copied again, as SOURCE has purged what it lacks; if that does not begin: ha rebuild --node NODE --from best"},
	{regexp.MustCompile(`(?i)more GTIDs than the source`),
		"its data are copied again; if that does not begin: ha rebuild --node NODE --from best"},
	{regexp.MustCompile(`(?i)password has expired|must reset your password|\b1862\b|\b1820\b`),
		"on SOURCE: ALTER USER of that account PASSWORD EXPIRE NEVER (default_password_lifetime must not reach it)"},
	{regexp.MustCompile(`(?i)account is locked|\b3118\b`),
		"wait: SOURCE unlocks it; if it stays: ALTER USER of that account ACCOUNT UNLOCK there"},
	{regexp.MustCompile(`(?i)max_user_connections|too many connections|\b1203\b|\b1226\b|\b1040\b`),
		"raise max_connections or max_user_connections on SOURCE, or end connections there"},
	{regexp.MustCompile(`(?i)SSL|TLS|certificate|requires secure connection|\b2061\b`),
		"look at the TLS of both servers (SHOW VARIABLES LIKE 'ssl%'; tls_version, dates and names of the certificates): SOURCE has to offer it"},
	{regexp.MustCompile(`(?i)access denied|\b1045\b`),
		"wait: the coordinator gives it a new password; if it stays, see who changes accounts on SOURCE"},
	{regexp.MustCompile(`(?i)is blocked because of many connection errors|\b1129\b`),
		"TRUNCATE performance_schema.host_cache on SOURCE"},
	{regexp.MustCompile(`(?i)max_allowed_packet|\b1153\b`),
		"raise replica_max_allowed_packet on NODE and max_allowed_packet on SOURCE"},
	{regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|no space left`),
		"make room on the file system of mysql.data_dir on NODE"},
	{regexp.MustCompile(`(?i)errcode: (?:2|13)\b|errno:? (?:2|13)\b|no such file|could not (?:open|find) .*log`),
		"see that the directory of its relay logs is there on NODE and belongs to the user that mysqld runs as"},
	{regexp.MustCompile(`(?i)server (?:ids?|UUIDs?)\b`),
		"give each server a server_id and a server_uuid of its own (remove auto.cnf of a copied data directory)"},
	{regexp.MustCompile(`\b(?:1236|13114)\b`), // in another language than ours
		"if the binary logs of SOURCE do not hold all that it lacks, its data are copied again; if that does not begin: ha rebuild --node NODE --from best"},
}

// receiveAdvice is what to do about a replica that does not receive.
func receiveAdvice(err, node, source string) string {
	return strings.ReplaceAll(advise(receiveRemedies, err, node, "see the network between NODE and SOURCE"), "SOURCE", source)
}

// applyRemedies are for an applier that stands on an error.
var applyRemedies = []remedy{
	{regexp.MustCompile(`\b(?:1032|1062|1146|1050|1051|1008|1007|1452|1451|1091|1060|1061)\b`),
		"the data of NODE differ from the primary's: somebody changed them there, or they were loaded without the binary log. Copy them again: ha rebuild --node NODE --from best"},
	{regexp.MustCompile(`\b(?:1677|13146|1534|1535)\b|cannot be converted`),
		"the table has another definition on NODE: give it the primary's, or copy the data again: ha rebuild --node NODE --from best"},
	{regexp.MustCompile(`(?i)\b(?:1114|1021)\b|errcode: 28|no space left`),
		"make room on the file system of mysql.data_dir on NODE"},
	{regexp.MustCompile(`\b(?:1205|1213)\b`),
		"end the sessions on NODE that hold the table's locks: it is tried again"},
	{regexp.MustCompile(`(?i)unknown (?:collation|character set|storage engine)|\b(?:1273|1115|1286|1524)\b|plugin .* is not loaded`),
		"NODE lacks what the primary has (a plugin, an engine, a character set): install it there"},
}

func applyAdvice(err, node string) string {
	return advise(applyRemedies, err, node, "see mysqld's error log on NODE")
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
	advice, known := fillRemedies[code]
	if !known {
		advice = "`ha rebuild --node NODE --from best --dry-run` says what speaks against each donor"
	}
	return strings.NewReplacer("NODE", node, "SOURCE", source).Replace(advice)
}
