package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"ha/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	checkEvery = 2 * time.Second
	loginEvery = 10 * time.Second
	// deadlockedAfter is how long mysqld may answer nothing while a statement of the agent is stuck in it.
	deadlockedAfter = time.Minute
	// repairFile, in the agent's data directory, has the statements that restore the agent's account. It
	// exists while mysqld refuses that account.
	repairFile = "repair-account.sql"
)

// checkable is a [Mysqld] that can check what the agent needs in order to control it.
type checkable interface {
	StuckStatements(ctx context.Context) []mysqlctl.Problem
	HasAbandoned() bool
	TryLogin(ctx context.Context) error
	RepairScript(ctx context.Context) (string, error)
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
	var tablespaces tablespaceCheck
	offered := false
	n.offerRepair(ctx, md, false)
	for wait.Idle(ctx, checkEvery) == nil {
		pid := n.md.PID()
		login := n.checks.loginError(pid)
		var problems []raftfsm.Problem
		if n.isUp() && !n.handsOff() {
			limited, cancel := context.WithTimeout(ctx, lookTimeout)
			problems = checkServer(limited, md)
			if now := n.clock.Boottime(); now-tried >= loginEvery || login != nil {
				tried = now
				if err := md.TryLogin(limited); err == nil || mysqlctl.AccountRefused(err) {
					login = err
				}
			}
			cancel()
			n.endDeadlock(ctx, md)
			problems = append(problems, tablespaces.problems(ctx, n.md, n.clock.Boottime())...)
		}
		n.checks.mu.Lock()
		n.checks.pid, n.checks.login, n.checks.problems = pid, login, problems
		n.checks.mu.Unlock()
		if refused := n.accountRefused(); refused != offered && n.offerRepair(ctx, md, refused) {
			offered = refused
		}
	}
	return ctx.Err()
}

// accountRefused says that mysqld does not let the agent's account log in.
func (n *Node) accountRefused() bool {
	_, err := n.refusal()
	return mysqlctl.AccountRefused(err) || n.checks.loginError(n.md.PID()) != nil
}

// offerRepair writes or removes the repair file, and says whether that is done.
func (n *Node) offerRepair(ctx context.Context, md checkable, wanted bool) bool {
	file := filepath.Join(n.cfg.DataDir, repairFile)
	if !wanted {
		_ = os.Remove(file)
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	script, err := md.RepairScript(ctx)
	return err == nil && writeDurably(file, script) == nil
}

// endDeadlock kills a replica that has stopped answering in the middle of one of the agent's statements:
// it would never follow again. A stalled disk explains such a silence, and a kill would not cure it.
// For a primary the coordinator decides.
func (n *Node) endDeadlock(ctx context.Context, md checkable) {
	n.obs.mu.Lock()
	diskIsWell := n.obs.disk == nil
	n.obs.mu.Unlock()
	if silent := n.silentFor(); silent >= deadlockedAfter && diskIsWell && md.HasAbandoned() && !n.reigned() && !n.shuttingDown() {
		if err := n.kill(ctx, KillHung, fmt.Errorf("it has not answered for %s, and a statement of the agent is stuck in it", silent.Round(time.Second))); err != nil {
			n.log.Error("mysqld not ended", "err", err)
		}
	}
}

func checkServer(ctx context.Context, md checkable) (problems []raftfsm.Problem) {
	for _, p := range md.StuckStatements(ctx) {
		problems = append(problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
	if err := md.KeepErrorLog(ctx); errors.Is(err, mysqlctl.ErrErrorLog) {
		problems = append(problems, raftfsm.Problem{Code: coded.CodeErrorLog, Text: err.Error()})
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
		problems = append(problems, raftfsm.Problem{Code: coded.CodeAgentRefused, Text: fmt.Sprintf(
			"mysqld refuses the agent's account, which was dropped, locked or changed (%v); %s restores it", refusal, filepath.Join(n.cfg.DataDir, repairFile))})
	case refusal != nil:
		problems = append(problems, raftfsm.Problem{Code: coded.CodeAgentRefused, Text: "mysqld runs and refuses the agent: " + refusal.Error()})
	}
	if n.fence.unfinished.Load() && refusal == nil {
		problems = append(problems, raftfsm.Problem{Code: coded.CodeStatementStuck,
			Text: "the agent's SET GLOBAL super_read_only has not finished: it waits for a rollback or a long transaction"})
	}
	n.checks.mu.Lock()
	defer n.checks.mu.Unlock()
	if n.checks.pid == pid {
		problems = append(problems, n.checks.problems...)
	}
	return problems
}
