// This file decides which options of mysqld can be set for the whole cluster.

package config

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

const (
	// OptionPrefix begins the key of a cluster-wide option of mysqld.
	OptionPrefix = "mysql.options."
	// EmptyValue is how an empty option is written, because KEY= removes a setting.
	EmptyValue = `""`
)

// hostOptions match the variables that stay in each host's own files. Abbreviations and options that are not variables
// need no entry, because [mysqlctl.StartOptions.CheckShared] refuses them.
var hostOptions = []struct {
	names *regexp.Regexp
	why   string
}{
	{regexp.MustCompile(`(_file|_filename|_file_name|_file_priv|dir|dirs|directory|directories|path|_basename|_keytab|_config|socket|_cmd|_command|_program|_users?|_roles|_role_names|_table)$|` +
		`plugin|^(init|ssl|tls|admin|keyring|file_key|hashicorp|authentication|pam|gssapi|cracklib|feedback|s3|clone_ssl)_|^(debug|chroot)`),
		"names a command, file, plugin or user"},
	{regexp.MustCompile(`^(wsrep|group_replication|mysqlx|report|gtid|proxy_protocol|version|clone_valid)(_|$)|_port$|^skip_(networking|grant_tables)$|` +
		`^(innodb_read_only|relay_log_purge|disabled_storage_engines|allow_suspicious_udfs)$`),
		"can cut a server off from its agent or its cluster"},
	{regexp.MustCompile(`^(` + strings.Join(variable.Fixed(), "|") + `|innodb_undo_tablespaces)$|encrypt`),
		"must match the data, also where a backup is restored"},
}

// harmlessOptions only look like hostOptions.
var harmlessOptions = []string{"innodb_file_per_table", "block_encryption_mode"}

// safeValues lists what is allowed for the options whose other values lose or change data. mysqld also accepts
// numbers and abbreviations, so a list of the unsafe values would not do.
var safeValues = []struct {
	names, values *regexp.Regexp
	why           string
}{
	{regexp.MustCompile(`^innodb_flush_method$`), regexp.MustCompile(`(?i)^(fsync|O_DSYNC|O_DIRECT|O_DIRECT_NO_FSYNC)$`),
		"can lose commits in a power loss: use fsync, O_DSYNC, O_DIRECT or O_DIRECT_NO_FSYNC"},
	{regexp.MustCompile(`^(slave|replica)_type_conversions$`), regexp.MustCompile(`(?i)^(""|(ALL_(NON_LOSSY|SIGNED|UNSIGNED),?)*)$`),
		"can let replicas truncate values: use ALL_NON_LOSSY"},
	{regexp.MustCompile(`^slave_run_triggers_for_rbr$`), regexp.MustCompile(`(?i)^(NO|0)$`),
		"can let replicas write rows that the primary does not have: use NO"},
}

// whyUnsafe returns why an option cannot have a value throughout the cluster, or "".
func whyUnsafe(name, value string) string {
	for _, s := range safeValues {
		if s.names.MatchString(name) && !s.values.MatchString(value) {
			return s.why
		}
	}
	return ""
}

// whyNotSharedOption returns why an option cannot be cluster-wide, or "". name is the result of [option.Name].
func whyNotSharedOption(name, value string) string {
	const instead = ": set it in each host's my.cnf or mysql.options"
	o := option.New(name, value)
	_, managed := managedOptions[name]
	switch why := variable.ReservedReason(name); {
	case mysqlctl.VariableName(name) == "" || strings.HasPrefix(name, "maximum_"):
		return "is not the name of a system variable"
	case why != "":
		return "is set by ha (" + why + ")"
	case managed:
		return "is set by ha"
	case name == "binlog_transaction_compression":
		return "is set by ha: use compress_log"
	case o.IsSecret():
		return "is a credential" + instead
	case o.IsRepeatable():
		return "adds to the host's own values" + instead
	case strings.Contains(value, "/") && name != "default_time_zone":
		return "names a file" + instead
	}
	for _, h := range hostOptions {
		if h.names.MatchString(name) && !slices.Contains(harmlessOptions, name) {
			return h.why + instead
		}
	}
	return ""
}

// SharedOptions returns the cluster-wide options of mysqld that this host does not override.
func (c *Config) SharedOptions(values map[string]string) (option.Set, error) {
	var f problems
	set, own := option.Set{}, c.Overrides()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		name, isOption := strings.CutPrefix(key, OptionPrefix)
		if !isOption || own[key] != "" {
			continue
		}
		o := option.New(name, values[key])
		if values[key] == EmptyValue {
			o = option.New(name, "")
		}
		if why := cmp.Or(whyNotSharedOption(o.Name(), o.Text()), whyUnsafe(o.Name(), o.Text())); why != "" { // the values may come from a backup store
			f.add(key, "%s", why)
		}
		set[o.Name()] = o
	}
	return set, f.err()
}
