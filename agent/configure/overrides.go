// This file reports the cluster-wide settings for which this host has its own value.

package configure

import (
	"context"
	"slices"
	"strings"
	"time"

	"ha/config"
	"ha/internal/wait"
	"ha/raftfsm"
)

// persistPoll is how often the agent looks for the effects of SET PERSIST.
const persistPoll = 10 * time.Second

// FillReport adds what is known about this host's options. It does no I/O, because the data directory may hang.
func (svc *Service) FillReport(r *raftfsm.Report) {
	if keys := svc.overridden.Load(); keys != nil {
		r.Overrides = *keys
	}
	if o := svc.mysqld.Load(); o != nil {
		r.TableOptions = o.myCnf.affectsReplay.Load()
	}
}

func (svc *Service) watchOverrides(ctx context.Context) {
	for ctx.Err() == nil {
		_, changed := svc.Effective()
		svc.overridden.Store(new(svc.findOverrides()))
		select {
		case <-changed:
		case <-time.After(wait.About(persistPoll)):
		case <-ctx.Done():
		}
	}
}

// findOverrides returns the sorted keys that the cluster has set, and that ha.toml or SET PERSIST sets too.
func (svc *Service) findOverrides() (keys []string) {
	own, o := svc.Config.Overrides(), svc.mysqld.Load()
	for key := range svc.current.Load().Public() {
		_, found := own[key]
		if name, isOption := strings.CutPrefix(key, config.OptionPrefix); !found && isOption && o != nil {
			_, found = o.server.Options.Persisted(name)
		}
		if found {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
