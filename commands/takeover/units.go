// This file stops and starts the old server.

package takeover

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/systemctl"
	"ha/internal/wait"
)

// shutdownTimeout is the timeout for a clean shutdown of mysqld, which flushes dirty pages.
const shutdownTimeout = 10 * time.Minute

// switchUnits enables and starts, or disables and stops, the units that ran mysqld. The socket unit comes first,
// because it cannot start while mysqld runs, and would start mysqld again after it has stopped.
func (b before) switchUnits(ctx context.Context, verb string) error {
	if b.Socket != "" {
		if err := systemctl.Run(ctx, verb, "--now", b.Socket); err != nil {
			return err
		}
	}
	return systemctl.Run(ctx, verb, "--now", b.Unit)
}

// StopProcess shuts mysqld down cleanly and waits until it has exited.
func StopProcess(ctx context.Context, pid int) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	if err := unix.Kill(pid, unix.SIGTERM); err != nil && !errors.Is(err, unix.ESRCH) {
		return coded.Failed("shut mysqld down: %w", err)
	}
	for unix.Kill(pid, 0) == nil {
		if err := wait.For(ctx, 50*time.Millisecond); err != nil {
			return coded.Timeout("mysqld (process %d) has not exited: %w", pid, err).WithHint("check its error log; then run this again")
		}
	}
	return nil
}

// The units of ha.
const (
	AgentUnit    = "ha.service"
	stepDownUnit = "ha-step-down.service"
)

// DisableAgent stops ha's units and keeps them from starting at boot. mysqld keeps running.
func DisableAgent(ctx context.Context) error {
	if systemctl.Property(ctx, stepDownUnit, "LoadState") == "loaded" {
		if err := disableStepDown(ctx); err != nil {
			return err
		}
	}
	defer syscall.Sync()
	return systemctl.Run(ctx, "disable", "--now", AgentUnit)
}

// disableStepDown stops the unit without its ExecStop, which would otherwise act on mysqld at the next shutdown.
func disableStepDown(ctx context.Context) error {
	const dropIn = "/run/systemd/system/" + stepDownUnit + ".d/uninstall.conf"
	if err := errors.Join(os.MkdirAll(filepath.Dir(dropIn), 0o755),
		os.WriteFile(dropIn, []byte("[Unit]\nRefuseManualStop=no\n[Service]\nExecStop=\n"), 0o644)); err != nil {
		return err
	}
	return errors.Join(systemctl.Run(ctx, "disable", "--now", stepDownUnit), os.Remove(dropIn)) // disable reloads the units
}
