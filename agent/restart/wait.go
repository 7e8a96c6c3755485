// This file has the checks and waits around a restart, which also keep two nodes from stopping at once.

package restart

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/local"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// validateTimeout is how long mysqld may take to check its configuration.
	validateTimeout = 30 * time.Second
	// ackerTimeout is how long a stop waits for another replica to resume acknowledging commits. It is also how
	// long a start waits for this node to acknowledge them.
	ackerTimeout = time.Minute
	// ackerGrace is how long stopping mysqld still waits for another replica that has briefly become unavailable.
	ackerGrace = 10 * time.Second
	// dutiesTimeout is how long a restarted node may take to resume replicating and acknowledging commits.
	dutiesTimeout = 10 * time.Minute
	// restartPoll is the interval at which a stop or restart polls the other agents.
	restartPoll = 300 * time.Millisecond
)

// Survey asks every member's agent for its report and whether it is stopping its mysqld. It returns the coordinator's
// state if that is ahead of this node's.
func Survey(ctx context.Context, env *component.Env) Cluster {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	c := Cluster{Reports: map[raftfsm.NodeID]*raftfsm.Report{}, Stopping: map[raftfsm.NodeID]bool{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range env.Cluster.CachedState().Members {
		wg.Go(func() {
			// Fetch the report last, so that it shows a stop that just finished. Older agents fail the first call.
			stopping, _ := rpc.Call[api.MysqldStopping](ctx, env.HTTP, m.Address, api.PathMysqld, nil)
			self, err := rpc.Call[api.Self](ctx, env.HTTP, m.Address, api.PathSelf, nil)
			if err != nil || self.Node != m.ID {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.Reports[m.ID], c.Stopping[m.ID] = self.Report, stopping.Stopping
			if self.Leader == self.Node && newer(&self.State, &c.State) {
				c.State = self.State
			}
		})
	}
	wg.Wait()
	if own := env.Cluster.CachedState(); !newer(&c.State, &own) {
		c.State = own
	}
	return c
}

// newer reports whether the state a has a change that matters to a restart and that b lacks.
func newer(a, b *raftfsm.State) bool {
	return a.Version > b.Version || a.SharedRecord(api.RollingRecord).Index > b.SharedRecord(api.RollingRecord).Index
}

// validate refuses a restart if the running mysqld would not start again.
func (svc *Service) validate(ctx context.Context, n component.Node) error {
	server := svc.Node().Admin
	if server == nil || n.Report().Mysqld != raftfsm.MysqldRunning {
		return nil // mysqld is not running, so a failed start would do no harm
	}
	svc.doing("checking mysqld's configuration")
	ctx, cancel := context.WithTimeout(ctx, validateTimeout)
	defer cancel()
	err := server.Options.ValidateConfig(ctx)
	if errors.Is(err, mysqlctl.ErrInvalidConfig) {
		return coded.Refused(coded.CodeMysqldConfig, "%s was not restarted: %w", svc.Config.Name, err).
			WithHint("%s", codes.Do(coded.CodeMysqldConfig, svc.Config.Name))
	}
	if err != nil {
		svc.warn("mysqld's configuration could not be checked: " + err.Error())
	}
	return nil
}

// awaitAckers delays a stop that would leave too few replicas to acknowledge commits, if another replica is about
// to resume acknowledging. After ackerTimeout it refuses a restart, but lets a plain stop continue with a warning.
//
// The caller has announced the stop, so if two agents stop at once, at least one of them notices. An agent withdraws
// its announcement while it waits.
func (svc *Service) awaitAckers(ctx context.Context, do string) (Cluster, error) {
	var awaited string
	var awaitedAt time.Time
	for end := time.Now().Add(ackerTimeout); ; {
		c := Survey(ctx, svc.Env)
		v, late := c.MayStop(svc.ID), time.Now().After(end)
		if v.WaitFor != "" {
			awaited, awaitedAt = v.WaitFor, time.Now()
		} else if unsure := v.Code != "" || c.Reports[c.State.Primary] == nil; unsure && time.Since(awaitedAt) < ackerGrace {
			v.WaitFor = awaited
		}
		if v.WaitFor == "" || late && do == api.MysqldStop {
			svc.warn(v.Text)
			return c, nil
		}
		if late {
			name := svc.Config.Name
			return c, coded.Busy("%s was not restarted: %s does not acknowledge commits yet, and too few other replicas do", name, v.WaitFor).
				WithHint("Try again when `ha status` shows that %s acknowledges. To restart regardless: `ha mysqld stop %s`, then `ha mysqld start %[2]s`.",
					v.WaitFor, name)
		}
		svc.doing("waiting until " + v.WaitFor + " acknowledges again")
		svc.stops.announced.without(func() { wait.Sleep(ctx, restartPoll+rand.N(restartPoll)) })
		if err := ctx.Err(); err != nil {
			return c, err
		}
	}
}

// awaitDuties waits until the restarted node is back in service, which is when the callback lacks returns "".
// A new request to start or stop mysqld may interrupt the wait.
func (svc *Service) awaitDuties(ctx context.Context, limit time.Duration, lacks func(Cluster) string) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	svc.mu.Lock()
	svc.interrupt = cancel
	svc.mu.Unlock()
	for {
		missing := lacks(Survey(ctx, svc.Env))
		if missing == "" {
			return nil
		}
		svc.doing("mysqld is running; " + missing)
		if wait.For(ctx, restartPoll) != nil {
			return coded.Timeout("mysqld is running again, but %s", missing)
		}
	}
}

// MayRestart reports whether this replica may restart its mysqld now. Replicas take turns in time slots, and a
// replica also waits if another one has to resume acknowledging commits first.
func (svc *Service) MayRestart(ctx context.Context) bool {
	s := svc.Cluster.CachedState()
	data := s.DataMembers()
	slot, into := time.Now().UnixMilli()/slotLength.Milliseconds(), time.Now().UnixMilli()%slotLength.Milliseconds()
	if len(data) == 0 || data[slot%int64(len(data))].ID != svc.ID || into > slotLength.Milliseconds()/2 {
		return false
	}
	return Survey(ctx, svc.Env).MayStop(svc.ID).WaitFor == ""
}
