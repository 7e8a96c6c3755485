package engine

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/internal/platform"
	"ha/mysqlctl"
	"ha/mysqlctl/process"
)

// threads is how many files a tool reads or writes at once. Fast disks need parallel I/O.
const threads = 4

// killTimeout is how long to wait for a killed tool's pipes to close.
const killTimeout = 5 * time.Second

// tool returns a command that runs in its own process group, which is killed when ctx is done or
// the agent exits.
func tool(ctx context.Context, stderr io.Writer, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stderr = stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	platform.SetParentDeathSignal(cmd.SysProcAttr, syscall.SIGKILL)
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = killTimeout
	return cmd
}

// pollEvery is how often a tool is checked for activity.
const pollEvery = 10 * time.Second

// work holds the CPU and disk usage of a copy tool at the last check.
type work struct {
	pid   int
	every time.Duration // check interval
	done  process.Usage
	at    time.Time
}

// progressed reports whether the tool has done any work since the last call.
func (w *work) progressed() bool {
	since := time.Since(w.at)
	if since < w.every {
		return false
	}
	now, before, first := process.ReadUsage(w.pid), w.done, w.at.IsZero()
	w.done, w.at = now, time.Now()
	return !first && now.Busy(before, since)
}

// exitError returns an error that explains how a tool exited.
func exitError(ctx context.Context, cmd *exec.Cmd, stderr *tail, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s: %w", filepath.Base(cmd.Path), context.Cause(ctx))
	}
	return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, stderr.last(3))
}

// awaitSuccess waits for a backup tool to exit, and returns an error unless the tool reported success.
func awaitSuccess(ctx context.Context, cmd *exec.Cmd, stderr *tail) error {
	err := exitError(ctx, cmd, stderr, cmd.Wait())
	if err == nil && !stderr.done() {
		return fmt.Errorf("%s exited without reporting success: %s", filepath.Base(cmd.Path), stderr.last(3))
	}
	return err
}

// tail keeps the end of a program's output.
type tail struct{ buf bytes.Buffer }

const tailBytes = 16 << 10

func (t *tail) Write(p []byte) (int, error) {
	t.buf.Write(p)
	if n := t.buf.Len(); n > 2*tailBytes {
		t.buf.Next(n - tailBytes)
	}
	return len(p), nil
}

// last returns the last n lines, joined into one.
func (t *tail) last(n int) string {
	lines := strings.Split(strings.TrimSpace(t.buf.String()), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "; ")
}

// done reports whether the tool's last line of output is its success message. The exit code alone is not
// a reliable sign of success.
func (t *tail) done() bool { return strings.HasSuffix(t.last(1), "completed OK!") }

// optionFile writes the login to a file, so that the password does not appear in the process list.
func optionFile(path string, c mysqlctl.Config) error {
	var b strings.Builder
	fmt.Fprintf(&b, "[mysqld]\ndatadir=%s\n[client]\nsocket=%s\nuser=%s\n", quote(c.DataDir), quote(c.Socket), quote(c.Account.User))
	if c.Account.Password != "" {
		fmt.Fprintf(&b, "password=%s\n", quote(c.Account.Password))
	}
	return os.WriteFile(path, []byte(b.String()), 0o600)
}

// quote puts a value in quotes for a MySQL option file, so that # and spaces in the value are preserved.
func quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(s) + `"`
}
