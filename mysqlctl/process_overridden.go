package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"ha/mysqlctl/option"

	"ha/mysqlctl/datadir"
)

// agentManaged are options that ha changes while mysqld runs, or merges with its own values.
var agentManaged = []string{"event_scheduler", "init_file", "plugin_load_add", "super_read_only", "read_only"}

// overrideReasons explains, for each option that ha overrides, why it does or where to set it instead.
var overrideReasons = map[string]string{
	"super_read_only": "a server must not accept writes until it is promoted", "read_only": "a server must not accept writes until it is promoted",
	"skip_replica_start": "the agent decides when replication starts", "skip_slave_start": "the agent decides when replication starts",
	"gtid_mode": "any replica must be able to become the primary", "enforce_gtid_consistency": "any replica must be able to become the primary",
	"log_replica_updates": "any replica must be able to become the primary", "log_slave_updates": "any replica must be able to become the primary",
	"binlog_format":                  "replicas must have the same rows as the primary",
	"sync_binlog":                    "acknowledged commits must survive a power loss",
	"innodb_flush_log_at_trx_commit": "acknowledged commits must survive a power loss",
	"sync_relay_log":                 "transactions that a replica has acknowledged must survive a power loss",
	"relay_log_recovery":             "a replica must keep acknowledged transactions across a restart",
	"master_info_repository":         "a replica's position must survive a crash",
	"relay_log_info_repository":      "a replica's position must survive a crash",
	"transaction_read_only":          "turning this variable on would stop replication, because a replica could not record its position",
	"tx_read_only":                   "turning this variable on would stop replication, because a replica could not record its position",
	"gtid_strict_mode":               "a server must not log a GTID twice or out of order",
	"gtid_ignore_duplicates":         "a replica must stop when its history differs from the primary's",
	"init_rpl_role":                  "the agent decides whether crash recovery rolls back transactions that were not acknowledged",
	"master_retry_count":             "a replica must keep trying to reach its source",
	"binlog_expire_logs_auto_purge":  "the agent purges binary logs itself, so that it can keep those that a member still needs",
	"replica_net_timeout":            "a replica must detect a dead source within 4 s", "slave_net_timeout": "a replica must detect a dead source within 4 s",
	"replicate_same_server_id": "a server restored from a backup must be able to replicate its own earlier transactions",
	"performance_schema":       "the agent uses performance_schema to detect waiting commits", "mysqlx": "ha manages only connections that use the classic protocol",
	"persisted_globals_load": "persisted variables would make the server writable",
	"ignore_db_dir":          "the data directory may contain the working directories of a rebuild",
	"log_bin":                "any replica must be able to become the primary; the binary log cannot be moved after ha has first started the server",
	"log_bin_index":          "the binary log cannot be moved after ha has first started the server",
	"relay_log":              "the existing relay log may hold unapplied transactions",
	"relay_log_index":        "the existing relay log may hold unapplied transactions",
	"server_id":              "the server_id is fixed once ha has started the server: see mysql.server_id",
	"datadir":                "the agent replaces the data directory during a rebuild: see mysql.data_dir",
	"socket":                 "the agent connects through this socket: see mysql.socket", "pid_file": "the agent uses this file to find mysqld: see mysql.pid_file",
	"log_error": "the agent reads the error log to report why mysqld exited: see mysql.log_file", "user": "see mysql.user",
	"port": "members connect to each other on this port: see mysql.port", "bind_address": "members connect to each other at this address: see mysql.host, and mysql.bind_address for more addresses",
}

// deferredReasons explains the options that take effect later. Unlike those in overrideReasons, users may set them.
var deferredReasons = map[string]string{"event_scheduler": "the agent starts the event scheduler when the server accepts writes"}

// overrideReason returns why ha sets an option, or "" if it does not.
func overrideReason(name string) string {
	if strings.HasPrefix(name, "rpl_semi_sync_") {
		return "ha manages semi-sync replication itself, and decides which replicas acknowledge commits"
	}
	return overrideReasons[name]
}

// logOverridden logs each of the user's options that the command line overrides.
func (s *StartOptions) logOverridden(userOpts option.Set, args []string) {
	for _, o := range overridden(s.normalizeLogOptions(userOpts), args) {
		name, _, _ := strings.Cut(o[0], "=")
		s.log.Warn("ha overrides a configured mysqld option", "configured", o[0], "used", o[1], "why", overrideReason(name))
	}
}

// Started describes the options that the running mysqld was started with, or that the next start would use.
type Started struct {
	Running bool `json:"running"`
	// Args is mysqld's command line. It does not include the options that mysqld reads from my.cnf.
	Args []string `json:"args"`
	// Otherwise lists the options of my.cnf or mysql.options that ha overrides.
	Otherwise []OverriddenOption `json:"otherwise"`
}

// OverriddenOption is a configured option that ha overrides.
type OverriddenOption struct {
	Option     string `json:"option"`
	Configured string `json:"configured"`
	Used       string `json:"used"`
	Why        string `json:"why"`
}

// Started returns the command line of the running server, or the one that a start would use.
func (s *StartOptions) Started(ctx context.Context) (Started, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return Started{}, err
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return Started{}, err
	}
	w, err := s.files.currentSettings()
	if err != nil {
		return Started{}, err
	}
	st := Started{Args: s.startArgs(fl, initFileOf(s.cfg.Socket), w)}
	if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.proc.PID())); err == nil && s.proc.PID() != 0 {
		all := strings.Split(strings.TrimRight(string(line), "\x00"), "\x00")
		first := slices.IndexFunc(all, func(arg string) bool { return strings.HasPrefix(arg, "--defaults-file=") || arg == "--no-defaults" })
		st.Running, st.Args = true, all[max(first, 0):] // skip the program and its loader
	}
	for _, o := range differing(s.normalizeLogOptions(userOpts), st.Args) {
		name, was, _ := strings.Cut(o[0], "=")
		_, used, _ := strings.Cut(o[1], "=")
		if name != "init_file" && name != "plugin_load_add" { // ha extends these two options instead of overriding them
			st.Otherwise = append(st.Otherwise, OverriddenOption{name, was, used, cmp.Or(overrideReason(name), deferredReasons[name])})
		}
	}
	return st, nil
}

// Overridden returns each overridden option as a pair: the configured and the effective setting.
func (s *StartOptions) Overridden(ctx context.Context) ([][2]string, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return nil, err
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	w, err := s.files.settings(userOpts)
	if err != nil {
		return nil, err
	}
	return overridden(s.normalizeLogOptions(userOpts), s.startArgs(fl, "", w)), nil
}

// normalizeLogOptions converts the user's binary and relay log options to the form that ha puts on the
// command line, so that the two can be compared.
func (s *StartOptions) normalizeLogOptions(userOpts option.Set) option.Set {
	out := maps.Clone(userOpts)
	wanted := s.files.wanted(userOpts)
	for name, value := range map[string]string{
		"log_bin": wanted.Binary.Base, "log_bin_index": wanted.Binary.Index, "relay_log": wanted.Relay.Base, "relay_log_index": wanted.Relay.Index,
	} {
		if userOpts.Has(name) && !turnsOff(userOpts[name]) {
			out[name] = option.New(name, value)
		}
	}
	if userOpts.Text("server_id") == "0" { // 0 means unset
		delete(out, "server_id")
	}
	return out
}

// overridden returns the user's options that args override, except those that the agent manages at run time.
func overridden(userOpts option.Set, args []string) [][2]string {
	return slices.DeleteFunc(differing(userOpts, args), func(o [2]string) bool {
		name, _, _ := strings.Cut(o[0], "=")
		return slices.Contains(agentManaged, name) || strings.HasPrefix(name, "rpl_semi_sync_")
	})
}

// differing returns the configured and the effective setting of each user option that the command line overrides.
func differing(userOpts option.Set, args []string) [][2]string {
	used := option.Parse(args)
	var found [][2]string
	for name, o := range userOpts {
		if value, ours := o.Value(), used.Value(name); used.Has(name) && !datadir.SameValue(value, ours) {
			found = append(found, [2]string{name + "=" + value, name + "=" + ours})
		}
	}
	slices.SortFunc(found, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	return found
}
