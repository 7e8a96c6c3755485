// This file collects the options and variables to keep at a takeover, and lists what a restart would lose.

package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/external"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// Inheritance lists the settings of a running server that are missing from the configuration that ha
// would restart it with.
type Inheritance struct {
	// BindAddress is the running server's bind_address.
	BindAddress string      `json:"bind_address,omitempty"`
	Options     []Inherited `json:"options,omitempty"`
	// Shared has the cluster-wide settings of the cluster that is created with this server, by key.
	Shared map[string]string `json:"shared,omitempty"`
	// Lost lists the settings that a restart by ha cannot preserve.
	Lost []Loss `json:"-"`
	// Changes lists the harmless effects of a restart, which are only shown to the operator.
	Changes []string `json:"-"`
}

// Loss describes a setting that a restart would drop, and how the operator can keep it.
type Loss struct{ Name, What, Fix string }

func (l Loss) String() string { return l.Name + " (" + l.What + ": " + l.Fix + ")" }

// shownLength is the length at which SHOW VARIABLES truncates a value.
const shownLength = 1024

var (
	// notInherited matches the settings that ha does not carry over from a running server: options that are
	// specific to one start or installation, variables derived from others, and variables that trigger an action.
	notInherited = regexp.MustCompile(`^(no_defaults|defaults_.*|daemonize|console|gdb|basedir|plugin_dir|upgrade|initialize.*|skip_networking|skip_grant_tables|` +
		`innodb_force_recovery|mysqlx.*|(character_set|collation)_(client|connection|results|database)|sql_big_selects|rbr_exec_mode|` +
		`max_insert_delayed_threads|.*_now|.*_abort|innodb_monitor_(disable|reset.*)|innodb_fast_shutdown|innodb_ft_aux_table|clone_valid_donor_list|` +
		`gtid_slave_pos|gtid_binlog_state|sql_slave_skip_counter|wsrep_new_cluster|wsrep_start_position)$`)
	// logAndIDOptions are the options for the log paths and server_id. ha sets them itself, based on their configured values.
	logAndIDOptions = []string{"log_bin", "log_bin_index", "relay_log", "relay_log_index", "server_id"}
)

func inheritable(name string) bool {
	return slices.Contains(logAndIDOptions, name) || variable.OverrideReason(name) == "" && !notInherited.MatchString(name)
}

// Inheritance returns the settings that a server opened by Inspect has in addition to its Config. args
// and env are the command line and environment of its process. Settings named in discard are omitted.
func (s *StartOptions) Inheritance(ctx context.Context, args, env, discard []string) (Inheritance, error) {
	var in Inheritance
	c := s.cfg
	c.Inherited = nil
	own, _, err := configuredArgs(ctx, c)
	if err != nil {
		return in, err
	}
	running, err := s.conn.allVariables(ctx)
	if err != nil {
		return in, err
	}
	if running["wsrep_on"] == "ON" && external.IsGaleraProvider(running["wsrep_provider"]) {
		return in, ErrGalera
	}
	if err := in.addOptions(ctx, c, own, args); err != nil {
		return in, err
	}
	if err := in.addVariables(ctx, s, own, running); err != nil {
		return in, err
	}
	in.keepLogNames(s, own, running)
	if err := in.addOtherLosses(ctx, s, running, env); err != nil {
		return in, err
	}
	discarded := func(name string) bool {
		return slices.ContainsFunc(discard, func(d string) bool { return option.Name(d) == name })
	}
	if running["skip_networking"] != "ON" && !discarded("bind_address") {
		in.BindAddress = cmp.Or(running["bind_address"], "*") // MariaDB shows no value if it listens on all addresses
	}
	in.Options = slices.DeleteFunc(in.Options, func(i Inherited) bool { return discarded(i.Name()) })
	in.Lost = slices.DeleteFunc(in.Lost, func(l Loss) bool { return discarded(l.Name) })
	return in, nil
}

func (in *Inheritance) lose(name, what, fix string) { in.Lost = append(in.Lost, Loss{name, what, fix}) }

func (in *Inheritance) keep(arg string, own []string, dynamic bool) {
	i := Inherited{Option: arg, Dynamic: dynamic}
	if arg == maskedOption {
		in.lose(i.Name(), "mysqld --print-defaults hides options whose names begin with password, such as password_history",
			"set mysql.defaults_file to the option file that contains them")
		return
	}
	if option.Option(arg).IsSecret() {
		in.lose(i.Name(), "the value is a secret, and ha does not put secrets on a command line", "add the option to the file named by mysql.defaults_file")
		return
	}
	if o, named := option.Parse(own)[i.Name()]; named {
		text := o.Text()
		i.Configured = &text
	}
	in.Options = append(in.Options, i)
}

// addOptions records the options from mysqld's command line and from option files that ha does not read.
func (in *Inheritance) addOptions(ctx context.Context, c Config, own, args []string) error {
	var line, defaults []string
	for _, arg := range afterProgram(args) {
		switch last := len(line) - 1; {
		case arg == "--no-defaults", strings.HasPrefix(arg, "--defaults-"):
			defaults = append(defaults, arg)
		case !strings.HasPrefix(arg, "-") && last >= 0 && !strings.Contains(line[last], "="): // --name value
			line[last] += "=" + arg
		default:
			line = append(line, arg)
		}
	}
	var files []string
	if !slices.Contains(defaults, "--no-defaults") {
		var err error
		files, err = printDefaults(ctx, c.Mysqld, defaults...)
		if err != nil && c.DefaultsFile == "" { // with mysql.defaults_file set, assume that mysqld named the same file by a relative path
			return err
		}
	}
	values := option.Parse(own)
	for n, arg := range slices.Concat(files, line) {
		o := option.Option(arg)
		name := o.Name()
		named := values.Has(name)
		switch {
		case !strings.HasPrefix(arg, "--"), !inheritable(name):
		case o.IsRepeatable():
			if !slices.Contains(own, arg) && !strings.Contains(arg, "semisync_") {
				in.keep(arg, own, false)
			}
		case named && n < len(files): // an option in ha's configuration overrides the same option in mysqld's own option files
		case !named || values.Value(name) != o.Value() || slices.ContainsFunc(in.Options, func(i Inherited) bool { return i.Name() == name }):
			in.keep(arg, own, false)
		}
	}
	return nil
}

// afterProgram returns the arguments of mysqld itself. A dynamic loader that runs it has arguments
// of its own before the path of the program.
func afterProgram(args []string) []string {
	for i := len(args) - 1; i > 0; i-- {
		if info, err := os.Stat(args[i]); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return args[i+1:]
		}
	}
	return args[min(1, len(args)):]
}

// addVariables records the variables that were changed with SET GLOBAL, so that a restart keeps them.
func (in *Inheritance) addVariables(ctx context.Context, s *StartOptions, own []string, running map[string]string) error {
	if !s.conn.flavor().ShowsChanges(running) {
		in.Changes = append(in.Changes, "variables set with SET GLOBAL cannot be detected without performance_schema, and are not kept")
		return nil
	}
	// Compare each value with its value at startup, because performance_schema reports DYNAMIC even after SET SESSION.
	changed, persisted, err := s.conn.flavor().ChangedVariables(ctx, s.conn.read)
	if err != nil {
		return err
	}
	configured := option.Parse(slices.Concat(own, inheritedArgs(in.Options)))
	var names, given []string
	for _, name := range changed {
		if _, global := running[name]; !global || !inheritable(name) || variable.ReservedReason(name) != "" || isFilter(name) {
			continue
		}
		names = append(names, name)
		if o, named := configured[variable.Option(name)]; named && !o.IsSecret() {
			given = append(given, strings.TrimSuffix(string(o.Loose()), "="))
		}
	}
	atStart, err := startValues(ctx, s.cfg.Mysqld, given)
	if err != nil {
		return err
	}
	atStart["default_time_zone"] = cmp.Or(configured.Text("default_time_zone"), "SYSTEM")
	for _, name := range names {
		value := running[name]
		start, builtIn := atStart[variable.Option(name)]
		switch stored, isPersisted := persisted[name]; {
		case isPersisted && !sameSetting(stored, value):
			in.lose(name, fmt.Sprintf("the current value is %q, but the persisted value is %q", value, stored), "run SET PERSIST with the correct value")
		case isPersisted, builtIn && sameSetting(start, value),
			variable.DefaultWithoutOption(name) != "" && sameSetting(variable.DefaultWithoutOption(name), value):
		case utf8.RuneCountInString(value) >= shownLength:
			in.lose(name, "SHOW VARIABLES truncates the value, so ha cannot read all of it",
				s.persistAdvice("set the variable with SET PERSIST, or put it into my.cnf and restart mysqld",
					"put the variable into my.cnf and restart mysqld"))
		default: // use --loose, because a later MySQL version or a new data directory may not know the variable
			in.keep("--loose-"+variable.Option(name)+"="+value, own, true)
		}
	}
	in.dropAliases()
	return nil
}

// isFilter reports whether a variable is a replication filter. Its value is a list, which the option does not accept.
func isFilter(name string) bool { return filterVariable.MatchString(name) }

var filterVariable = regexp.MustCompile(`^replicate_(do|ignore|wild|rewrite)_`)

// keepLogNames records the name of a binary log that the server has derived from its other options, as MariaDB
// does from log_basename or pid_file. Under another name it would start a new log, and forget its GTIDs.
func (in *Inheritance) keepLogNames(s *StartOptions, own []string, running map[string]string) {
	all := option.Parse(slices.Concat(own, inheritedArgs(in.Options)))
	if now := running["log_bin_basename"]; all.Has("log_bin") && all.Text("log_bin") == "" && filepath.IsAbs(now) &&
		s.files.relative(now) != s.files.wantedBinary(all).Base {
		in.Options = slices.DeleteFunc(in.Options, func(i Inherited) bool { return i.Name() == "log_bin" })
		in.keep("--log-bin="+s.files.relative(now), own, false)
	}
}

// dropAliases keeps only one name of a variable that MySQL has renamed (slave to replica, master to source):
// the configured name, or else the new one. If both were inherited, the second would still override my.cnf
// after the operator has set the variable there.
func (in *Inheritance) dropAliases() {
	renamed := strings.NewReplacer("slave", "replica", "master", "source")
	drop := make(map[string]bool)
	for _, old := range in.Options {
		name := renamed.Replace(old.Name())
		switch {
		case name == old.Name() || !slices.ContainsFunc(in.Options, func(i Inherited) bool { return i.Dynamic && i.Name() == name }):
		case old.Configured != nil:
			drop[name] = true
		default:
			drop[old.Name()] = true
		}
	}
	in.Options = slices.DeleteFunc(in.Options, func(i Inherited) bool { return i.Dynamic && drop[i.Name()] })
}

// startValues returns the value that each built-in option would have if mysqld were started with args.
func startValues(ctx context.Context, mysqld string, args []string) (map[string]string, error) {
	out, err := exec.CommandContext(ctx, mysqld, slices.Concat([]string{"--no-defaults"}, args, []string{"--verbose", "--help"})...).Output()
	_, table, found := strings.Cut(string(out), "\nVariables (--variable-name=value)")
	if !found {
		return nil, fmt.Errorf("%s --verbose --help lists no variables: %w", mysqld, cmp.Or(err, ErrUnsupported))
	}
	values := make(map[string]string)
	for line := range strings.Lines(table) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[option.Name(name)] = strings.TrimPrefix(strings.TrimSpace(value), "(No default value)")
	}
	return values, nil
}

var trailingZeros = regexp.MustCompile(`^(-?\d+)(?:\.0*|(\.\d*[1-9])0*)$`)

func sameSetting(a, b string) bool {
	return a == b || a != "" && b != "" && datadir.SameValue(trailingZeros.ReplaceAllString(a, "$1$2"), trailingZeros.ReplaceAllString(b, "$1$2"))
}

// persistAdvice chooses between the advice for a server with SET PERSIST and for one without.
func (s *StartOptions) persistAdvice(with, without string) string {
	if s.conn.flavor().Has(flavor.Persist) {
		return with
	}
	return without
}

// addOtherLosses records the other things that a restart by ha would change, such as the MySQL version or the port.
func (in *Inheritance) addOtherLosses(ctx context.Context, s *StartOptions, running map[string]string, env []string) error {
	installed, err := s.installed(ctx)
	if err != nil {
		return err
	}
	if now, next := s.conn.flavor().Series(), installed.Series(); now != next {
		in.lose("version",
			fmt.Sprintf("the server runs %s %s, and %s would convert its data to %s irreversibly", s.conn.flavor().Product(), now, s.cfg.Mysqld, next),
			"set mysql.mysqld")
	}
	if port := running["port"]; running["skip_networking"] != "ON" && port != fmt.Sprint(s.cfg.Port) {
		in.lose("port", fmt.Sprintf("the server listens on port %s, but would listen on %d after a restart", port, s.cfg.Port), "set mysql.port")
	}
	if i := slices.IndexFunc(env, func(e string) bool { return strings.HasPrefix(e, "TZ=") }); i >= 0 &&
		running["time_zone"] == "SYSTEM" && env[i] != "TZ="+os.Getenv("TZ") {
		in.lose("time_zone", "the time zone comes from "+env[i]+" in the environment of mysqld",
			s.persistAdvice("SET PERSIST time_zone", "SET GLOBAL time_zone"))
	}
	if !s.conn.flavor().ShowsChanges(running) {
		return nil
	}
	volatile, err := s.conn.flavor().VolatileState(ctx, s.conn.read)
	if volatile.XProtocol > 0 {
		in.lose("mysqlx", "clients have used the X Protocol, which ha disables", "switch those clients to the classic protocol")
	}
	if volatile.Filters > 0 {
		in.lose("replication_filters", "filters that were set at run time do not survive a restart", "put the filters into my.cnf and restart mysqld")
	}
	if volatile.MemoryTables > 0 {
		in.Changes = append(in.Changes, fmt.Sprintf("the restart empties the server's MEMORY tables (%d)", volatile.MemoryTables))
	}
	return err
}
