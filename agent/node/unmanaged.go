// This file restarts a mysqld that the agent did not start, so that it gets the required options.

package node

import (
	"context"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/internal/wait"
)

const (
	// unmanagedShutdown limits the shutdown of a mysqld that the agent did not start.
	unmanagedShutdown = time.Minute
	// unmanagedRetry is how often to check whether an unmanaged mysqld can be restarted.
	unmanagedRetry = 250 * time.Millisecond
)

// awaitStop waits until mysqld is asked to shut down, and returns who asked. An unmanaged mysqld is restarted
// first, or, if it serves as the primary, as soon as it stops serving.
func (n *Node) awaitStop(ctx context.Context) (by string) {
	for {
		n.restartUnmanaged(ctx)
		if n.md.Process.StartedByAgent() || ctx.Err() != nil {
			return n.md.Process.AwaitStop(ctx)
		}
		serving, cancel := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			defer cancel()
			for wait.Sleep(serving, unmanagedRetry) {
				if !n.fence.IsOpen() {
					return
				}
			}
		})
		by = n.md.Process.AwaitStop(serving)
		exited := serving.Err() == nil
		cancel()
		watcher.Wait()
		if by != "" || exited {
			return by
		}
	}
}

// restartUnmanaged restarts a mysqld that an operator, a package or an init system has started. It lacks
// the options and plugins that ha needs to replicate and to rebuild. The function returns when the running
// mysqld is the agent's own, has exited, or serves as the primary.
func (n *Node) restartUnmanaged(ctx context.Context) {
	pid := n.md.Process.PID()
	unmanaged := func() bool { return pid != 0 && n.md.Process.PID() == pid && !n.md.Process.StartedByAgent() }
	for unmanaged() && !n.fence.IsOpen() {
		// If mysqld refuses the agent's login, restart it only if this node is known to be a replica.
		member := n.sup.IsUp() || n.tokens.Now().Role == lease.RoleReplica
		terminated := member && !n.inMaintenance() && n.terminateUnmanaged(ctx)
		if terminated || !wait.Sleep(ctx, unmanagedRetry) {
			return
		}
	}
}

// terminateUnmanaged shuts mysqld down so that the supervisor restarts it. It returns false if that is not safe yet.
func (n *Node) terminateUnmanaged(ctx context.Context) bool {
	up := n.sup.IsUp()
	if up { // skip the lock if mysqld is not up, because an order may hold the lock while it waits for mysqld
		if !n.exec.lockOrders(ctx) {
			return false
		}
		defer n.exec.unlockOrders()
	}
	if n.md.Process.StartedByAgent() || n.fence.IsOpen() { // check again, since either may have changed during the wait for the lock
		return true
	}
	if up && n.obs.MayBePrimary() { // a shutdown would answer OK to commits that wait
		limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
		defer cancel()
		if n.fence.Armed() != 0 || n.fence.SetReadOnly(limited) != nil {
			return false
		}
	}
	n.log.Warn("mysqld was not started by the agent: restarting it with the settings that ha needs", "pid", n.md.Process.PID())
	// Allow the restart even on a former primary: this mysqld has already been through crash recovery.
	n.sup.ExpectRestart()
	ctx, cancel := context.WithTimeout(ctx, unmanagedShutdown)
	defer cancel()
	if err := n.md.Terminate(ctx); err != nil {
		n.log.Warn("mysqld did not shut down", "err", err)
	}
	return true
}
