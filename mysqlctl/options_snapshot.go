package mysqlctl

import (
	"context"
	"regexp"
	"slices"

	"ha/mysqlctl/option"
)

// NextOptions returns the user's options for the next start, by variable name. An option without a value is ON, and
// the values of a repeatable option are joined with commas. The values may be credentials.
func NextOptions(ctx context.Context, c Config) (map[string]string, error) {
	own, inherited, err := configuredArgs(ctx, c)
	if err != nil {
		return nil, err
	}
	var files optionFiles
	files.read(c.DefaultsFile, 0)
	values := map[string]string{}
	for _, arg := range slices.Concat(files.masked, own, inheritedArgs(inherited)) {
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
