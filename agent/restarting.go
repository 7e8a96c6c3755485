package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"ha/agent/restart"
	"ha/api"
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
func (a *Agent) restartView(ctx context.Context) restart.Cluster {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	c := restart.Cluster{Reports: map[raftfsm.NodeID]*raftfsm.Report{}, Stopping: map[raftfsm.NodeID]bool{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range a.fsm.State().Members {
		wg.Go(func() {
			// In this order: a stop that is over by now shows in the report. Older agents answer 404.
			stopping, _ := call[api.MysqldStopping](ctx, a.client, m.Address, api.PathMysqld, nil)
			self, err := call[api.Self](ctx, a.client, m.Address, api.PathSelf, nil)
			if err != nil || self.Node != m.ID {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			c.Reports[m.ID], c.Stopping[m.ID] = self.Report, stopping.Stopping
		})
	}
	wg.Wait()
	c.State = a.fsm.State()
	return c
}

// validate refuses a restart if the running mysqld would not start again.
func (j *mysqldJob) validate(ctx context.Context, side nodeSide) error {
	server := j.a.trust.Load().admin
	if server == nil || side.Report().Mysqld != raftfsm.MysqldRunning {
		return nil // nothing is lost by trying
	}
	j.doing("checking mysqld's configuration")
	ctx, cancel := context.WithTimeout(ctx, validateBound)
	defer cancel()
	err := server.ValidateConfig(ctx)
	if errors.Is(err, mysqlctl.ErrInvalidConfig) {
		return coded.Refused(coded.CodeMysqldConfig, "%s is not restarted: %w", j.a.cfg.Name, err).WithHint("%s", codes.Do(coded.CodeMysqldConfig, j.a.cfg.Name))
	}
	if err != nil {
		j.warn("mysqld's configuration could not be checked: " + err.Error())
	}
	return nil
}

// awaitAckers waits while the stop would leave too few ackers and another one is about to return.
// After ackerBound a restart is refused, and a stop goes on with a warning.
//
// Each agent announces its stop before it asks the others, so of two that stop at once at least
// one sees the other. It withdraws the announcement while it waits.
func (j *mysqldJob) awaitAckers(ctx context.Context, do string) (restart.Cluster, error) {
	var awaited string
	var awaitedAt time.Time
	for end := time.Now().Add(ackerBound); ; {
		j.stopping.Store(true)
		c := j.a.restartView(ctx)
		v, late := c.MayStop(j.a.id), time.Now().After(end)
		if v.WaitFor != "" {
			awaited, awaitedAt = v.WaitFor, time.Now()
		} else if unsure := v.Warning != "" || c.Reports[c.State.Primary] == nil; unsure && time.Since(awaitedAt) < ackerGrace {
			v.WaitFor = awaited
		}
		if v.WaitFor == "" || late && do == api.MysqldStop {
			j.warn(v.Warning)
			return c, nil
		}
		j.stopping.Store(false)
		if late {
			name := j.a.cfg.Name
			return c, coded.Busy("%s is not restarted: %s does not acknowledge yet, and too few others do", name, v.WaitFor).
				WithHint("Try again when `ha status` shows that %s acknowledges. To restart regardless: `ha mysqld stop %s`, then `ha mysqld start %[2]s`.", v.WaitFor, name)
		}
		j.doing("waiting until " + v.WaitFor + " acknowledges again")
		if err := wait.For(ctx, restartPoll+rand.N(restartPoll)); err != nil {
			return c, err
		}
	}
}

// awaitDuties waits until lacks names no duty of the node any more. Another request may end the wait.
func (j *mysqldJob) awaitDuties(ctx context.Context, limit time.Duration, lacks func(restart.Cluster) string) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	j.mu.Lock()
	j.interrupt = cancel
	j.mu.Unlock()
	for {
		missing := lacks(j.a.restartView(ctx))
		if missing == "" {
			return nil
		}
		j.doing("mysqld runs; " + missing)
		if wait.For(ctx, restartPoll) != nil {
			return coded.Timeout("mysqld runs again, but %s", missing)
		}
	}
}
