// This file tries a change of options on one replica, before it is stored and reaches the primary.

package configure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/option"
	"ha/raftfsm"
)

// trialPeriod is how long mysqld must survive a change. A buffer is allocated well within it.
const trialPeriod = 2 * time.Second

// tryOnReplica has one replica apply the new options. It fails only if that replica's mysqld does not survive them.
// running lists the members whose mysqld has just checked the options.
func (svc *Service) tryOnReplica(ctx context.Context, p proposal, running []raftfsm.NodeID) error {
	if len(p.newOptions()) == 0 {
		return nil
	}
	p.Try = true
	s := svc.Cluster.CachedState()
	for _, m := range trialOrder(&s) {
		if !slices.Contains(running, m.ID) {
			continue
		}
		tried, err := rpc.CallWithin[bool](ctx, api.SettingsTimeout, svc.HTTP, m.Address, api.PathSettingsCheck, p)
		if _, refused := errors.AsType[*coded.Error](err); refused || tried {
			return err
		}
		if err != nil {
			return coded.Refused(coded.CodeNotReady, "nothing was changed, because %s stopped answering while it tried the options: %w", m.Name, err).
				WithHint("check `ha status` and that host's memory")
		}
	}
	return nil
}

// trialOrder returns the replicas, beginning with those that commits do not wait for.
func trialOrder(s *raftfsm.State) []raftfsm.Member {
	var spare, ackers []raftfsm.Member
	for _, m := range s.DataMembers() {
		switch {
		case m.ID == s.Primary:
		case s.IsAcker(m.ID):
			ackers = append(ackers, m)
		default:
			spare = append(spare, m)
		}
	}
	return append(spare, ackers...)
}

// try sets the variables of options that are not stored yet, and watches mysqld. If they are not stored in the end,
// reconcile sets the former values again. tried is false if this host overrides an option.
func (o *options) try(ctx context.Context, wanted option.Set, keys []string) (tried bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.fallback.Store(&wanted)
	defer o.fallback.Store(nil)
	time.AfterFunc(api.SettingsTimeout, func() { wait.Signal(o.started) })
	exited := o.server.Process.Exited()
	var applied []string
	tried = true
	for _, key := range keys {
		name := strings.TrimPrefix(key, config.OptionPrefix)
		if _, persisted := o.server.Options.Persisted(name); persisted || !wanted.Has(name) {
			tried = false
			continue
		}
		if err := o.server.ApplyOption(ctx, name); !errors.Is(err, mysqlctl.ErrStaticVariable) && !conn.IsServerError(err) {
			applied = append(applied, name) // after any other error, mysqld may have crashed
			o.reapply.Store(name, true)
		}
	}
	if len(applied) == 0 {
		return tried, nil
	}
	if err := o.survives(ctx, exited); err != nil {
		wait.Signal(o.started)
		return false, fmt.Errorf("%w: mysqld did not work after the change of %s: %w", mysqlctl.ErrInvalidConfig, strings.Join(applied, ", "), err)
	}
	return tried, nil
}

func (o *options) survives(ctx context.Context, exited <-chan struct{}) error {
	select {
	case <-exited:
		return mysqlctl.ErrExited
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(trialPeriod):
	}
	return o.server.TryNewSessions(ctx)
}
