package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
)

// Inheritance is what a running server has beyond the configuration that ha would start it with.
type Inheritance struct {
	// BindAddress is where it listens.
	BindAddress string      `json:"bind_address,omitempty"`
	Options     []Inherited `json:"options,omitempty"`
	// Lost is what a restart by ha cannot preserve.
	Lost []Loss `json:"-"`
	// Changes are harmless enough to be mentioned only.
	Changes []string `json:"-"`
}

// Loss is something that a restart would drop, and how the user can keep it.
type Loss struct{ Name, What, Fix string }

func (l Loss) String() string { return l.Name + " (" + l.What + ": " + l.Fix + ")" }

// shownLength is the length at which SHOW VARIABLES truncates a value.
const shownLength = 1024

// setOnly are the global variables that have no option, with their defaults.
var setOnly = map[string]string{
	"foreign_key_checks": "ON", "unique_checks": "ON", "sql_auto_is_null": "OFF", "sql_buffer_result": "OFF", "sql_log_off": "OFF",
	"sql_notes": "ON", "sql_quote_show_create": "ON", "sql_safe_updates": "OFF", "sql_select_limit": "18446744073709551615",
	"sql_warnings": "OFF", "profiling": "OFF", "keyring_operations": "ON", "default_collation_for_utf8mb4": "utf8mb4_0900_ai_ci",
}

var (
	// notInherited are options of one start or one installation, variables that follow from
	// others, and variables that trigger an action.
	notInherited = regexp.MustCompile(`^(no_defaults|defaults_.*|daemonize|console|gdb|basedir|plugin_dir|upgrade|initialize.*|skip_networking|skip_grant_tables|` +
		`innodb_force_recovery|mysqlx.*|(character_set|collation)_(client|connection|results|database)|sql_big_selects|rbr_exec_mode|` +
		`max_insert_delayed_threads|.*_now|.*_abort|innodb_monitor_(disable|reset.*)|innodb_fast_shutdown|innodb_ft_aux_table|clone_valid_donor_list)$`)
	// placements are set by ha, which takes their configured value into account.
	placements = []string{"log_bin", "log_bin_index", "relay_log", "relay_log_index", "server_id"}
)

func inheritable(name string) bool {
	return slices.Contains(placements, name) || overrideReason(name) == "" && !notInherited.MatchString(name)
}

// Inheritance compares a server opened by Inspect with the Config given there. args and env are those
// of its process. Settings named in discard are omitted.
func (s *startOptions) Inheritance(ctx context.Context, args, env, discard []string) (Inheritance, error) {
	var in Inheritance
	c := s.cfg
	c.Inherited = nil
	own, _, err := configuredArgs(ctx, c)
	if err != nil {
		return in, err
	}
	rows, err := s.conn.textRows(ctx, "SHOW GLOBAL VARIABLES")
	if err != nil {
		return in, err
	}
	running := pairs(rows)
	if err := in.addOptions(ctx, c, own, args); err != nil {
		return in, err
	}
	if err := in.addVariables(ctx, s, own, running); err != nil {
		return in, err
	}
	if _, named := options(append(inheritedArgs(in.Options), own...))["event_scheduler"]; !named && c.DefaultsFile == "" && running["event_scheduler"] == "ON" {
		in.keep("--event-scheduler=ON", own, false) // without a my.cnf ha switches it off
	}
	if err := in.addRest(ctx, s, running, env); err != nil {
		return in, err
	}
	discarded := func(name string) bool {
		return slices.ContainsFunc(discard, func(d string) bool { return optionName(d) == name })
	}
	if running["skip_networking"] != "ON" && !discarded("bind_address") {
		in.BindAddress = running["bind_address"]
	}
	in.Options = slices.DeleteFunc(in.Options, func(i Inherited) bool { return discarded(i.Name()) })
	in.Lost = slices.DeleteFunc(in.Lost, func(l Loss) bool { return discarded(l.Name) })
	return in, nil
}

func pairs(rows [][]string) map[string]string {
	all := make(map[string]string, len(rows))
	for _, v := range rows {
		all[v[0]] = v[1]
	}
	return all
}

func (in *Inheritance) lose(name, what, fix string) { in.Lost = append(in.Lost, Loss{name, what, fix}) }

func (in *Inheritance) keep(option string, own []string, dynamic bool) {
	i := Inherited{Option: option, Dynamic: dynamic}
	if option == maskedOption {
		in.lose(i.Name(), "options with this prefix, such as password_history, cannot be read from an option file", "set mysql.defaults_file to that file")
		return
	}
	if IsSecretOption(option) {
		in.lose(i.Name(), "a secret, which ha does not put on a command line", "add it to mysql.defaults_file")
		return
	}
	if value, named := options(own)[i.Name()]; named {
		i.Configured = &value
	}
	in.Options = append(in.Options, i)
}

// addOptions keeps the options of the command line, and those of option files that ha does not read.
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
		if err != nil && c.DefaultsFile == "" { // otherwise it is taken to be that file, by a relative path
			return err
		}
	}
	values := options(own)
	for n, arg := range slices.Concat(files, line) {
		name := optionName(arg)
		value, named := values[name]
		switch {
		case !strings.HasPrefix(arg, "--"), !inheritable(name):
		case repeatable(name):
			if !slices.Contains(own, arg) && !strings.Contains(arg, "semisync_") {
				in.keep(arg, own, false)
			}
		case named && n < len(files): // the configured file replaces the other one
		case !named || value != options([]string{arg})[name] || slices.ContainsFunc(in.Options, func(i Inherited) bool { return i.Name() == name }):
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

// addVariables keeps the variables that were changed with SET GLOBAL.
func (in *Inheritance) addVariables(ctx context.Context, s *startOptions, own []string, running map[string]string) error {
	if running["performance_schema"] != "ON" || !s.conn.lastInfo().Flavor.Has(flavor.VariableSources) {
		in.Changes = append(in.Changes, "variables set with SET GLOBAL cannot be detected without performance_schema, and are not kept")
		return nil
	}
	// SET SESSION marks a variable as DYNAMIC too, so the values decide.
	changed, persisted, err := s.conn.lastInfo().Flavor.ChangedVariables(ctx, s.conn.read)
	if err != nil {
		return err
	}
	asOption := func(name string) string {
		return cmp.Or(map[string]string{"time_zone": "default_time_zone"}[name], name)
	}
	configured := options(slices.Concat(own, inheritedArgs(in.Options)))
	var names, given []string
	for _, name := range changed {
		if _, global := running[name]; !global || !inheritable(name) || ReservedReason(name) != "" {
			continue
		}
		names = append(names, name)
		if value, named := configured[asOption(name)]; named && !IsSecretOption(name+"="+value) {
			given = append(given, strings.TrimSuffix("--loose-"+asOption(name)+"="+value, "="))
		}
	}
	atStart, err := startValues(ctx, s.cfg.Mysqld, given)
	if err != nil {
		return err
	}
	atStart["default_time_zone"] = cmp.Or(configured["default_time_zone"], "SYSTEM")
	for _, name := range names {
		value, option := running[name], asOption(name)
		start, builtIn := atStart[option]
		switch stored, isPersisted := persisted[name]; {
		case isPersisted && !sameSetting(stored, value):
			in.lose(name, fmt.Sprintf("it is %q, and persisted as %q", value, stored), "SET PERSIST the value that it should have")
		case isPersisted, builtIn && sameSetting(start, value), setOnly[name] != "" && sameSetting(setOnly[name], value):
		case utf8.RuneCountInString(value) >= shownLength:
			in.lose(name, "its value is too long to be read in full", "SET PERSIST it, or put it into my.cnf and restart mysqld")
		default: // a later series may lack the variable, and a new data directory its plugin or component
			in.keep("--loose-"+option+"="+value, own, true)
		}
	}
	in.dropAliases()
	return nil
}

// dropAliases keeps one name of a variable that has two: the configured one, or else the new one.
// The other would go on overriding my.cnf after the user has set the variable there.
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

// startValues returns the value of each built-in option after mysqld has read the given ones.
func startValues(ctx context.Context, mysqld string, args []string) (map[string]string, error) {
	out, err := exec.CommandContext(ctx, mysqld, slices.Concat([]string{"--no-defaults"}, args, []string{"--verbose", "--help"})...).Output()
	_, table, found := strings.Cut(string(out), "\nVariables (--variable-name=value)")
	if !found {
		return nil, fmt.Errorf("%s --verbose --help lists no variables: %w", mysqld, cmp.Or(err, ErrUnsupported))
	}
	values := make(map[string]string)
	for line := range strings.Lines(table) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		values[strings.ReplaceAll(name, "-", "_")] = strings.TrimPrefix(strings.TrimSpace(value), "(No default value)")
	}
	return values, nil
}

var trailingZeros = regexp.MustCompile(`^(-?\d+)(?:\.0*|(\.\d*[1-9])0*)$`)

func sameSetting(a, b string) bool {
	return a == b || a != "" && b != "" && datadir.SameValue(trailingZeros.ReplaceAllString(a, "$1$2"), trailingZeros.ReplaceAllString(b, "$1$2"))
}

// addRest records the losses that no option can prevent.
func (in *Inheritance) addRest(ctx context.Context, s *startOptions, running map[string]string, env []string) error {
	installed, err := s.installed(ctx)
	if err != nil {
		return err
	}
	if now, next := s.conn.lastInfo().Flavor.Series(), installed.Series(); now != next {
		in.lose("version", fmt.Sprintf("it is MySQL %s, and %s would convert its data to %s irreversibly", now, s.cfg.Mysqld, next), "set mysql.mysqld")
	}
	if port := running["port"]; running["skip_networking"] != "ON" && port != fmt.Sprint(s.cfg.Port) {
		in.lose("port", fmt.Sprintf("it listens on port %s, but would listen on %d", port, s.cfg.Port), "set mysql.port")
	}
	if i := slices.IndexFunc(env, func(e string) bool { return strings.HasPrefix(e, "TZ=") }); i >= 0 && running["time_zone"] == "SYSTEM" && env[i] != "TZ="+os.Getenv("TZ") {
		in.lose("time_zone", "it comes from "+env[i]+" in the environment of mysqld", "SET PERSIST time_zone")
	}
	if running["performance_schema"] != "ON" || !s.conn.lastInfo().Flavor.Has(flavor.VariableSources) {
		return nil
	}
	volatile, err := s.conn.lastInfo().Flavor.VolatileState(ctx, s.conn.read)
	if volatile.XProtocol > 0 {
		in.lose("mysqlx", "clients have used the X Protocol, which ha disables", "move them to the classic protocol")
	}
	if volatile.Filters > 0 {
		in.lose("replication_filters", "CHANGE REPLICATION FILTER does not survive a restart", "put the filters into my.cnf and restart mysqld")
	}
	if volatile.MemoryTables > 0 {
		in.Changes = append(in.Changes, fmt.Sprintf("the restart empties its MEMORY tables (%d)", volatile.MemoryTables))
	}
	return err
}
