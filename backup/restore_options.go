// This file gives restored data the options that belong to them and to their application. A backup records what its
// donor ran with, so it does not matter whether the original had an option from my.cnf or from the cluster.

package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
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

// hostOptions returns the options of this host's mysqld. They are read each time, because some come with the data.
func (r *Restore) hostOptions(ctx context.Context) map[string]string {
	values, err := mysqlctl.NextOptions(ctx, r.Server)
	if err != nil {
		r.note("warning: this host's options cannot be read, so it counts as having none: " + err.Error())
	}
	return values
}

// lacked is what a host lacks of the options that the original had from its own host.
type lacked struct {
	settings map[string]string // those that can be cluster-wide, by key
	myCnf    []string          // those that can only be in my.cnf, such as init_connect
	setOnly  []string          // variables without an option
	hidden   []string          // values with which the original's host overrode a cluster-wide setting
}

func lackedOptions(original ClusterRecord, host map[string]string) lacked {
	out := lacked{settings: map[string]string{}}
	if original.Server == nil {
		return out
	}
	wanted := maps.Clone(original.Server.Options)
	if charset := original.Server.Charset; changesCharset(charset, wanted, host) { // one of the pair is wrong without the other
		wanted = merged(wanted, charset)
		host = maps.Clone(host)
		maps.DeleteFunc(host, func(name, _ string) bool { return charset[name] != "" })
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		key, setting := config.OptionPrefix+name, cmp.Or(wanted[name], config.EmptyValue)
		shared, wasShared := original.Settings[settings.Hosts][key]
		_, refused := new(config.Config).SharedOptions(map[string]string{key: setting})
		own, has := host[name]
		switch {
		case wasShared && !mysqlctl.SameOptionValue(shared, setting):
			out.hidden = append(out.hidden, name+"="+setting+" (cluster-wide: "+shared+")")
		case wasShared, variable.FixedDefault(name) != "", has && mysqlctl.SameOptionValue(own, wanted[name]):
		case variable.DefaultWithoutOption(name) != "":
			out.setOnly = append(out.setOnly, name+"="+setting)
		case refused == nil:
			out.settings[key] = setting
		case !has: // another value is the operator's choice
			out.myCnf = append(out.myCnf, name+"="+setting)
		}
	}
	return out
}

// changesCharset reports whether the options of the original or of the host would give another character set or collation.
func changesCharset(running, original, host map[string]string) bool {
	for name, value := range running {
		if host[name] != original[name] && !mysqlctl.SameOptionValue(host[name], value) {
			return true
		}
	}
	return false
}

// merged returns a new map with the entries of both. Those of second win.
func merged[V any](first, second map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, first)
	maps.Copy(all, second)
	return all
}

// lastServer returns the original's newest record that describes its server.
func (r *Restore) lastServer(m *xtra.Manifest) ClusterRecord {
	if latest := r.catalog.records[r.chosen.Cluster]; latest.Server != nil {
		return latest
	}
	return decodeRecord(m.ClusterRecord)
}

// checkOptions names what the application would miss on this host. It refuses a replacement that lacks options which only
// its my.cnf can have.
func (r *Restore) checkOptions(ctx context.Context, m *xtra.Manifest) error {
	missing := lackedOptions(r.lastServer(m), r.hostOptions(ctx))
	if len(missing.setOnly) > 0 {
		r.note("warning: the original had these variables, which you must set again with SET GLOBAL: " + strings.Join(missing.setOnly, ", "))
	}
	if len(missing.hidden) > 0 {
		r.note("warning: the original's server had other values than its cluster-wide settings, which the new cluster gets; " +
			"`ha config set` changes them: " + strings.Join(missing.hidden, ", "))
	}
	if len(missing.myCnf) == 0 {
		return nil
	}
	problem := "the original had these options, which this host lacks and which cannot be cluster-wide: " + strings.Join(missing.myCnf, ", ")
	return r.refuseReplacement(problem, "add each to [mysqld] in this host's my.cnf, with that value or the one that you want")
}

// refuseReplacement refuses a restore with --replace, because the application goes on with its data. A copy only gets a warning.
func (r *Restore) refuseReplacement(problem, remedy string) error {
	if r.Replace != nil {
		return coded.Refused(coded.CodeSettingsDiffer, "%s", problem).WithHint("%s", remedy)
	}
	r.note("warning: " + problem + "; " + remedy)
	return nil
}

// noteChangedTables warns if the logs after a backup may have been written with other options than it has.
func (r *Restore) noteChangedTables(m *xtra.Manifest) {
	then, latest := decodeRecord(m.ClusterRecord).Server, r.lastServer(m).Server
	if then == nil || !r.ToEnd && r.Until.Time.IsZero() && r.Until.GTID.IsEmpty() {
		return
	}
	for _, change := range ChangedVariables(then.TableVariables, latest.TableVariables) {
		r.note("warning: " + change + " since this backup. If that was before the restore's end, check the tables that were created or altered after it")
	}
}

// ChangedVariables describes each variable whose value is known and differs.
func ChangedVariables(then, now map[string]string) (changes []string) {
	for _, name := range slices.Sorted(maps.Keys(then)) {
		if value, known := now[name]; known && value != then[name] {
			changes = append(changes, fmt.Sprintf("%s has changed from %q to %q", name, then[name], value))
		}
	}
	return changes
}

// inheritedRecord returns the original's latest record, with the options that this host lacks among its settings.
func (r *Restore) inheritedRecord(ctx context.Context, m *Restored) ClusterRecord {
	record, host := r.catalog.records[r.chosen.Cluster], r.hostOptions(ctx)
	values := lackedOptions(r.lastServer(&m.Manifest), host).settings
	all := merged(values, record.Settings[settings.Hosts])
	const scheduler = "event_scheduler"
	// A copy's events would repeat what the original's do, so a host that has turned them off keeps them off.
	if own, has := host[scheduler]; has && !mysqlctl.SameOptionValue(own, "ON") && all[config.OptionPrefix+scheduler] != "" {
		r.note("event_scheduler stays " + own + ", as this host has it")
		delete(values, config.OptionPrefix+scheduler)
		delete(all, config.OptionPrefix+scheduler)
	} else if len(values) == 0 {
		return record
	}
	if len(values) > 0 {
		r.note("the new cluster gets these options of the original's hosts as cluster-wide settings: " + describeInherited(values, host))
	}
	record.Settings = merged(record.Settings, map[string]map[string]string{settings.Hosts: all})
	return record
}

// describeInherited lists the keys of settings, each with the value of the host that it overrides.
func describeInherited(values, host map[string]string) string {
	keys := slices.Sorted(maps.Keys(values))
	for i, key := range keys {
		if own, has := host[strings.TrimPrefix(key, config.OptionPrefix)]; has && !mysqlctl.SameOptionValue(own, values[key]) {
			keys[i] += " (in place of this host's " + own + ")"
		}
	}
	return strings.Join(keys, ", ")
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
