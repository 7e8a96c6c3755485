package supervisor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"ha/internal/statefile"
)

// This file is the only place that sends SIGKILL to a member's mysqld. A kill costs a crash recovery
// and a cold cache, so it needs one of the reasons below. A slow statement or a refused login is not a reason.

// KillTimeout is how long to wait for mysqld to exit after SIGKILL. Freeing a large buffer pool takes time.
const KillTimeout = 10 * time.Second

// PoisonTimeout is the time limit for poisoning a primary (blocking its waiting commits) just before it is killed.
const PoisonTimeout = 100 * time.Millisecond

// Killable is a server process that can be sent SIGKILL.
type Killable interface {
	Kill(ctx context.Context) error
}

// KillReason states why the agent kills mysqld. docs/design/safety.md explains each reason.
type KillReason string

// The reasons for which the agent may kill mysqld.
const (
	// KillNotFenced is for a primary that must stop accepting writes but cannot be made read-only.
	KillNotFenced KillReason = "not-fenced"
	// KillNotSealed is for a server that delays a failover by failing to stop replicating or report its GTID set.
	KillNotSealed KillReason = "not-sealed"
	// KillShutdown is for a primary whose mysqld or host is stopping.
	KillShutdown KillReason = "shutdown"
	// KillGivenUp is for a node that was left out when `ha recover` re-formed the cluster.
	KillGivenUp KillReason = "given-up"
	// KillHung is for a mysqld that has not answered for a long time, and in which one of the agent's statements hangs.
	KillHung KillReason = "hung"
	// KillCrashed is for a mysqld that has crashed and is writing its core file.
	KillCrashed KillReason = "crashed"
	// KillStartTimeout is for a mysqld that has not come up within mysql.start_timeout.
	KillStartTimeout KillReason = "start-timeout"
	// KillReplaced is for a mysqld that blocks the rebuild that replaces its data.
	KillReplaced KillReason = "replaced"
)

// KillReasons lists every KillReason.
var KillReasons = []KillReason{KillNotFenced, KillNotSealed, KillShutdown, KillGivenUp, KillHung, KillCrashed, KillStartTimeout, KillReplaced}

// KillMessage is the message that the agent logs for each kill, with the attribute "reason".
const KillMessage = "killing mysqld"

var errMaintenance = errors.New("mysqld is not killed: the node is under maintenance")

// KillFor kills mysqld with SIGKILL and waits until it has exited. The kill is recorded as a cluster event.
func (s *Supervisor) KillFor(ctx context.Context, reason KillReason, cause error) error {
	pid := s.md.Process.PID()
	if pid == 0 {
		return nil
	}
	// If the process is already exiting, only wait for it, and record no kill.
	if !s.IsDead() || s.md.Process.CoreDumping() || s.md.Process.Crashing() {
		if s.cfg.InMaintenance() {
			return errMaintenance
		}
		if s.kills.add(pid, killText(pid, reason, cause)) {
			s.log.Warn(KillMessage, "pid", pid, "reason", reason, "cause", cause)
		}
	}
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	return sendKill(ctx, s.md)
}

// crashTimeout is how long mysqld may stay in its handler of a fatal signal.
const crashTimeout = 10 * time.Second

var errStuckInCrash = errors.New("mysqld has crashed, and does not finish its stack trace")

// endCrash waits until a dead mysqld has exited, and kills it if it is stuck in its signal handler.
func (s *Supervisor) endCrash(ctx context.Context) {
	for {
		select {
		case <-s.md.Process.Exited():
			return
		case <-ctx.Done():
			return
		case <-time.After(crashTimeout):
		}
		if s.md.Process.Crashing() && !s.md.Process.CoreDumping() {
			_ = s.KillFor(ctx, KillCrashed, errStuckInCrash) // under maintenance, it tries again
		}
	}
}

// PoisonAndKill kills a primary as KillFor does. It first tries, for up to PoisonTimeout, to keep the
// server from returning OK for waiting commits.
func (s *Supervisor) PoisonAndKill(ctx context.Context, reason KillReason, cause error) error {
	if s.cfg.InMaintenance() && s.md.Process.Alive() {
		return errMaintenance
	}
	poison, cancel := context.WithTimeout(ctx, PoisonTimeout)
	_ = s.md.Primary.Poison(poison)
	cancel()
	return s.KillFor(ctx, reason, cause)
}

// KillUntilGone repeats PoisonAndKill until no mysqld is running or starting. Call KeepDown first.
func (s *Supervisor) KillUntilGone(ctx context.Context, reason KillReason, cause error) error {
	for {
		if err := s.PoisonAndKill(ctx, reason, cause); err != nil {
			return err
		}
		s.mu.Lock()
		starting, changed := s.starting, s.changed
		s.mu.Unlock()
		if !starting && !s.md.Process.Alive() {
			return nil
		}
		select { // a start was in progress and may still succeed
		case <-changed:
		case <-time.After(PoisonTimeout):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// KillWithoutAgent kills the mysqld of a primary whose host is stopping and whose agent does not
// answer. The next agent that starts on dataDir records the event.
func KillWithoutAgent(ctx context.Context, md Killable, pid int, dataDir string, cause error) error {
	text := killText(pid, KillShutdown, cause)
	if err := sendKill(ctx, md); err != nil {
		return err
	}
	_ = statefile.Killed.At(killFile(dataDir)).Write([]byte(text)) // a full disk must not fail the shutdown
	return nil
}

func sendKill(ctx context.Context, md Killable) error {
	ctx, cancel := context.WithTimeout(ctx, KillTimeout)
	defer cancel()
	return md.Kill(ctx)
}

// killText returns the text of a kill's cluster event. It includes the time, since recording may be delayed.
func killText(pid int, reason KillReason, cause error) string {
	why := strings.ReplaceAll(cause.Error(), "\n", "; ")
	return fmt.Sprintf("mysqld was killed (%s) at %s, process %d: %s", reason, time.Now().UTC().Format(time.RFC3339), pid, why)
}
