package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// This file is the only place that sends SIGKILL to a member's mysqld. A kill costs a crash recovery
// and a cold cache, so it needs one of the reasons below. A slow statement or a refused login is none.

// killTimeout is how long a killed mysqld may take to free its memory.
const killTimeout = 10 * time.Second

// KillReason says why a promise needs mysqld dead. docs/SAFETY.md explains each one.
type KillReason string

// The reasons.
const (
	// KillNotFenced is for a primary that may not serve and does not become read-only.
	KillNotFenced KillReason = "not-fenced"
	// KillNotSealed is for a server that a failover waits for and that gives no final position.
	KillNotSealed KillReason = "not-sealed"
	// KillShutdown is for a primary whose mysqld or host is stopping.
	KillShutdown KillReason = "shutdown"
	// KillGivenUp is for a node that `ha recover` has left behind.
	KillGivenUp KillReason = "given-up"
	// KillHung is for a mysqld that has long stopped answering, with a statement of the agent stuck in it.
	KillHung KillReason = "hung"
	// KillCrashed is for a mysqld that has crashed and is writing its core file.
	KillCrashed KillReason = "crashed"
	// KillStartTimeout is for a mysqld that has not come up within mysql.start_timeout.
	KillStartTimeout KillReason = "start-timeout"
	// KillReplaced is for a mysqld that is in the way of the rebuild that replaces its data.
	KillReplaced KillReason = "replaced"
)

// KillReasons lists them all.
var KillReasons = []KillReason{KillNotFenced, KillNotSealed, KillShutdown, KillGivenUp, KillHung, KillCrashed, KillStartTimeout, KillReplaced}

// KillMessage is the message that the agent logs for each kill, with the attribute "reason".
const KillMessage = "killing mysqld"

var errMaintenance = errors.New("mysqld is not killed: the node is under maintenance")

// kill ends mysqld with SIGKILL and waits until it is gone. The kill becomes an event, with the reason
// and the cause.
func (n *Node) kill(ctx context.Context, reason KillReason, cause error) error {
	pid := n.md.PID()
	if pid == 0 {
		return nil
	}
	// A process that is exiting already is only waited for.
	if !n.isDead() || n.md.CoreDumping() {
		if n.handsOff() {
			return errMaintenance
		}
		if n.kills.add(pid, killText(pid, reason, cause)) {
			n.log.Warn(KillMessage, "pid", pid, "reason", reason, "cause", cause)
		}
	}
	n.sup.mu.Lock()
	n.sup.stopping = true
	n.sup.mu.Unlock()
	return sendKill(ctx, n.md)
}

// poisonAndKill is kill for a primary. It first takes away the server's ability to acknowledge, if
// that is possible at once.
func (n *Node) poisonAndKill(ctx context.Context, reason KillReason, cause error) error {
	if n.handsOff() && n.md.Alive() {
		return errMaintenance
	}
	poison, cancel := context.WithTimeout(ctx, poisonTimeout)
	_ = n.md.Poison(poison)
	cancel()
	return n.kill(ctx, reason, cause)
}

// KillWithoutAgent kills the mysqld of a primary whose host is stopping and whose agent does not
// answer. The next agent that starts on dataDir records the event.
func KillWithoutAgent(ctx context.Context, md Mysqld, dataDir string, cause error) error {
	text := killText(md.PID(), KillShutdown, cause)
	if err := sendKill(ctx, md); err != nil {
		return err
	}
	_ = writeDurably(killFile(dataDir), text) // a full disk must not fail the shutdown
	return nil
}

// killScratch ends a temporary server, which serves nobody and whose data are deleted. That is no event.
func killScratch(ctx context.Context, md Mysqld) error { return sendKill(ctx, md) }

func sendKill(ctx context.Context, md Mysqld) error {
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	return md.Kill(ctx)
}

// killText is the text of the event. It has the time, because the event may be recorded much later.
func killText(pid int, reason KillReason, cause error) string {
	why := strings.ReplaceAll(cause.Error(), "\n", "; ")
	return fmt.Sprintf("mysqld was killed (%s) at %s, process %d: %s", reason, time.Now().UTC().Format(time.RFC3339), pid, why)
}
