package mysqlctl

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
)

// ownBusiness are options that are never the user's: ha changes them while mysqld runs, or
// adds what they say to its own.
var ownBusiness = []string{"init_file", "plugin_load_add", "super_read_only", "read_only"}

// reasons say which promise needs an option of ha's, or where a person sets it.
var reasons = map[string]string{
	"super_read_only": "a server that starts may not serve before it is told to", "read_only": "a server that starts may not serve before it is told to",
	"skip_replica_start": "nor may it replicate before", "skip_slave_start": "nor may it replicate before",
	"gtid_mode": "any replica can become the primary", "enforce_gtid_consistency": "any replica can become the primary",
	"log_replica_updates": "any replica can become the primary", "log_slave_updates": "any replica can become the primary",
	"binlog_format":                  "replicas have the same rows",
	"sync_binlog":                    "acknowledged commits survive a power loss",
	"innodb_flush_log_at_trx_commit": "acknowledged commits survive a power loss",
	"sync_relay_log":                 "what a replica has acknowledged survives a power loss",
	"relay_log_recovery":             "a replica that starts keeps what it has acknowledged",
	"master_info_repository":         "a replica knows after a crash where it is",
	"relay_log_info_repository":      "a replica knows after a crash where it is",
	"transaction_read_only":          "with it a replica cannot note where it is, and stops",
	"binlog_expire_logs_auto_purge":  "the agent purges: no log goes that a member needs",
	"replica_net_timeout":            "a replica notices a dead source in 4 s", "slave_net_timeout": "a replica notices a dead source in 4 s",
	"replicate_same_server_id": "a server restored from a backup gets its own rows back",
	"performance_schema":       "the agent sees there whether commits wait", "mysqlx": "nobody but the agent opens the server",
	"persisted_globals_load": "persisted variables would open the server",
	"ignore_db_dir":          "copies may be in the data directory",
	"log_bin":                "any replica can become the primary; data that ha has run keep the log that they have",
	"log_bin_index":          "data that ha has run keep the log that they have",
	"relay_log":              "what was received and not applied is in the log that the data have",
	"relay_log_index":        "what was received and not applied is in the log that the data have",
	"server_id":              "data that ha has run keep theirs: see mysql.server_id",
	"datadir":                "the agent replaces it in a rebuild: see mysql.data_dir",
	"socket":                 "the agent connects there: see mysql.socket", "pid_file": "the agent finds mysqld by it: see mysql.pid_file",
	"log_error": "the agent says from it why mysqld ends: see mysql.log_file", "user": "see mysql.user",
	"port": "members find each other there: see mysql.port", "bind_address": "members find each other there: see mysql.host, and mysql.bind_address for more addresses",
}

// why is the reason of one.
func why(name string) string {
	if strings.HasPrefix(name, "rpl_semi_sync_") {
		return "ha decides who acknowledges, and no commit goes without"
	}
	return reasons[name]
}

// sayOverridden names each option of the user's that the command line sets otherwise.
func (s *startOptions) sayOverridden(theirs map[string]string, args []string) {
	for _, o := range overridden(s.asPlaced(theirs), args) {
		name, _, _ := strings.Cut(o[0], "=")
		s.log.Warn("ha sets this option of mysqld otherwise", "configured", o[0], "used", o[1], "why", why(name))
	}
}

// Started is what a mysqld was started with, or would be now.
type Started struct {
	Running bool `json:"running"`
	// Args are those of its command line. Among them is the my.cnf, whose options come first.
	Args []string `json:"args"`
	// Otherwise are options that my.cnf, or mysql.options, give another value.
	Otherwise []Otherwise `json:"otherwise"`
}

// Otherwise is an option that is configured, and that ha sets to something else.
type Otherwise struct {
	Option     string `json:"option"`
	Configured string `json:"configured"`
	Used       string `json:"used"`
	Why        string `json:"why"`
}

// Started tells it of this one.
func (s *startOptions) Started(ctx context.Context) (Started, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return Started{}, err
	}
	theirs, err := configured(ctx, s.cfg)
	if err != nil {
		return Started{}, err
	}
	w, err := s.files.where()
	if err != nil {
		return Started{}, err
	}
	st := Started{Args: s.startArgs(fl, initFileOf(s.cfg.Socket), w)}
	if line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.proc.PID())); err == nil && s.proc.PID() != 0 {
		all := strings.Split(strings.TrimRight(string(line), "\x00"), "\x00")
		first := slices.IndexFunc(all, func(arg string) bool { return strings.HasPrefix(arg, "--defaults-file=") || arg == "--no-defaults" })
		st.Running, st.Args = true, all[max(first, 0):] // before them is the program, and who runs it
	}
	for _, o := range differing(s.asPlaced(theirs), st.Args) {
		name, was, _ := strings.Cut(o[0], "=")
		_, used, _ := strings.Cut(o[1], "=")
		if name != "init_file" && name != "plugin_load_add" { // ha adds to them
			st.Otherwise = append(st.Otherwise, Otherwise{name, was, used, why(name)})
		}
	}
	return st, nil
}

// Overridden returns them in pairs: as it is configured, and as mysqld would be started.
func (s *startOptions) Overridden(ctx context.Context) ([][2]string, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return nil, err
	}
	theirs, err := configured(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	w, err := s.files.settings(theirs)
	if err != nil {
		return nil, err
	}
	return overridden(s.asPlaced(theirs), s.startArgs(fl, "", w)), nil
}

// asPlaced has the options about logs in the form that ha gives them.
func (s *startOptions) asPlaced(theirs map[string]string) map[string]string {
	out := maps.Clone(theirs)
	wanted := s.files.wanted(theirs)
	for name, value := range map[string]string{
		"log_bin": wanted.Binary.Base, "log_bin_index": wanted.Binary.Index, "relay_log": wanted.Relay.Base, "relay_log_index": wanted.Relay.Index,
	} {
		if _, named := theirs[name]; named {
			out[name] = value
		}
	}
	if theirs["server_id"] == "0" { // none
		delete(out, "server_id")
	}
	for _, off := range []string{"skip_log_bin", "disable_log_bin"} {
		if _, named := theirs[off]; named {
			delete(out, off)
			out["log_bin"] = "OFF"
		}
	}
	return out
}

// overridden returns pairs: an option as it is configured, and as args have it in the end.
func overridden(theirs map[string]string, args []string) [][2]string {
	return slices.DeleteFunc(differing(theirs, args), func(o [2]string) bool {
		name, _, _ := strings.Cut(o[0], "=")
		return slices.Contains(ownBusiness, name) || strings.HasPrefix(name, "rpl_semi_sync_")
	})
}

// differing returns all of them, also those that are ha's own business.
func differing(theirs map[string]string, args []string) [][2]string {
	used := options(args)
	var found [][2]string
	for name, value := range theirs {
		if ours, is := used[name]; is && !datadir.SameValue(value, ours) {
			found = append(found, [2]string{name + "=" + value, name + "=" + ours})
		}
	}
	slices.SortFunc(found, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	return found
}
