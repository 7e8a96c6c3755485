package xenon

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// skipped lists the MySQL variables that are not imported from Xenon, keyed by the reason that is
// shown to the operator. A name that ends in _ matches every variable with that prefix.
var skipped = map[string][]string{
	"ha sets this variable when the server's role changes":                            {"read_only", "super_read_only"},
	"ha configures semi-sync when the server's role changes":                          {"rpl_semi_sync_"},
	"ha keeps this variable at 1: an acknowledged commit has to survive a power loss": {"sync_binlog", "innodb_flush_log_at_trx_commit", "sync_relay_log"},
	"changing this variable could lose acknowledged transactions": {"innodb_doublewrite",
		"relay_log_recovery", "binlog_error_action", "sql_log_bin"},
	"ha controls this variable, because any replica has to be able to become the primary": {"gtid_",
		"enforce_gtid_consistency", "binlog_format", "log_bin", "log_slave_updates",
		"log_replica_updates", "slave_preserve_commit_order", "replica_preserve_commit_order"},
	"this variable could make a replica skip changes": {"slave_exec_mode", "replica_exec_mode", "slave_skip_errors", "replica_skip_errors",
		"sql_slave_skip_counter", "sql_replica_skip_counter"},
	"this variable could keep a replica from recording its replication position": {"transaction_read_only",
		"tx_read_only", "master_info_repository", "relay_log_info_repository"},
	"this variable could keep clients and the agent from logging in":               {"offline_mode"},
	"ha sets this timeout itself, so that a replica notices a dead source in time": {"slave_net_timeout", "replica_net_timeout"},
	"agents purge binary logs once no member needs them":                           {"binlog_expire_logs_auto_purge"},
	"set binlog_expire_logs_seconds in my.cnf instead":                             {"expire_logs_days"},
	"MySQL 8 does not have this variable":                                          {"tokudb_", "query_cache_"},
	"this variable cannot be changed while mysqld runs": {"server_id",
		"server_uuid", "port", "socket", "datadir", "pid_file", "log_error", "bind_address", "user",
		"log_bin_", "relay_log", "relay_log_index", "performance_schema", "mysqlx", "replicate_same_server_id", "persisted_globals_load"},
}

// skipReason returns why a variable is not imported, or "" if it is.
func skipReason(name string) string {
	for why, names := range skipped {
		for _, n := range names {
			if name == n || strings.HasSuffix(n, "_") && strings.HasPrefix(name, n) && !slices.Contains(prefixExceptions, name) {
				return why
			}
		}
	}
	return ""
}

// prefixExceptions lists the variables that are imported although their names begin with a prefix in skipped.
var prefixExceptions = []string{"log_bin_trust_function_creators"}

// variables translates the system variables that Xenon sets for each role.
func (t *translation) variables() {
	for _, role := range []struct{ key, table string }{{"mysql.master-sysvars", "primary_variables"}, {"mysql.slave-sysvars", "replica_variables"}} {
		begun := false
		for _, a := range t.assignments(role.key) {
			if why := skipReason(a.name); why != "" {
				t.skipVariable(a.name, why)
				continue
			}
			if !begun {
				begun = true
				t.file.table("[mysql." + role.table + "]")
			}
			t.file.set(a.name, a.typed(), "")
			t.translated(role.key, "mysql.%s.%s", role.table, a.name)
		}
		t.done[role.key] = true
	}
}

// skipVariable records why a variable is not imported.
func (t *translation) skipVariable(name, why string) {
	i := slices.IndexFunc(t.out.Left, func(n Note) bool { return n.Text == why })
	switch {
	case i < 0:
		t.out.Left = append(t.out.Left, Note{"sysvars: " + name, why})
	case !slices.Contains(strings.FieldsFunc(t.out.Left[i].Keys, func(r rune) bool { return r == ' ' || r == ',' }), name):
		t.out.Left[i].Keys += ", " + name
	}
}

// assignment is a name=value pair that Xenon passes to SET GLOBAL.
type assignment struct{ name, value string }

var variableName = regexp.MustCompile(`^[a-z][a-z0-9_]*(\.[a-z][a-z0-9_]*)?$`)

// assignments parses a semicolon-separated list. For a duplicate variable the last value wins.
func (t *translation) assignments(key string) (out []assignment) {
	e, _ := t.get(key)
	for part := range strings.SplitSeq(e.value, ";") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		name, value, ok := strings.Cut(part, "=")
		name = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "-", "_"))
		name = strings.TrimPrefix(strings.TrimPrefix(name, "@@"), "global.")
		if !ok || !variableName.MatchString(name) {
			t.addError(e, "has %q: want NAME=VALUE pairs, separated by semicolons", strings.TrimSpace(part))
			continue
		}
		out = slices.DeleteFunc(out, func(a assignment) bool { return a.name == name })
		out = append(out, assignment{name, strings.TrimSpace(value)})
	}
	return out
}

var product = regexp.MustCompile(`^\d+(\s*\*\s*\d+)+$`)

// typed converts a variable's value to a TOML number or string. ON stays a string, because ON and 1
// differ for some variables. DEFAULT also stays a string, and selects MySQL's default value.
func (a assignment) typed() any {
	if v := a.value; len(v) > 1 && strings.ContainsRune(`'"`, rune(v[0])) && v[0] == v[len(v)-1] {
		return v[1 : len(v)-1]
	}
	if n, err := strconv.ParseInt(a.value, 10, 64); err == nil {
		return n
	}
	if product.MatchString(a.value) { // 64*1024*1024
		n := int64(1)
		for factor := range strings.SplitSeq(a.value, "*") {
			f, err := strconv.ParseInt(strings.TrimSpace(factor), 10, 32)
			if err != nil || f > 0 && n > (1<<62)/f {
				return a.value
			}
			n *= f
		}
		return n
	}
	if f, err := strconv.ParseFloat(a.value, 64); err == nil && strings.Contains(a.value, ".") {
		return f
	}
	return a.value
}
