package mysqlctl

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"ha/mysqlctl/datadir"
	"ha/mysqlctl/option"
	"ha/mysqlctl/process"
	"ha/mysqlctl/variable"
)

// agentManaged are options that ha changes while mysqld runs, or merges with its own values.
var agentManaged = []string{"event_scheduler", "init_file", "plugin_load_add", "super_read_only", "read_only"}

// logOverridden logs each of the user's options that the command line overrides.
func (s *StartOptions) logOverridden(userOpts option.Set, args []string) {
	for _, o := range overridden(s.normalizeLogOptions(userOpts), args) {
		name, _, _ := strings.Cut(o[0], "=")
		s.log.Warn("ha overrides a configured mysqld option", "configured", o[0], "used", o[1], "why", variable.OverrideReason(name))
	}
}

// Started describes the options that the running mysqld was started with, or that the next start would use.
type Started struct {
	Running bool `json:"running"`
	// Args is mysqld's command line. It does not include the options that mysqld reads from my.cnf.
	Args []string `json:"args"`
	// Otherwise lists the options of my.cnf or mysql.options that ha overrides.
	Otherwise []OverriddenOption `json:"otherwise"`
}

// OverriddenOption is a configured option that ha overrides.
type OverriddenOption struct {
	Option     string `json:"option"`
	Configured string `json:"configured"`
	Used       string `json:"used"`
	Why        string `json:"why"`
}

// Started returns the command line of the running server, or the one that a start would use.
func (s *StartOptions) Started(ctx context.Context) (Started, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return Started{}, err
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return Started{}, err
	}
	w, err := s.files.currentSettings()
	if err != nil {
		return Started{}, err
	}
	st := Started{Args: s.startArgs(fl, initFileOf(s.cfg.Socket), w)}
	if all, _ := process.CommandLine(s.proc.PID()); len(all) > 0 {
		if lacksZone(all) {
			all = all[:len(all)-1]
		}
		first := slices.IndexFunc(all, func(arg string) bool { return strings.HasPrefix(arg, "--defaults-file=") || arg == "--no-defaults" })
		st.Running, st.Args = true, all[max(first, 0):] // skip the program and its loader
	}
	for _, o := range differing(s.normalizeLogOptions(userOpts), st.Args) {
		name, was, _ := strings.Cut(o[0], "=")
		_, used, _ := strings.Cut(o[1], "=")
		if name != "init_file" && name != "plugin_load_add" { // ha extends these two options instead of overriding them
			st.Otherwise = append(st.Otherwise, OverriddenOption{name, was, used, cmp.Or(variable.OverrideReason(name), variable.DeferredReason(name))})
		}
	}
	return st, nil
}

// Overridden returns each overridden option as a pair: the configured and the effective setting.
func (s *StartOptions) Overridden(ctx context.Context) ([][2]string, error) {
	fl, err := s.installed(ctx)
	if err != nil {
		return nil, err
	}
	userOpts, err := configured(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	w, err := s.files.settings(userOpts)
	if err != nil {
		return nil, err
	}
	return overridden(s.normalizeLogOptions(userOpts), s.startArgs(fl, "", w)), nil
}

// normalizeLogOptions converts the user's binary and relay log options to the form that ha puts on the
// command line, so that the two can be compared.
func (s *StartOptions) normalizeLogOptions(userOpts option.Set) option.Set {
	out := maps.Clone(userOpts)
	wanted := s.files.wanted(userOpts)
	for name, value := range map[string]string{
		"log_bin": wanted.Binary.Base, "log_bin_index": wanted.Binary.Index, "relay_log": wanted.Relay.Base, "relay_log_index": wanted.Relay.Index,
	} {
		if userOpts.Has(name) && !turnsOff(userOpts[name]) {
			out[name] = option.New(name, value)
		}
	}
	if userOpts.Text("server_id") == "0" { // 0 means unset
		delete(out, "server_id")
	}
	return out
}

// overridden returns the user's options that args override, except those that the agent manages at run time.
func overridden(userOpts option.Set, args []string) [][2]string {
	return slices.DeleteFunc(differing(userOpts, args), func(o [2]string) bool {
		name, _, _ := strings.Cut(o[0], "=")
		return slices.Contains(agentManaged, name) || strings.HasPrefix(name, "rpl_semi_sync_")
	})
}

// differing returns the configured and the effective setting of each user option that the command line overrides.
func differing(userOpts option.Set, args []string) [][2]string {
	used := option.Parse(args)
	var found [][2]string
	for name, o := range userOpts {
		if value, ours := o.Value(), used.Value(name); used.Has(name) && !datadir.SameValue(value, ours) {
			found = append(found, [2]string{name + "=" + value, name + "=" + ours})
		}
	}
	slices.SortFunc(found, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
	return found
}
