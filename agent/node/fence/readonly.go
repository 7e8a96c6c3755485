package fence

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/lease"
	"ha/mysqlctl"
)

// SET GLOBAL super_read_only waits for every statement that writes and for every table lock. New writes
// queue behind it. So once it is queued and the client sessions are killed, no client can write or get
// an answer, even if the SET itself waits for a rollback that takes an hour.

const (
	// BlockersAfter is how long SET GLOBAL super_read_only may wait before the sessions that block it are killed.
	BlockersAfter = 100 * time.Millisecond
	// blockersEvery is how often the server is checked while SET GLOBAL super_read_only waits.
	// rollbackEvery is the interval once that statement waits only for a rollback.
	blockersEvery = 40 * time.Millisecond
	rollbackEvery = 250 * time.Millisecond
)

// ErrRollingBack means that only the rollback of killed statements keeps the server from becoming read-only.
var ErrRollingBack = errors.New("the blocking statements were killed and are still rolling back")

// readOnlyState tracks the agent's own SET GLOBAL super_read_only. MySQL 9 shows the variable as ON while that
// statement waits for its lock, although clients can still commit and the statement may be cancelled.
type readOnlyState struct {
	mu        sync.Mutex
	running   int    // statements that have not returned
	returned  uint64 // statements that have returned
	abandoned bool   // the agent gave up on the last statement, which may still be running
	// writable (super_read_only is OFF) and readOnly (read_only is ON) are the last values that the agent read
	// while no SET of its own was running.
	writable, readOnly bool
	// untouched is true if the agent has seen the server writable, and has not begun a SET of its own since.
	untouched bool
}

// SetReadOnly turns super_read_only on. Until the statement returns, Status keeps reporting the old value.
func (f *Fence) SetReadOnly(ctx context.Context) error { return f.closeWith(ctx, f.md.Primary.Fence) }

// StopAllWrites is SetReadOnly for a switchover. It also stops the accounts that ignore read_only.
func (f *Fence) StopAllWrites(ctx context.Context, within time.Duration) error {
	return f.closeWith(ctx, func(ctx context.Context) error { return f.md.Primary.FenceAll(ctx, within) })
}

func (f *Fence) closeWith(ctx context.Context, fence func(context.Context) error) error {
	c := &f.readOnly
	c.mu.Lock()
	c.running++
	c.untouched = false
	c.mu.Unlock()
	err := fence(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
	c.returned++
	c.abandoned = errors.Is(err, mysqlctl.ErrAbandoned)
	c.writable = c.writable && err != nil
	return err
}

// Status returns mysqld's status. It shows super_read_only as OFF while SetReadOnly is still waiting to turn it on.
// On a server that has only read_only, it also shows super_read_only as OFF if someone else made the serving primary
// read-only. The cluster then leaves that setting alone, and still fences the server when it has to.
func (f *Fence) Status(ctx context.Context) (mysqlctl.Status, error) {
	c := &f.readOnly
	c.mu.Lock()
	if c.abandoned {
		c.abandoned = f.md.Connections.HasAbandoned()
	}
	returned := c.returned
	c.mu.Unlock()
	st, err := f.md.Monitor.Status(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
	case c.running == 0 && c.returned == returned && !c.abandoned:
		if st.OnlyReadOnly && c.untouched && f.Served() {
			st.SuperReadOnly = false
		}
		c.writable = !st.SuperReadOnly
		c.readOnly = st.ReadOnly
		c.untouched = !st.SuperReadOnly
	case c.writable:
		st.SuperReadOnly = false
		st.ReadOnly = st.ReadOnly && c.readOnly
	}
	return st, err
}

// Reset clears the cached read-only state after mysqld has restarted or its data were replaced.
func (f *Fence) Reset() {
	c := &f.readOnly
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writable = false
	c.abandoned = false
	c.untouched = false
}

// readOnlyAttempt is one SET GLOBAL super_read_only that is under way.
type readOnlyAttempt struct {
	fence  *Fence
	cancel context.CancelFunc
	done   chan struct{}
	err    error // result of the statement; valid once done is closed

	disconnected bool // the client sessions were killed while the SET was queued
	waiting      bool // commits waited for acknowledgements at the last check
}

// MakeReadOnly makes the server read-only within limit, and kills the sessions that prevent that. It returns
// ErrRollingBack if a rollback is still running, and mysqlctl.ErrWaitingCommits if commits await acknowledgement.
func (f *Fence) MakeReadOnly(ctx context.Context, limit time.Duration) error {
	a := f.beginReadOnly(ctx)
	a.wait(ctx, limit)
	return a.end()
}

func (f *Fence) beginReadOnly(ctx context.Context) *readOnlyAttempt {
	ctx, cancel := context.WithCancel(ctx)
	a := &readOnlyAttempt{fence: f, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		a.err = f.SetReadOnly(ctx)
	}()
	return a
}

// running sleeps for up to d. It returns true if SET GLOBAL super_read_only is still running and ctx has not ended.
func (a *readOnlyAttempt) running(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-a.done:
	case <-ctx.Done():
	}
	return false
}

// wait waits up to limit for SET GLOBAL super_read_only to return, and kills the sessions that block it.
func (a *readOnlyAttempt) wait(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for pause := BlockersAfter; a.running(ctx, pause); pause = blockersEvery {
		a.check(ctx)
	}
}

// waitForRollback lets SET GLOBAL super_read_only run on while killed statements roll back. It returns early if
// the node gets a new lease, because the server then stays the primary and the SET would block its writes.
func (a *readOnlyAttempt) waitForRollback(ctx context.Context) {
	for a.rollingBack() && a.fence.lease.Held() == 0 && a.running(ctx, rollbackEvery) {
		limited, cancel := context.WithTimeout(ctx, nodeutil.QueryTimeout)
		a.check(limited)
		cancel()
	}
}

// check kills the client sessions that block SET GLOBAL super_read_only, once per attempt. It leaves them alone while
// commits wait for acknowledgements, which may still arrive; killing a session would not end that wait.
func (a *readOnlyAttempt) check(ctx context.Context) {
	st, err := a.fence.md.Monitor.Status(ctx)
	if err != nil {
		return
	}
	a.waiting = st.Waiting > 0 && st.Source.On
	if a.disconnected || a.waiting {
		return
	}
	if queued, _ := a.fence.md.Primary.FenceQueued(ctx); queued {
		a.fence.log.Warn("killing client sessions that keep mysqld from becoming read-only")
		a.disconnected = a.fence.md.Primary.KillClients(ctx) == nil
	}
}

func (a *readOnlyAttempt) rollingBack() bool {
	select {
	case <-a.done:
		return false
	default:
		return a.disconnected && !a.waiting
	}
}

// end cancels SET GLOBAL super_read_only if it is still running, and returns the statement's result.
func (a *readOnlyAttempt) end() error {
	rollingBack := a.rollingBack()
	a.cancel()
	<-a.done
	switch {
	case a.err == nil:
		return nil
	case rollingBack:
		return ErrRollingBack
	case !errors.Is(a.err, context.Canceled):
		return a.err
	case a.waiting:
		return mysqlctl.ErrWaitingCommits
	}
	return fmt.Errorf("SET GLOBAL super_read_only did not return in time: %w", a.err)
}

// MustKill reports whether mysqld has to be killed after the attempt to make it read-only failed with err. It returns
// true if commits wait for acknowledgement. It also returns true for a primary that another server could replace,
// unless the primary is only waiting for a rollback.
func (f *Fence) MustKill(err error) bool {
	if errors.Is(err, mysqlctl.ErrWaitingCommits) {
		return true
	}
	return f.tokens.Now().Role == lease.RolePrimary && !f.cfg.Alone() && !errors.Is(err, ErrRollingBack)
}

// StatusWithin is Status with a timeout.
func (f *Fence) StatusWithin(ctx context.Context, d time.Duration) (mysqlctl.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return f.Status(ctx)
}
