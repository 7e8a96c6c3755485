// This file lists what the application will notice after the takeover, and chooses the options for the new cluster.

package takeover

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"ha/api"
	"ha/config"
	"ha/config/host"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// trustCreators lets accounts without SUPER create triggers and functions although there is a binary log. With row-based
// logging, that does not endanger replicas.
const trustCreators = "log_bin_trust_function_creators"

// alwaysShared are shared even if the server has its defaults, because the my.cnf of a new host's package sets others.
var alwaysShared = []string{"character_set_server", "collation_server"}

// copiedByHand are options of the host or of ha that the application can depend on all the same.
var copiedByHand = []string{"secure_timestamp", "enforce_storage_engine", "secure_file_priv", "thread_stack"}

// planEffects compares the running server s with how the agent will run it.
func (t *Takeover) planEffects(ctx context.Context, s *mysqlctl.Server, discard []string) error {
	running, err := s.Monitor.Variables(ctx)
	if err != nil {
		return coded.Failed("read the variables of mysqld: %w", err)
	}
	t.Notices = notices(running, t.Begin)
	for _, name := range []string{"read_only", "super_read_only"} {
		if running[name] != "" && !isOff(running[name]) {
			t.before.ReadOnly = name
		}
	}
	values, err := t.effectiveOptions(ctx, s)
	if err != nil {
		return coded.Failed("read the options of mysqld: %w", err)
	}
	for _, name := range alwaysShared {
		values[name] = running[name]
	}
	if t.Begin == BeginJoin || hasJoined(t.cfg) {
		return t.compareWithCluster(ctx, values, discard)
	}
	var replicaOnly []string
	if t.Begin == BeginFollow {
		replicaOnly = differingFromSource(values, running, t.sourceVariables)
	} else if losesTriggers(running) {
		values[trustCreators] = "ON"
	}
	for _, name := range replicaOnly {
		delete(values, name)
	}
	t.inherited.Shared, t.unshared, t.hostOnly = divide(values)
	t.hostOnly = append(t.hostOnly, replicaOnly...)
	return nil
}

func (t *Takeover) effectiveOptions(ctx context.Context, s *mysqlctl.Server) (map[string]string, error) {
	next, err := mysqlctl.Inspect(ctx, host.Inherit(t.cfg, s.Config(), t.inherited))
	if err != nil {
		return nil, err
	}
	defer next.Connections.Close()
	return next.Options.Effective(ctx)
}

// differingFromSource returns a replica's options that the application does not have on the source.
func differingFromSource(options, replica, source map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		differs := slices.ContainsFunc(variable.SetBy(name), func(v string) bool { return replica[v] != source[v] })
		if differs && variable.Travels(name) {
			names = append(names, name)
		}
	}
	return names
}

// compareWithCluster finds the server's options that an existing cluster will override. It refuses that for a single
// server which returns to its former cluster, because its application would get the values from before.
func (t *Takeover) compareWithCluster(ctx context.Context, values map[string]string, discard []string) error {
	shared, err := t.clusterOptions(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		own, configured := values[name]
		if configured && mysqlctl.SameOptionValue(own, shared.Text(name)) {
			continue
		}
		change := name + "=" + shared.Text(name)
		if configured {
			change += " (was " + own + ")"
		}
		if configured && t.Begin == BeginFound && !discards(discard, name) {
			return coded.Refused(coded.CodeSettingsLost, "this host returns to its former cluster, which would set %s", change).
				WithHint("nothing has changed: accept that with `ha takeover --discard %s`, and then change it with `ha config set`", name)
		}
		t.overridden = append(t.overridden, change)
	}
	travelling, _, _ := divide(values)
	for _, key := range slices.Sorted(maps.Keys(travelling)) {
		if name := strings.TrimPrefix(key, config.OptionPrefix); !shared.Has(name) && !slices.Contains(alwaysShared, name) {
			t.unknownToCluster = append(t.unknownToCluster, key+"="+travelling[key])
		}
	}
	return nil
}

// clusterOptions returns the cluster-wide options that this host will get, as far as they are known.
func (t *Takeover) clusterOptions(ctx context.Context) (option.Set, error) {
	if hasJoined(t.cfg) || t.lacksCluster {
		return host.ReadClusterOptions(t.cfg).Next, nil
	}
	stored, err := askCluster[api.SharedSettings](ctx, t.cfg, api.PathSettings)
	shared, _ := t.cfg.SharedOptions(stored.Values) // the set is complete even with an error
	return shared, err
}

func isOff(value string) bool { return value != "" && datadir.SameValue(value, "OFF") }

// losesTriggers reports whether the binary log, which the agent turns on, would make the server refuse triggers.
func losesTriggers(running map[string]string) bool {
	return isOff(running["log_bin"]) && isOff(running[trustCreators])
}

// notices returns what changes for the clients of a server with the given variables.
func notices(running map[string]string, begin string) (all []string) {
	add := func(applies bool, text string) {
		if applies {
			all = append(all, text)
		}
	}
	remedy := "the cluster sets " + trustCreators + "=ON, so that they still can"
	if begin != BeginFound {
		remedy = "to allow it, run: ha config set " + config.OptionPrefix + trustCreators + "=ON"
	}
	add(isOff(running["log_bin"]), "the binary log is turned on, and needs disk space until it expires: after 30 days, unless my.cnf sets another time")
	add(losesTriggers(running), "with a binary log, accounts without SUPER could not create triggers and functions: "+remedy)
	add(!isOff(running["log_bin"]) && running["binlog_format"] != "ROW", "readers of the binary log get rows instead of statements")
	consistency, checksGTIDs := running["enforce_gtid_consistency"]
	add(checksGTIDs && (consistency != "ON" || isOff(running["log_bin"])),
		"with GTIDs, mysqld refuses a transaction that changes an InnoDB table and then a MyISAM or MEMORY table (error 1785): "+
			"convert such tables to InnoDB, or change them in transactions of their own")
	add(running["mysqlx_port"] != "", "the X Protocol (port "+running["mysqlx_port"]+") is turned off: its clients must use the classic protocol")
	add(isOff(running["log_bin"]) || running["sync_binlog"] != "1" || running["innodb_flush_log_at_trx_commit"] != "1",
		"each commit waits for two syncs of the disk, so group many small writes into transactions")
	zone := running["system_time_zone"]
	add(running["time_zone"] == mysqlctl.SystemZone && zone != "UTC", "the server has the time zone of its host ("+zone+"), so NOW() would change on a host "+
		"with another: give that zone to new hosts and those of restores, or set "+config.OptionPrefix+mysqlctl.ZoneOption)
	add(begin == BeginFound, "once a replica has joined, commits also wait for it, and the primary can move: "+
		"clients then need a router or a virtual IP, and an account that is not bound to localhost")
	return all
}

// divide sorts a server's options into the settings of the new cluster, the names of those that all hosts should have
// but the cluster cannot set, and the names of the host's own.
func divide(values map[string]string) (shared map[string]string, unshared, hostOnly []string) {
	shared = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, value := config.OptionPrefix+name, cmp.Or(values[name], config.EmptyValue)
		_, refused := new(config.Config).SharedOptions(map[string]string{key: value})
		switch class := variable.ClassOf(name); {
		case variable.FixedDefault(name) != "": // copies get these from the primary
		case slices.Contains(copiedByHand, name):
			unshared = append(unshared, name)
		case variable.DefaultWithoutOption(name) != "":
			unshared = append(unshared, name+" (with SET GLOBAL in an init_file)")
		case class == variable.Managed, strings.HasPrefix(name, "mysqlx"):
		case class == variable.Host:
			hostOnly = append(hostOnly, name)
		case class == variable.Unknown, refused != nil:
			unshared = append(unshared, name)
		default:
			shared[key] = value
		}
	}
	return shared, unshared, hostOnly
}

// sharedSteps returns the lines of the plan that say which options the other hosts get.
func (t *Takeover) sharedSteps() (steps []string) {
	if len(t.overridden) > 0 {
		steps = append(steps, "the cluster's options override this server's: "+strings.Join(t.overridden, ", "))
	}
	if len(t.unknownToCluster) > 0 {
		steps = append(steps, "other hosts and restores do not get these options of this server, so set those that the application "+
			"needs with `ha config set`: "+strings.Join(t.unknownToCluster, " "))
	}
	if t.inherited.Shared == nil {
		return steps
	}
	var shared []string
	for _, key := range slices.Sorted(maps.Keys(t.inherited.Shared)) {
		shared = append(shared, strings.TrimPrefix(key, config.OptionPrefix)+"="+t.inherited.Shared[key])
	}
	steps = append(steps, "these options become cluster-wide, so that new hosts and restores get them, and are changed with `ha config set` "+
		"from now on: "+strings.Join(shared, ", ")+"; copies also get this server's lower_case_table_names and page size")
	if len(t.unshared) > 0 {
		steps = append(steps, "these options cannot be cluster-wide, so copy those that the application needs to the my.cnf of each new host "+
			"(with the prefix loose- for an installed plugin or component): "+
			strings.Join(t.unshared, ", "))
	}
	if len(t.hostOnly) > 0 {
		steps = append(steps, "these options stay with this host: "+strings.Join(t.hostOnly, ", "))
	}
	return steps
}
