// This file stops and starts the old server.

package takeover

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/wait"
)

// shutdownTimeout is the timeout for a clean shutdown of mysqld, which flushes dirty pages.
const shutdownTimeout = 10 * time.Minute

// switchUnits enables and starts, or disables and stops, the units that ran mysqld. The socket unit comes first,
// because it cannot start while mysqld runs, and would start mysqld again after it has stopped.
func (b before) switchUnits(ctx context.Context, verb string) error {
	if b.Socket != "" {
		if err := Systemctl(ctx, verb, "--now", b.Socket); err != nil {
			return err
		}
	}
	return Systemctl(ctx, verb, "--now", b.Unit)
}

// Systemctl runs systemctl, and returns its output as part of any error.
func Systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return coded.Failed("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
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

// Property returns a property of a unit, or "" if systemd does not tell.
func Property(ctx context.Context, unit, name string) string {
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "--value", "-p", name, unit).Output()
	return strings.TrimSpace(string(out))
}

// DisableAgent stops ha's units and keeps them from starting at boot. mysqld keeps running.
func DisableAgent(ctx context.Context) error {
	if Property(ctx, stepDownUnit, "LoadState") == "loaded" {
		if err := disableStepDown(ctx); err != nil {
			return err
		}
	}
	defer syscall.Sync()
	return Systemctl(ctx, "disable", "--now", AgentUnit)
}

// disableStepDown stops the unit without its ExecStop, which would otherwise act on mysqld at the next shutdown.
func disableStepDown(ctx context.Context) error {
	const dropIn = "/run/systemd/system/" + stepDownUnit + ".d/uninstall.conf"
	if err := errors.Join(os.MkdirAll(filepath.Dir(dropIn), 0o755),
		os.WriteFile(dropIn, []byte("[Unit]\nRefuseManualStop=no\n[Service]\nExecStop=\n"), 0o644)); err != nil {
		return err
	}
	return errors.Join(Systemctl(ctx, "disable", "--now", stepDownUnit), os.Remove(dropIn)) // disable reloads the units
}
