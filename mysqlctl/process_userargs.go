package mysqlctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// Inherited is a setting that a server had when ha took it over, but that was in neither my.cnf nor Options.
type Inherited struct {
	// Option is the setting as a command-line option.
	Option string `json:"option"`
	// Configured is the value that my.cnf or Options gave this setting when ha took the server over, if
	// any. Once the operator changes that value, the inherited setting no longer applies.
	Configured *string `json:"configured,omitempty"`
	// Dynamic means that the setting was made with SET GLOBAL.
	Dynamic bool `json:"dynamic,omitempty"`
}

// Name returns the name of the MySQL variable that the inherited option sets.
func (i Inherited) Name() string { return option.Name(i.Option) }

// IsOption reports whether the setting can be given on the command line, as opposed to only with SET.
func (i Inherited) IsOption() bool { return variable.DefaultWithoutOption(i.Name()) == "" }

func (i Inherited) appliesTo(own option.Set) bool {
	kept := option.Option(i.Option)
	switch now, named := own[kept.Name()]; {
	case kept.IsRepeatable():
		return true
	case i.Configured != nil:
		return named && now.Text() == *i.Configured
	default: // older releases did not record a configured option that had another prefix
		return !named || now.Prefix() != kept.Prefix()
	}
}

// WithOptions returns the configuration with more options added, and drops the inherited settings that they replace.
func (c Config) WithOptions(more ...string) Config {
	named := option.Parse(more)
	c.Options = slices.Concat(c.Options, more)
	c.Inherited = slices.DeleteFunc(slices.Clone(c.Inherited), func(i Inherited) bool {
		return named.Has(i.Name()) && !option.Option(i.Option).IsRepeatable()
	})
	return c
}

// maskedOption is what mysqld --print-defaults prints for any option whose name begins with
// "password", such as password_history.
const maskedOption = "--password=*****"

// printDefaults returns the options that mysqld reads from option files when given these arguments.
func printDefaults(ctx context.Context, mysqld string, args ...string) ([]string, error) {
	out, err := exec.CommandContext(ctx, mysqld, append(args, "--print-defaults")...).Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		err = fmt.Errorf("%w: %s", err, strings.Join(strings.Fields(string(exit.Stderr)), " "))
	}
	if err != nil {
		return nil, fmt.Errorf("%s --print-defaults: %w", mysqld, err)
	}
	return printedArgs(out), nil
}

func printedArgs(out []byte) (args []string) {
	_, list, _ := strings.Cut(string(out), "\n--")      // skip the introductory sentence that mysqld prints
	for option := range strings.SplitSeq(list, " --") { // values may have spaces
		if option = strings.TrimSpace(option); option != "" {
			args = append(args, "--"+option)
		}
	}
	return args
}

// configuredArgs is like hostArgs, and adds the options that the data need to the inherited ones.
func configuredArgs(ctx context.Context, c Config) (own []string, inherited []Inherited, err error) {
	if own, inherited, err = hostArgs(ctx, c); err != nil {
		return nil, nil, err
	}
	needed, err := dataOptions(c, option.Parse(slices.Concat(own, inheritedArgs(inherited))))
	return own, append(inherited, needed...), err
}

// hostArgs returns the options of my.cnf, Shared and Options, and the inherited ones that apply.
func hostArgs(ctx context.Context, c Config) (own []string, inherited []Inherited, err error) {
	if c.DefaultsFile != "" {
		if own, err = printDefaults(ctx, c.Mysqld, "--defaults-file="+c.DefaultsFile); err != nil {
			return nil, nil, err
		}
	}
	shared := c.SharedArgs()
	own, c.Inherited = append(own, shared...), c.WithOptions(shared...).Inherited
	own = append(own, c.Options...)
	values := option.Parse(own)
	return own, slices.DeleteFunc(slices.Clone(c.Inherited), func(i Inherited) bool { return !i.appliesTo(values) }), nil
}

// configured returns the options that my.cnf, Options and Inherited give, by variable name.
func configured(ctx context.Context, c Config) (option.Set, error) {
	own, inherited, err := configuredArgs(ctx, c)
	return option.Parse(append(own, inheritedArgs(inherited)...)), err
}

func inheritedArgs(all []Inherited) (args []string) {
	for _, i := range all {
		if i.IsOption() {
			args = append(args, i.Option)
		}
	}
	return args
}

// userOptions returns the configured and inherited options for building a command line. It ignores an
// unreadable my.cnf, because Start reports that error.
func (s *StartOptions) userOptions() (own []string, inherited []Inherited) {
	ctx, cancel := context.WithTimeout(context.Background(), printDefaultsTimeout)
	defer cancel()
	own, inherited, _ = configuredArgs(ctx, s.cfg)
	return own, inherited
}

// userArgs returns the mysqld arguments that come from the user's configuration, as userOptions returns it.
func (s *StartOptions) userArgs(fl flavor.Flavor, own []string, inherited []Inherited) []string {
	args := slices.Concat(s.cfg.Options, inheritedArgs(inherited))
	all := option.Parse(slices.Concat(own, args))
	if !all.Has("report_host") && s.cfg.ReportHost != "" && s.cfg.Host != "" {
		args = append(args, "--report-host="+s.cfg.ReportHost) // for SHOW REPLICAS
	}
	if startsPaused(fl, all) {
		args = append(args, "--event-scheduler=OFF")
	}
	return slices.Concat(args, s.certificateArgs(fl, all), fl.PluginOptions(all))
}

// defaultArgs returns ha's defaults for what the user has not configured. It returns none if my.cnf cannot be read,
// because they would override that file.
func (s *StartOptions) defaultArgs(fl flavor.Flavor) []string {
	ctx, cancel := context.WithTimeout(context.Background(), printDefaultsTimeout)
	defer cancel()
	all, err := configured(ctx, s.cfg)
	if err != nil {
		return nil
	}
	defaults := fl.DefaultOptions(all)
	if after, _ := fl.ConfiguredRetention(defaults); after > 0 && s.files.keepsLogsBeyond(after) {
		return slices.DeleteFunc(defaults, func(arg string) bool { return option.Name(arg) == "binlog_expire_logs_seconds" })
	}
	return defaults
}

// userInitArgs returns the first arguments for mysqld --initialize, and the options to pass on its
// standard input. That mode loads no plugins and rejects their options, so if plugins are configured,
// all options get the --loose prefix. The first real start still rejects a misspelled option.
func (s *StartOptions) userInitArgs() (args, piped []string) {
	local := *s
	local.cfg.Shared = nil // only a start can fall back from a bad one
	own, inherited := local.userOptions()
	static := inheritedArgs(slices.DeleteFunc(inherited, func(i Inherited) bool { return i.Dynamic }))
	all := slices.Concat(own, static)
	if !slices.ContainsFunc(all, func(arg string) bool {
		name := option.Name(arg)
		return strings.HasPrefix(name, "rpl_semi_sync_") || strings.HasPrefix(name, "clone_") || strings.HasPrefix(name, "plugin_load")
	}) {
		return slices.Concat(s.firstArgs(), s.cfg.Options, static), nil
	}
	args = append([]string{pipedDefaults}, s.firstArgs()[1:]...)
	for i, arg := range all {
		name := option.Name(arg)
		if name == "datadir" || name == "user" && s.cfg.User != "" || arg == maskedOption {
			continue
		}
		arg = string(option.Option(arg).Loose())
		if i < len(own)-len(s.cfg.Options) { // from my.cnf
			piped = append(piped, arg)
		} else {
			args = append(args, arg)
		}
	}
	return args, piped
}

// inheritedStatements returns SET GLOBAL statements for the inherited variables that have no
// command-line option and are not persisted.
func (s *StartOptions) inheritedStatements() string {
	var persisted map[string]any
	if text, err := os.ReadFile(filepath.Join(s.cfg.DataDir, datadir.PersistedFile)); err == nil {
		_ = json.Unmarshal(text, &persisted) // mysqld reports a damaged file
	}
	var b strings.Builder
	for _, i := range s.cfg.Inherited {
		value := option.Option(i.Option).Text()
		if _, set := datadir.PersistedValue(persisted, i.Name()); !i.IsOption() && !set && plainValue.MatchString(value) {
			fmt.Fprintf(&b, "SET GLOBAL %s = %s;\n", i.Name(), value)
		}
	}
	return b.String()
}

// bindAddress is the value of --bind-address: BindAddress, extended to include Host.
func (c Config) bindAddress() string {
	if c.BindAddress == "" || c.Host == "*" {
		return c.Host
	}
	list := strings.Split(c.BindAddress, ",")
	host, err := netip.ParseAddr(c.Host)
	switch {
	case slices.Contains(list, c.Host), c.BindAddress == "*", c.BindAddress == "::", c.BindAddress == "0.0.0.0" && (err != nil || host.Is4()):
		return c.BindAddress
	case c.BindAddress == "0.0.0.0": // a list may not contain a wildcard
		return "*"
	}
	return strings.Join(append(list, c.missingAddresses(c.Host, list)...), ",")
}

// missingAddresses returns host as an address to add to bind_address, or nil if an entry of list already resolves
// to the same address. mysqld cannot bind one address twice.
func (c Config) missingAddresses(host string, list []string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), conn.ConnectTimeout)
	defer cancel()
	wanted, _ := c.Names.Lookup(ctx, host)
	for _, entry := range list {
		have, _ := c.Names.Lookup(ctx, entry)
		if slices.ContainsFunc(have, func(a netip.Addr) bool { return slices.Contains(wanted, a) }) {
			return nil
		}
	}
	return []string{host}
}

// plainValue matches a value that needs no quotes.
var plainValue = regexp.MustCompile(`^\w+$`)
