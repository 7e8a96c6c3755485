// This file gives new and copied data the options with which the original was created, whatever this host's my.cnf says.

package mysqlctl

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"ha/internal/statefile"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
)

// dataOptionsRecord is the content of [statefile.DataOptions].
type dataOptionsRecord struct {
	Options []Inherited `json:"options"`
}

// FixedOptions returns the running server's values of [variable.Fixed].
func (s *Monitor) FixedOptions(ctx context.Context) (option.Set, error) {
	values, err := s.KnownGlobals(ctx, variable.Fixed()...)
	set := option.Set{}
	for name, value := range values {
		set[name] = option.New(name, value)
	}
	return set, err
}

// RecordDataOptions stores the options that the restored data in dir need, for their first start.
func RecordDataOptions(dir string, options option.Set) error {
	record := dataOptionsRecord{Options: []Inherited{}}
	for _, o := range slices.Sorted(maps.Values(options)) {
		record.Options = append(record.Options, Inherited{Option: string(o)})
	}
	return statefile.DataOptions.In(dir).WriteJSON(record)
}

// dataOptions returns the options that the data need in addition to the configured ones. Once a server has run on the
// data, each lasts until the operator changes its configured value.
func dataOptions(c Config, configured option.Set) ([]Inherited, error) {
	if c.DataDir == "" {
		return nil, nil
	}
	record, found, err := statefile.ReadJSON[dataOptionsRecord](statefile.DataOptions.In(c.DataDir))
	if err != nil && found {
		return nil, fmt.Errorf("read the options that the data need: %w", err)
	}
	if hasStarted(c.DataDir) {
		return slices.DeleteFunc(record.Options, func(i Inherited) bool { return !i.appliesTo(configured) }), nil
	}
	needed := option.Parse(inheritedArgs(record.Options))
	if !found && c.DataOptions != nil {
		needed = c.DataOptions()
	}
	return lackingIn(configured, needed), nil
}

// lackingIn returns the needed options to which the configuration gives another value.
func lackingIn(configured, needed option.Set) (lacking []Inherited) {
	for _, name := range variable.Fixed() {
		want, have := needed.Text(name), variable.FixedDefault(name)
		i := Inherited{Option: string(needed[name])}
		if o, named := configured[name]; named {
			have, i.Configured = o.Value(), new(o.Text())
		}
		namesHostFiles := name == "innodb_data_file_path" && (i.Configured != nil || strings.Contains(want, "/"))
		if want != "" && !namesHostFiles && !SameOptionValue(want, have) {
			lacking = append(lacking, i)
		}
	}
	return lacking
}

// SameOptionValue reports whether two values of an option mean the same.
func SameOptionValue(a, b string) bool {
	x, _ := asNumber(a)
	y, _ := asNumber(b)
	return sameSetting(cmp.Or(x, a), cmp.Or(y, b))
}

// newDataOptions returns a function that records the options of data on which no server has run yet. Call it before
// the data stop looking new, or else right after that.
func (s *Files) newDataOptions(ctx context.Context) (record func() error, err error) {
	if s.hasStarted() {
		return func() error { return nil }, nil
	}
	own, inherited, err := hostArgs(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	needed, err := dataOptions(s.cfg, option.Parse(append(own, inheritedArgs(inherited)...)))
	return func() error {
		file := statefile.DataOptions.In(s.cfg.DataDir)
		if len(needed) == 0 {
			return os.RemoveAll(file.String())
		}
		return file.WriteJSON(dataOptionsRecord{needed})
	}, err
}
