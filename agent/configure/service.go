// Package configure gives this host the cluster-wide options of mysqld, notifications and HTTP endpoints. service.go
// follows the replicated state, options.go and start.go apply the options to mysqld, and requests.go serves `ha config`.
//
// Package config decides which keys can be cluster-wide, and config/settings stores them. The backup settings are in
// agent/backups, and the policy is in raftfsm.
package configure

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"ha/agent/component"
	"ha/config/settings"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Service keeps this host's copy of the settings.
type Service struct {
	*component.Env
	secrets func() wire.Secrets
	mysqld  atomic.Pointer[options] // nil on a witness, and until the node has joined

	refreshing sync.Mutex
	seen       string // the cluster and the text of the record, as last read
	current    atomic.Pointer[adopted]
	overridden atomic.Pointer[[]string]
}

// adopted is the settings that this host uses.
type adopted struct {
	settings.Copy
	problems []raftfsm.Problem
}

// New returns the service, and puts the settings into effect that this host last saw.
func New(env *component.Env, secrets func() wire.Secrets) *Service {
	svc := &Service{Env: env, secrets: secrets}
	svc.adopt(settings.ReadCopy(env.Config.DataDir))
	return svc
}

// Run follows the replicated state.
func (svc *Service) Run(ctx context.Context) error {
	component.RunBounded(ctx, svc.watchOverrides, func(ctx context.Context) {
		for ctx.Err() == nil {
			_, changed := svc.Cluster.Watch()
			svc.refresh()
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return nil
}

// refresh adopts the settings of the replicated state, unless they are older than this host's, as they are while a
// restarted agent replays the Raft log. It returns the settings in use.
func (svc *Service) refresh() settings.Section {
	svc.refreshing.Lock()
	defer svc.refreshing.Unlock()
	s, old := svc.Cluster.CachedState(), svc.current.Load()
	text := s.SharedRecord(settings.Key(settings.Hosts)).Text
	if s.Cluster == "" || s.Cluster+text == svc.seen || text == "" && old.Revision() == 0 {
		return old.Section
	}
	svc.seen = s.Cluster + text
	next := settings.Copy{Section: settings.Decode(text), Cluster: s.Cluster}
	_, err := next.Open(svc.secrets()) // a rotation of the secret keeps the revision
	if next.Cluster == old.Cluster && (next.Revision() < old.Revision() || next.Revision() == old.Revision() && err != nil) {
		return old.Section
	}
	if err := next.Write(svc.Config.DataDir); err != nil {
		svc.Log.Warn("cannot save the cluster's settings", "err", err)
	}
	svc.adopt(next)
	return next.Section
}

func (svc *Service) adopt(c settings.Copy) {
	next := &adopted{Copy: c}
	values, err := c.Open(svc.secrets())
	if err != nil && !svc.Config.Notify.HasWebhook() {
		next.problems = append(next.problems, raftfsm.Problem{Code: coded.CodeNotify, Text: err.Error() + ": run `ha config set notify.webhook=URL`"})
	}
	cfg, err := svc.Config.WithShared(values)
	if err != nil {
		next.problems = append(next.problems, raftfsm.Problem{Code: coded.CodeHTTP, Text: "cannot use the cluster's settings: " + err.Error()})
		old, _ := svc.Effective()
		cfg.HTTP = old.HTTP // only a port can be right on one host and wrong on another
	}
	svc.current.Store(next)
	svc.SetEffective(cfg)
}

// Problems reports the settings that this host cannot use.
func (svc *Service) Problems() []raftfsm.Problem {
	problems := svc.current.Load().problems
	if o := svc.mysqld.Load(); o != nil {
		if edits := o.myCnf.problems.Load(); edits != nil {
			problems = slices.Concat(problems, *edits)
		}
		if why := o.state.Load().Rejected; why != "" {
			return append(slices.Clip(problems), raftfsm.Problem{
				Code: coded.CodeClusterOptions,
				Text: "this host keeps its former values for some of the cluster's options: " + why,
			})
		}
		if err := o.missingZone(); err != nil {
			return append(slices.Clip(problems), raftfsm.Problem{Code: coded.CodeClusterOptions, Text: err.Error()})
		}
	}
	return problems
}
