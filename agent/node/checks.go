package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// Problems that are reported and waited out. None is a reason to kill mysqld.
const (
	// CodeRefused is the problem that mysqld refuses the agent.
	CodeRefused = "HA-AGENT-REFUSED"
	// CodeErrorLog is the problem that the agent would not see a shutdown of mysqld.
	CodeErrorLog = "HA-ERROR-LOG"
)

const (
	checkEvery = 2 * time.Second
	loginEvery = 10 * time.Second
)

// checkable is a [Mysqld] that can check what the agent needs in order to control it.
type checkable interface {
	StuckStatements(ctx context.Context) []mysqlctl.Problem
	TryLogin(ctx context.Context) error
	KeepErrorLog(ctx context.Context) error
}

// checks holds the results of the last checks.
type checks struct {
	mu       sync.Mutex
	pid      int // of the mysqld that they are about
	login    error
	problems []raftfsm.Problem
}

// keepChecking runs the checks apart from the status queries, which they must not delay.
func (n *Node) keepChecking(ctx context.Context) error {
	md, ok := As[checkable](n.md)
	if !ok {
		return nil
	}
	var tried time.Duration
	for wait.Idle(ctx, checkEvery) == nil {
		pid := n.md.PID()
		login := n.checks.loginError(pid)
		var problems []raftfsm.Problem
		if n.isUp() && !n.handsOff() {
			limited, cancel := context.WithTimeout(ctx, lookTimeout)
			problems = checkServer(limited, md)
			if now := n.clock.Boottime(); now-tried >= loginEvery {
				tried = now
				if err := md.TryLogin(limited); err == nil || mysqlctl.AccountRefused(err) {
					login = err
				}
			}
			cancel()
		}
		n.checks.mu.Lock()
		n.checks.pid, n.checks.login, n.checks.problems = pid, login, problems
		n.checks.mu.Unlock()
	}
	return ctx.Err()
}

func checkServer(ctx context.Context, md checkable) (problems []raftfsm.Problem) {
	for _, p := range md.StuckStatements(ctx) {
		problems = append(problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
	if err := md.KeepErrorLog(ctx); errors.Is(err, mysqlctl.ErrErrorLog) {
		problems = append(problems, raftfsm.Problem{Code: CodeErrorLog, Text: err.Error()})
	}
	return problems
}

func (c *checks) loginError(pid int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pid != pid {
		return nil
	}
	return c.login
}

// controlProblems are the problems that the agent has in controlling mysqld. refusal is the error
// with which mysqld has refused the last status query, if it has.
func (n *Node) controlProblems(refusal error) (problems []raftfsm.Problem) {
	pid := n.md.PID()
	if refusal == nil {
		refusal = n.checks.loginError(pid)
	}
	switch {
	case mysqlctl.AccountRefused(refusal):
		problems = append(problems, raftfsm.Problem{Code: CodeRefused, Text: "mysqld refuses the agent's account, which was dropped, locked or changed: " + refusal.Error()})
	case refusal != nil:
		problems = append(problems, raftfsm.Problem{Code: CodeRefused, Text: "mysqld runs and refuses the agent: " + refusal.Error()})
	}
	if n.fence.unfinished.Load() {
		problems = append(problems, raftfsm.Problem{Code: mysqlctl.CodeStatementStuck,
			Text: "the agent's SET GLOBAL super_read_only has not finished: it waits for a rollback or a long transaction"})
	}
	n.checks.mu.Lock()
	defer n.checks.mu.Unlock()
	if n.checks.pid == pid {
		problems = append(problems, n.checks.problems...)
	}
	return problems
}
