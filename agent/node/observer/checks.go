// This file runs the periodic checks for stuck statements, the error log, missing authentication plugins and a refused
// account.

package observer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/raftfsm"
)

const (
	checkEvery = 2 * time.Second
	loginEvery = 10 * time.Second
	// DeadlockedAfter is how long a replica may hang in one of the agent's statements before the agent kills mysqld.
	DeadlockedAfter = time.Minute
)

// repairFile, in the agent's data directory, has the statements that restore the agent's account. It
// exists while mysqld refuses that account.
var repairFile = statefile.RepairAccount.Name

// checks holds the latest results of the periodic checks of mysqld.
type checks struct {
	mu       sync.Mutex
	pid      int // process ID of the mysqld that was checked
	login    error
	problems []raftfsm.Problem
}

// RunChecks periodically checks mysqld for stuck statements, locked writes, refused logins and unreadable
// tablespaces. It runs in its own goroutine, so that it does not delay the status polls.
func (o *Observer) RunChecks(ctx context.Context) error {
	var tried time.Duration
	var tablespaces tablespaceCheck
	var lock lockCheck
	offered := false
	o.offerRepair(ctx, false)
	for wait.Idle(ctx, checkEvery) == nil {
		pid := o.md.Process.PID()
		login := o.checks.loginError(pid)
		var problems []raftfsm.Problem
		if o.sup.IsUp() && !o.cfg.InMaintenance() {
			limited, cancel := context.WithTimeout(ctx, o.queryTimeout())
			problems = checkServer(limited, o.md)
			if now := o.clock.Boottime(); now-tried >= loginEvery || login != nil {
				tried = now
				if err := o.md.Connections.TryLogin(limited); err == nil || conn.AccountRefused(err) {
					login = err
				}
			}
			if o.fence.IsOpen() {
				problems = append(problems, lock.problems(limited, o.md.Monitor, o.clock.Boottime())...)
			} else {
				lock = lockCheck{}
			}
			cancel()
			o.killIfDeadlocked(ctx)
			problems = append(problems, tablespaces.problems(ctx, o.md.Monitor, o.md.Process.PID(), o.clock.Boottime())...)
		}
		o.checks.mu.Lock()
		o.checks.pid = pid
		o.checks.login = login
		o.checks.problems = problems
		o.checks.mu.Unlock()
		if refused := o.accountRefused(); refused != offered && o.offerRepair(ctx, refused) {
			offered = refused
		}
	}
	return ctx.Err()
}

// accountRefused reports whether mysqld refuses the login of the agent's account.
func (o *Observer) accountRefused() bool {
	_, err := o.refusal()
	return conn.AccountRefused(err) || o.checks.loginError(o.md.Process.PID()) != nil
}

// offerRepair writes or removes the SQL script that restores the agent's account, and reports whether it succeeded.
func (o *Observer) offerRepair(ctx context.Context, wanted bool) bool {
	file := filepath.Join(o.cfg.DataDir, repairFile)
	if !wanted {
		_ = os.Remove(file)
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, supervisor.AdoptTimeout)
	defer cancel()
	script, err := o.md.Options.RepairScript(ctx)
	return err == nil && statefile.RepairAccount.At(file).Write([]byte(script)) == nil
}

// killIfDeadlocked kills a replica's mysqld that hangs in one of the agent's statements, because it would never
// replicate again. It spares a server whose disk is stalled, since a restart would not help. It also spares a
// primary, because the coordinator handles a primary that hangs.
func (o *Observer) killIfDeadlocked(ctx context.Context) {
	o.mu.Lock()
	diskHealthy := o.disk == nil
	o.mu.Unlock()
	silent := o.silentFor()
	deadlocked := silent >= o.cfg.Slowdown.Stretch(DeadlockedAfter) && diskHealthy && o.md.Connections.HasAbandoned()
	if deadlocked && !o.MayBePrimary() && !o.sup.ShuttingDown() {
		why := fmt.Errorf("mysqld has not answered for %s, and one of the agent's statements is stuck", silent.Round(time.Second))
		if err := o.sup.KillFor(ctx, supervisor.KillHung, why); err != nil {
			o.log.Error("cannot kill mysqld", "err", err)
		}
	}
}

func checkServer(ctx context.Context, md Server) (problems []raftfsm.Problem) {
	for _, p := range md.Connections.StuckStatements(ctx) {
		problems = append(problems, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
	if err := md.Monitor.KeepErrorLog(ctx); errors.Is(err, mysqlctl.ErrErrorLog) {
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

// controlProblems returns the agent's problems in controlling mysqld. refusal is mysqld's error for the
// last status query, if any.
func (o *Observer) controlProblems(refusal error) (problems []raftfsm.Problem) {
	pid := o.md.Process.PID()
	if refusal == nil {
		refusal = o.checks.loginError(pid)
	}
	switch {
	case conn.AccountRefused(refusal):
		problems = append(problems, raftfsm.Problem{Code: coded.CodeAgentRefused, Text: fmt.Sprintf(
			"mysqld refuses the agent's account, which was dropped, locked or changed (%v); run the SQL in %s to restore the account",
			refusal, filepath.Join(o.cfg.DataDir, repairFile))})
	case refusal != nil:
		problems = append(problems, raftfsm.Problem{
			Code: coded.CodeAgentRefused,
			Text: "mysqld is running but refuses the agent's connections: " + refusal.Error(),
		})
	}
	if o.fence.Unfinished() && refusal == nil {
		problems = append(problems, raftfsm.Problem{Code: coded.CodeStatementStuck,
			Text: "the agent's SET GLOBAL super_read_only has not finished: it waits for a rollback or a long transaction"})
	}
	o.checks.mu.Lock()
	defer o.checks.mu.Unlock()
	if o.checks.pid == pid {
		problems = append(problems, o.checks.problems...)
	}
	return problems
}

// loginProblems returns one problem for each authentication plugin that some account uses but the server has not loaded.
func loginProblems(ctx context.Context, md Server) (problems []raftfsm.Problem, err error) {
	found, err := md.Accounts.LockedOutAccounts(ctx)
	for _, l := range found {
		problems = append(problems, raftfsm.Problem{Code: coded.CodeLoginPlugin, Text: l.String()})
	}
	return problems, err
}
