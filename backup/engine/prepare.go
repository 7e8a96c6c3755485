package engine

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"ha/internal/memory"
	"ha/internal/wait"
)

const (
	// prepareIdle is how long --prepare may use neither CPU nor disk before it is killed. An active
	// --prepare may take hours: it applies everything written during the copy.
	prepareIdle = 10 * time.Minute
	// Limits for --use-memory. The minimum is the tools' default, and the maximum is the most that Percona recommends.
	minPrepareMemory = 100 << 20
	maxPrepareMemory = 2 << 30
)

// prepare applies the redo log to the copy in dir.
func (e Engine) prepare(ctx context.Context, dir string) error {
	ctx, watch := wait.NewWatchdog(ctx, prepareIdle, fmt.Errorf("killed because it used neither CPU nor disk for %s", prepareIdle))
	defer watch.Cancel(nil)
	stderr := &tail{}
	defaults := "--defaults-file=" + filepath.Join(dir, "backup-my.cnf") // the donor's InnoDB settings, which --no-defaults would skip
	cmd := tool(ctx, stderr, e.path(e.backup),
		defaults, "--prepare", fmt.Sprintf("--use-memory=%d", prepareMemory(memory.Read("/").Available)), "--target-dir="+dir)
	if err := cmd.Start(); err != nil {
		return exitError(ctx, cmd, stderr, err)
	}
	go watch.Poll(pollEvery, (&work{pid: cmd.Process.Pid}).progressed)
	return awaitSuccess(ctx, cmd, stderr)
}

// prepareMemory returns the value for --use-memory. It takes only a quarter of the available memory, because
// mysqld may be running too.
func prepareMemory(available int64) int64 {
	return min(max(available/4, minPrepareMemory), maxPrepareMemory)
}
