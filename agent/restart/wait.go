package restart

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"ha/agent/component"
	"ha/agent/rpc"
	"ha/api"
	"ha/api/local"
	"ha/coded"
	"ha/coded/codes"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// validateBound is how long mysqld may take to check its configuration.
	validateBound = 30 * time.Second
	// ackerBound is how long a stop waits for another acker to return, and a start for this one.
	ackerBound = time.Minute
	// ackerGrace is how long that wait outlasts a missed answer or a passing problem of that acker.
	ackerGrace = 10 * time.Second
	// dutiesBound is how long a restarted node may take to get its duties back.
	dutiesBound = 10 * time.Minute
	// restartPoll is how often the other agents are asked meanwhile.
	restartPoll = 300 * time.Millisecond
)

// restartView asks every member's agent for its report and whether it is stopping its mysqld.
func (svc *Service) restartView(ctx context.Context) Cluster {
	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()
	c := Cluster{Reports: map[raftfsm.NodeID]*raftfsm.Report{}, Stopping: map[raftfsm.NodeID]bool{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range svc.Cluster.State().Members {
		wg.Go(func() {
			// In this order: a stop that is over by now shows in the report. Older agents answer 404.
			stopping, _ := rpc.Call[api.MysqldStopping](ctx, svc.HTTP, m.Address, api.PathMysqld, nil)
			self, err := rpc.Call[api.Self](ctx, svc.HTTP, m.Address, api.PathSelf, nil)
			if err != nil || self.Node != m.ID {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.Reports[m.ID], c.Stopping[m.ID] = self.Report, stopping.Stopping
		})
	}
	wg.Wait()
	c.State = svc.Cluster.State()
	return c
}

// validate refuses a restart if the running mysqld would not start again.
func (svc *Service) validate(ctx context.Context, n component.Node) error {
	server := svc.Node().Admin
	if server == nil || n.Report().Mysqld != raftfsm.MysqldRunning {
		return nil // nothing is lost by trying
	}
	svc.doing("checking mysqld's configuration")
	ctx, cancel := context.WithTimeout(ctx, validateBound)
	defer cancel()
	err := server.ValidateConfig(ctx)
	if errors.Is(err, mysqlctl.ErrInvalidConfig) {
		return coded.Refused(coded.CodeMysqldConfig, "%s is not restarted: %w", svc.Config.Name, err).WithHint("%s", codes.Do(coded.CodeMysqldConfig, svc.Config.Name))
	}
	if err != nil {
		svc.warn("mysqld's configuration could not be checked: " + err.Error())
	}
	return nil
}

// awaitAckers waits while the stop would leave too few ackers and another one is about to return.
// After ackerBound a restart is refused, and a stop goes on with a warning.
//
// Each agent announces its stop before it asks the others, so of two that stop at once at least
// one sees the other. It withdraws the announcement while it waits.
func (svc *Service) awaitAckers(ctx context.Context, do string) (Cluster, error) {
	var awaited string
	var awaitedAt time.Time
	for end := time.Now().Add(ackerBound); ; {
		svc.stopping.Store(true)
		c := svc.restartView(ctx)
		v, late := c.MayStop(svc.ID), time.Now().After(end)
		if v.WaitFor != "" {
			awaited, awaitedAt = v.WaitFor, time.Now()
		} else if unsure := v.Warning != "" || c.Reports[c.State.Primary] == nil; unsure && time.Since(awaitedAt) < ackerGrace {
			v.WaitFor = awaited
		}
		if v.WaitFor == "" || late && do == api.MysqldStop {
			svc.warn(v.Warning)
			return c, nil
		}
		svc.stopping.Store(false)
		if late {
			name := svc.Config.Name
			return c, coded.Busy("%s is not restarted: %s does not acknowledge yet, and too few others do", name, v.WaitFor).
				WithHint("Try again when `ha status` shows that %s acknowledges. To restart regardless: `ha mysqld stop %s`, then `ha mysqld start %[2]s`.", v.WaitFor, name)
		}
		svc.doing("waiting until " + v.WaitFor + " acknowledges again")
		if err := wait.For(ctx, restartPoll+rand.N(restartPoll)); err != nil {
			return c, err
		}
	}
}

// awaitDuties waits until lacks names no duty of the node any more. Another request may end the wait.
func (svc *Service) awaitDuties(ctx context.Context, limit time.Duration, lacks func(Cluster) string) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	svc.mu.Lock()
	svc.interrupt = cancel
	svc.mu.Unlock()
	for {
		missing := lacks(svc.restartView(ctx))
		if missing == "" {
			return nil
		}
		svc.doing("mysqld runs; " + missing)
		if wait.For(ctx, restartPoll) != nil {
			return coded.Timeout("mysqld runs again, but %s", missing)
		}
	}
}

// mayRestart says that this replica may stop acknowledging for a moment: it is its turn, by
// the clock, and no other acker has to return first.
func (svc *Service) mayRestart(ctx context.Context) bool {
	s := svc.Cluster.State()
	data := s.DataMembers()
	turn, into := time.Now().UnixMilli()/turnTime.Milliseconds(), time.Now().UnixMilli()%turnTime.Milliseconds()
	if len(data) == 0 || data[turn%int64(len(data))].ID != svc.ID || into > turnTime.Milliseconds()/2 {
		return false
	}
	return svc.restartView(ctx).MayStop(svc.ID).WaitFor == ""
}
