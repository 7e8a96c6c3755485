package mysqlctl

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/option"
	"ha/mysqlctl/optionfile"
	"ha/mysqlctl/variable"
)

// NextOptions returns the user's options for the next start, by variable name. An option without a value is ON, and
// the values of a repeatable option are joined with commas. The values may be credentials.
func NextOptions(ctx context.Context, c Config) (map[string]string, error) {
	own, inherited, err := configuredArgs(ctx, c)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, arg := range slices.Concat(optionfile.Masked(c.DefaultsFile), own, inheritedArgs(inherited)) {
		if arg == maskedOption {
			continue
		}
		o := option.Option(arg)
		name, value := o.Name(), o.Value()
		if earlier, named := values[name]; named && o.IsRepeatable() {
			value = earlier + "," + value
		}
		values[name] = value
	}
	return values, nil
}

var plainVariableName = regexp.MustCompile(`^[a-z]\w*$`)

// KnownGlobals is like Globals, but omits the variables that this server does not have, and those of components.
func (s *Monitor) KnownGlobals(ctx context.Context, names ...string) (map[string]string, error) {
	var known []string
	for _, name := range names {
		has, err := s.conn.flavor().HasVariable(ctx, s.conn.read, name)
		if err != nil {
			return nil, err
		}
		if has && plainVariableName.MatchString(name) {
			known = append(known, name)
		}
	}
	values, err := s.Globals(ctx, known...)
	delete(values, "kind")
	return values, err
}

// Effective is like [NextOptions], with the values of SET PERSIST and of the inherited variables that have no option. It
// omits the options of the data and the application that the running server does not know.
func (s *StartOptions) Effective(ctx context.Context) (map[string]string, error) {
	values, err := NextOptions(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	for _, i := range s.cfg.Inherited {
		if !i.IsOption() {
			values[i.Name()] = option.Option(i.Option).Text()
		}
	}
	own, inherited, err := configuredArgs(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	args := append(own, inheritedArgs(inherited)...)
	if _, named := values[optimizerSwitch]; named {
		values[optimizerSwitch] = mergedFlags(args, optimizerSwitch)
	}
	running, err := s.conn.allVariables(ctx)
	if err != nil {
		return nil, err
	}
	for name := range running {
		if value, found := s.Persisted(variable.Option(name)); found {
			values[variable.Option(name)] = value
		}
	}
	builtIn, err := startValues(ctx, s.cfg.Mysqld, nil)
	configured := option.Parse(args)
	maps.DeleteFunc(values, func(name, _ string) bool {
		_, isOption := builtIn[name]
		isVariable := slices.ContainsFunc(variable.SetBy(name), func(v string) bool { _, has := running[v]; return has })
		return variable.Travels(name) && (!isOption && !isVariable || configured[name].Prefix() == "autoset")
	})
	return values, err
}

const optimizerSwitch = "optimizer_switch"

// mergedFlags returns the value of an option of which each use changes only the flags that it names.
func mergedFlags(args []string, name string) string {
	flags := map[string]string{}
	for _, arg := range args {
		if option.Name(arg) != name {
			continue
		}
		for flag := range strings.SplitSeq(strings.ToLower(option.Option(arg).Text()), ",") {
			key, _, _ := strings.Cut(flag, "=")
			flags[key] = flag
		}
	}
	return strings.Join(slices.Sorted(maps.Values(flags)), ",")
}

// Variables returns all global variables, as SHOW VARIABLES prints them.
func (s *Monitor) Variables(ctx context.Context) (map[string]string, error) {
	return s.conn.allVariables(ctx)
}

func (s *Connections) allVariables(ctx context.Context) (map[string]string, error) {
	return flavor.Querier(s.read).Pairs(ctx, "SHOW GLOBAL VARIABLES")
}
