// This file serves `ha config`. It stores a change only if every member that answers accepts it.

package configure

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/config"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// answerTimeout is how long a member may take for a request that it answers from memory.
	answerTimeout = 2 * time.Second
	settlePoll    = 50 * time.Millisecond
)

// Routes serves the settings, their changes, and the other members' questions about them.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathSettings, rpc.Get(svc.show))
	mux.HandleFunc("POST "+api.PathSettings, rpc.Post(svc.set))
	mux.HandleFunc("POST "+api.PathSettingsCheck, rpc.Post(svc.check))
	mux.HandleFunc("POST "+api.PathHostSettings, rpc.Post(svc.describe))
}

func (svc *Service) show(ctx context.Context) (api.SharedSettings, error) {
	return api.SharedSettings{Values: svc.current.Load().Public(), Hosts: svc.hosts(ctx, 0, answerTimeout)}, nil
}

func (svc *Service) set(ctx context.Context, ask api.SetSettings) (reply api.SharedSettings, err error) {
	changes, err := config.ParseShared(ask.Set)
	if err != nil {
		return reply, err
	}
	s, err := svc.Cluster.LatestState(ctx)
	if err != nil {
		return reply, err
	}
	if !s.At(raftfsm.LevelBackups) {
		return reply, coded.Refused(coded.CodeMixedReleases, "cluster-wide settings need release 0.4.0 on every member").
			WithHint("finish the upgrade, and wait until `ha events` shows that level 4 is in force; ha.toml works meanwhile")
	}
	var old, next settings.Section
	err = svc.Cluster.WriteSharedRecord(ctx, settings.Key(settings.Hosts), func(stored string) (text string, err error) {
		old = settings.Decode(stored)
		if next, err = old.With(changes, svc.secrets()); err != nil {
			return "", err
		}
		if text, err = next.Encode(); len(text) > raftfsm.MaxSharedRecord {
			return "", coded.Usage("the settings are longer than %d bytes", raftfsm.MaxSharedRecord).WithHint("Keep long values in my.cnf.")
		}
		if err != nil {
			return "", err
		}
		p := proposal{Section: next, Changed: differing(old.Values, next.Values)}
		if ask.DryRun {
			_, err := svc.askMembers(ctx, p)
			return stored, err
		}
		p.Named = slices.Sorted(maps.Keys(changes))
		running, err := svc.askMembers(ctx, p)
		if err != nil {
			return "", err
		}
		return text, svc.tryOnReplica(ctx, p, running)
	})
	if err != nil {
		return reply, err
	}
	from, _ := old.Open(svc.secrets()) // a credential that cannot be decrypted counts as unset
	to, _ := next.Open(svc.secrets())
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if from[key] != to[key] || old.Values[key] != next.Values[key] {
			reply.Changed = append(reply.Changed, api.Change{Name: key, From: old.Values[key], To: next.Values[key]})
			texts = append(texts, key+"="+next.Values[key])
		}
	}
	reply.Values = next.Public()
	if ask.DryRun {
		return reply, nil
	}
	if len(texts) > 0 {
		svc.Cluster.Record(ask.By + " changed the cluster's settings: " + strings.Join(texts, ", "))
	}
	reply.Hosts = svc.hosts(ctx, next.Revision(), api.SettingsTimeout)
	return reply, nil
}

// proposal is settings that are not stored yet.
type proposal struct {
	Section settings.Section `json:"section"`
	Changed []string         `json:"changed"`
	// Named has the keys that the operator has given. Their variables are set again even if nothing changes.
	Named []string `json:"named,omitempty"`
	// Try asks a replica to apply the new options.
	Try bool `json:"try,omitempty"`
}

// newOptions returns the keys of the options that get a new value. A removal needs no check, so that it is always possible.
func (p proposal) newOptions() []string {
	return slices.DeleteFunc(slices.Clone(p.Changed), func(key string) bool {
		return !strings.HasPrefix(key, config.OptionPrefix) || p.Section.Values[key] == ""
	})
}

// askMembers returns the members whose mysqld has checked the proposal's new options. It fails if there is none, or if
// a member refuses.
func (svc *Service) askMembers(ctx context.Context, p proposal) (checked []raftfsm.NodeID, err error) {
	var mu sync.Mutex
	members := svc.Cluster.CachedState().Members
	results := rpc.FanOut(members, func(m raftfsm.Member) error {
		byMysqld, err := rpc.CallWithin[bool](ctx, api.SettingsTimeout, svc.HTTP, m.Address, api.PathSettingsCheck, p)
		if byMysqld {
			mu.Lock()
			defer mu.Unlock()
			checked = append(checked, m.ID)
		}
		return err
	})
	var unfinished []string // these members check the settings when they return
	for i, err := range results {
		switch refusal, answered := errors.AsType[*coded.Error](err); {
		case answered:
			return nil, refusal
		case errors.Is(err, context.DeadlineExceeded):
			unfinished = append(unfinished, members[i].Name+": timed out")
		case err != nil:
			unfinished = append(unfinished, members[i].Name+": "+err.Error())
		}
	}
	if len(checked) > 0 || len(p.newOptions()) == 0 {
		return checked, nil
	}
	if len(unfinished) > 0 {
		return nil, coded.Refused(coded.CodeNotReady,
			"nothing was changed, because no mysqld finished checking the options (%s)", strings.Join(unfinished, "; ")).
			WithHint("check `ha status` and the load of the hosts, and try again; KEY= removes an option without a check")
	}
	return nil, coded.Refused(coded.CodeNotReady, "nothing was changed, because no mysqld is running to check the options").
		WithHint("`ha status` shows why; KEY= removes an option without a check")
}

// check refuses settings that this host cannot use, and reports whether its mysqld has checked them.
func (svc *Service) check(ctx context.Context, p proposal) (byMysqld bool, err error) {
	refuse := func(code string, err error) error {
		return coded.Refused(code, "nothing was changed, because the check failed on %s: %w", svc.Config.Name, err).
			WithHint("correct the value, or give that host its own in ha.toml")
	}
	values, _ := p.Section.Open(svc.secrets()) // Problems reports a credential that cannot be decrypted
	if _, err := svc.Config.WithShared(values); err != nil {
		return false, refuse(coded.CodeHTTP, err)
	}
	o := svc.mysqld.Load()
	if o == nil || !o.available() {
		return false, nil
	}
	for _, key := range p.Named {
		name, isOption := strings.CutPrefix(key, config.OptionPrefix)
		if isOption && o.state.Load().Live.Has(name) {
			o.reapply.Store(name, true)
		}
	}
	if len(p.newOptions()) == 0 {
		return false, nil
	}
	wanted, err := svc.Config.SharedOptions(values)
	if err == nil && p.Try {
		if byMysqld, err = o.try(ctx, wanted, p.newOptions()); err == nil {
			return byMysqld, nil
		}
	} else if err == nil {
		err = o.check(ctx, wanted)
		for _, key := range p.newOptions() {
			name := strings.TrimPrefix(key, config.OptionPrefix)
			if err == nil { // even if this host overrides the option, because a new host may not
				err = o.server.Options.CheckValue(ctx, name, values[key])
			}
			if err == nil && wanted.Has(name) {
				err = o.server.Options.CheckText(ctx, wanted[name])
			}
		}
		if !errors.Is(err, mysqlctl.ErrInvalidConfig) {
			return err == nil, err
		}
	}
	return false, refuse(coded.CodeMysqldConfig, err)
}

// hosts asks the members for their values, once they have applied a revision.
func (svc *Service) hosts(ctx context.Context, revision int64, timeout time.Duration) []api.HostSettings {
	hosts := rpc.FanOut(svc.Cluster.CachedState().Members, func(m raftfsm.Member) api.HostSettings {
		h, err := rpc.CallWithin[api.HostSettings](ctx, timeout, svc.HTTP, m.Address, api.PathHostSettings, revision)
		h.Node = m.Name
		if err != nil {
			h.Note = "no answer; it checks and applies the settings when it returns"
		}
		return h
	})
	slices.SortFunc(hosts, func(a, b api.HostSettings) int { return cmp.Compare(a.Node, b.Node) })
	return hosts
}

// describe returns this host's values, once it has applied a revision as far as it can.
func (svc *Service) describe(ctx context.Context, revision int64) (h api.HostSettings, err error) {
	ctx, cancel := context.WithTimeout(ctx, api.SettingsTimeout)
	defer cancel()
	o := svc.mysqld.Load()
	for svc.current.Load().Revision() < revision || o != nil && o.available() && o.settled.Load() < revision {
		if err := wait.For(ctx, settlePoll); err != nil {
			return h, err
		}
	}
	current := svc.current.Load()
	h.Values = map[string]api.HostValue{}
	for _, key := range config.SharedKeys {
		if value := current.Values[key]; value != "" {
			h.Values[key] = api.HostValue{Value: value, Source: api.FromCluster}
		}
	}
	var notes []string
	if o != nil {
		o.describe(ctx, h.Values)
		if o.state.Load().Revision < current.Revision() {
			notes = append(notes, "it checks and applies the options when its mysqld is in service")
		}
	}
	for key, value := range svc.Config.Overrides() {
		h.Values[key] = api.HostValue{Value: value, Source: api.FromHost}
	}
	for _, p := range svc.Problems() {
		if p.Code != coded.CodeOption { // the change may just have ended it
			notes = append(notes, p.Text)
		}
	}
	h.Note = strings.Join(notes, "; ")
	return h, nil
}
