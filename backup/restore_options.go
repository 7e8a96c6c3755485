// This file gives restored data the options that belong to them and to their application. A backup records what its
// donor ran with, so it does not matter whether the original had an option from my.cnf or from the cluster.

package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"ha/internal/config"
	"ha/internal/settings"
	"ha/mysqlctl"
	"ha/mysqlctl/option"
	"ha/mysqlctl/variable"
	"ha/raftfsm"
	"ha/xtra"
)

// behaviour describes the donor's server for a backup. A backup without that is better than none.
func (d *Donor) behaviour(ctx context.Context, m *xtra.Manifest) *mysqlctl.Behaviour {
	live, err := d.live(ctx)
	if err == nil {
		defer live.Connections.Close()
		var b mysqlctl.Behaviour
		if b, err = live.Behaviour(ctx, m.Began.UTC().Year()); err == nil {
			return &b
		}
	}
	d.Log.Warn("the backup lacks the server's options, so a restore brings back only the cluster-wide ones", "err", err)
	return nil
}

// TableVariables returns the values with which the logs after a backup are replayed, or nil if it has recorded none.
func (k *Stored) TableVariables() map[string]string {
	if server := decodeRecord(k.ClusterRecord).Server; server != nil {
		return server.TableVariables
	}
	return nil
}

// withTableOptions gives the server that replays logs the options that shaped tables at the time of the backup. For an
// older backup, they come from the host's cluster-wide options or else the latest record. That server takes no others
// from the store, because they may not suit its host.
func (r ClusterRecord) withTableOptions(c mysqlctl.Config, m *xtra.Manifest) mysqlctl.Config {
	set := option.Parse(c.SharedArgs())
	if len(set) == 0 {
		set, _ = new(config.Config).SharedOptions(r.Settings[settings.Hosts]) // the set is complete even with an error
		maps.DeleteFunc(set, func(name string, _ option.Option) bool { return !variable.ShapesTables(name) })
	}
	if then := decodeRecord(m.ClusterRecord).Server; then != nil {
		for name, value := range then.TableVariables {
			set[variable.Option(name)] = option.New(variable.Option(name), value).Loose()
		}
	}
	c.Shared = func() option.Set { return set }
	return c
}

// hostOptions returns the options of this host's mysqld. If they cannot be read, its start says why.
func (r *Restore) hostOptions(ctx context.Context) map[string]string {
	values, _ := mysqlctl.NextOptions(ctx, r.Server)
	return values
}

// lackedOptions returns, as cluster-wide settings, the options that the donor had from its host and that this host lacks.
func lackedOptions(backup ClusterRecord, host map[string]string) map[string]string {
	lacked := map[string]string{}
	if backup.Server == nil {
		return lacked
	}
	for name, value := range backup.Server.Options {
		key, setting := config.OptionPrefix+name, cmp.Or(value, config.EmptyValue)
		_, wasShared := backup.Settings[settings.Hosts][key] // the latest record says whether it still is
		_, refused := new(config.Config).SharedOptions(map[string]string{key: setting})
		own, has := host[name]
		same := has && mysqlctl.SameOptionValue(own, value)
		if !wasShared && !same && refused == nil && variable.FixedDefault(name) == "" {
			lacked[key] = setting
		}
	}
	return lacked
}

// inheritedRecord returns the original's latest record, with the options that this host lacks among its settings.
func (r *Restore) inheritedRecord(ctx context.Context, m *Restored) ClusterRecord {
	record := r.catalog.records[r.chosen.Cluster]
	shared := record.Settings[settings.Hosts]
	values := lackedOptions(decodeRecord(m.ClusterRecord), r.hostOptions(ctx))
	maps.DeleteFunc(values, func(key, _ string) bool { return shared[key] != "" })
	if len(values) == 0 {
		return record
	}
	r.note("the new cluster gets these options of the original's hosts as cluster-wide settings: " + strings.Join(slices.Sorted(maps.Keys(values)), ", "))
	maps.Copy(values, shared)
	sections := map[string]map[string]string{}
	maps.Copy(sections, record.Settings)
	sections[settings.Hosts], record.Settings = values, sections
	return record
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
