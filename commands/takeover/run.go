// This file carries a takeover out.

package takeover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"ha/api"
	"ha/api/local"
	"ha/config/host"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	progressPoll = 250 * time.Millisecond
	// startErrorFor is how long mysqld may keep failing to start. The agent tries it several times meanwhile.
	startErrorFor = 10 * time.Second
)

// caughtUpLag is the replication lag below which a takeover is complete. It is small because the operator
// next stops another replica for its takeover, and the source's commits may then depend on this replica.
const caughtUpLag = time.Second

// Agent is the agent that takes the server over.
type Agent interface {
	// Start starts it, unless it runs.
	Start(ctx context.Context) error
	// Failure returns why it has ended, or nil.
	Failure(ctx context.Context) error
	// Stop ends it for good, and leaves mysqld as it is.
	Stop(ctx context.Context) error
}

// Run carries the plan out, and returns once mysqld serves under the agent. After a failure, the old server runs again
// if that is safe.
func (t *Takeover) Run(ctx context.Context, agent Agent, progress func(string)) error {
	if t.pid != 0 {
		progress("trying a scratch mysqld")
		if err := t.tryScratchServer(ctx); err != nil {
			return err
		}
	}
	t.begun = t.pid == 0
	if err := t.handOver(ctx, agent, progress); err != nil && t.begun {
		return t.rollBack(ctx, agent, err, progress)
	} else if err != nil {
		return err
	}
	t.before.Unfinished = false
	return t.before.write(t.cfg)
}

func (t *Takeover) handOver(ctx context.Context, agent Agent, progress func(string)) error {
	progress("stopping mysqld")
	if err := t.stopOld(ctx); err != nil {
		return err
	}
	progress("preparing the data")
	if err := t.repairGTIDs(ctx); err != nil {
		return err
	}
	if err := agent.Start(ctx); err != nil {
		return err
	}
	return t.await(ctx, agent, progress)
}

// stopOld records how mysqld was run, stops it, and prevents the init system from starting it.
func (t *Takeover) stopOld(ctx context.Context) error {
	if t.pid == 0 {
		return nil
	}
	if t.replica != nil {
		return withoutTemporaryTables(ctx, *t.replica, func() error { return t.stop(ctx) })
	}
	return t.stop(ctx)
}

func (t *Takeover) stop(ctx context.Context) error {
	t.before.Begin, t.before.Unfinished = t.Begin, true
	if err := os.MkdirAll(t.cfg.DataDir, 0o700); err != nil {
		return coded.Failed("create the agent's data directory: %w", err)
	}
	if err := host.WriteInheritance(t.cfg, t.inherited); err != nil {
		return err
	}
	if err := t.before.write(t.cfg); err != nil {
		return err
	}
	t.begun = true
	if t.before.Unit != "" {
		if err := t.before.switchUnits(ctx, "disable"); err != nil {
			return err
		}
	}
	t.signalled = true
	return StopProcess(ctx, t.pid)
}

// await waits until mysqld is the primary or has caught up with its source.
func (t *Takeover) await(ctx context.Context, agent Agent, progress func(string)) error {
	doing, failingSince := "the agent is starting", time.Time{}
	for wait.Sleep(ctx, progressPoll) {
		if err := agent.Failure(ctx); err != nil {
			return err
		}
		asking, cancel := context.WithTimeout(ctx, local.AskTimeout)
		self, _ := local.Ask[api.Self](asking, t.cfg, http.MethodGet, api.PathSelf, nil) // empty while the agent starts
		cancel()
		var healthy bool
		if doing, healthy = progressOf(self); healthy {
			return nil
		}
		progress(doing)
		switch r := self.Report; {
		case r == nil || r.StartError == nil:
			failingSince = time.Time{}
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) > startErrorFor && r.Mysqld == raftfsm.MysqldDown:
			return coded.Failed("mysqld does not start under the agent: %s", r.MysqldErr)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return coded.Timeout("the takeover has not finished: %s", doing)
}

// progressOf describes the state of this host's mysqld under its new agent. healthy is true once mysqld
// is the primary or has caught up with its source.
func progressOf(self api.Self) (doing string, healthy bool) {
	if self.Report == nil || self.Report.Mysqld == "" {
		return "the agent is starting", false
	}
	s, r := self.State, self.Report
	acks := s.External != nil && s.External.Acks && s.External.Receiver == self.Node
	switch channel := r.Replica; {
	case r.Mysqld != raftfsm.MysqldRunning:
		return "mysqld is " + string(r.Mysqld), false
	case s.Primary == self.Node:
		return "this server is the primary", s.Phase == raftfsm.PhaseSettled && !r.ReadOnly
	case channel == nil || !channel.IORunning || !channel.SQLRunning:
		return "replication is being set up", false
	case channel.Lag > caughtUpLag:
		return fmt.Sprintf("this replica is catching up: %s behind", channel.Lag.Round(time.Second)), false
	case acks && !channel.Ack:
		return "the source uses semi-sync: waiting for this replica to start acknowledging commits", false
	}
	return "this replica has caught up", true
}
