// This file gives restored data the options that belong to them and to their application.

package backup

import (
	"maps"
	"strings"

	"ha/internal/config"
	"ha/internal/settings"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
)

// withTableOptions gives a server the record's options that shape tables, unless its host has cluster-wide options
// already. The server that replays logs takes no others from the store, because they may not suit its host.
func (r ClusterRecord) withTableOptions(c mysqlctl.Config) mysqlctl.Config {
	if len(c.SharedArgs()) > 0 {
		return c
	}
	set, _ := new(config.Config).SharedOptions(r.Settings[settings.Hosts]) // the set is complete even with an error
	maps.DeleteFunc(set, func(name string, _ option.Option) bool { return !variable.ShapesTables(name) })
	c.Shared = func() option.Set { return set }
	return c
}

// travellingOptions returns the settings of a cluster that is only a copy: the options of the data and the application.
func (r ClusterRecord) travellingOptions() ([]raftfsm.SharedRecord, error) {
	values := maps.Clone(r.Settings[settings.Hosts])
	maps.DeleteFunc(values, func(key, _ string) bool {
		name, isOption := strings.CutPrefix(key, config.OptionPrefix)
		return !isOption || !variable.Travels(name)
	})
	return settings.FirstHosts(values)
}

// fixedOptions returns the options with which the data of the chosen backup were created.
func (m *Restored) fixedOptions() option.Set {
	set := option.Parse(m.Options)
	maps.DeleteFunc(set, func(name string, _ option.Option) bool { return variable.FixedDefault(name) == "" })
	return set
}
