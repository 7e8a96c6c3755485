package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/internal/polltest"
	"ha/internal/wait"
)

// result is the outcome of a command.
type result struct {
	stdout []byte
	took   time.Duration
	opened time.Duration // the part of took after ha's progress line "open"
	peak   int64         // peak resident memory in bytes, without child processes
}

// progressLog collects a command's standard error and notes when the line "open" arrives.
type progressLog struct {
	text []byte
	open time.Time
}

func (p *progressLog) Write(data []byte) (int, error) {
	p.text = append(p.text, data...)
	if p.open.IsZero() && bytes.Contains(p.text, []byte("\nopen\n")) {
		p.open = time.Now()
	}
	return len(data), nil
}

// execute runs and measures a command.
func execute(ctx context.Context, name string, args ...string) (result, error) {
	var stdout bytes.Buffer
	var stderr progressLog
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	var r result
	// The maximum that wait(2) reports would include the temporary mysqld of a restore.
	stop := wait.Every(20*time.Millisecond, func() { r.peak = max(r.peak, peakMemory(cmd.Process.Pid)) })
	err := cmd.Wait()
	ended := time.Now()
	stop()
	if err != nil {
		return r, fmt.Errorf("%s %s: %w: %s%s", name, strings.Join(args, " "), err, stderr.text, stdout.Bytes())
	}
	r.stdout, r.took = stdout.Bytes(), ended.Sub(began)
	if !stderr.open.IsZero() {
		r.opened = ended.Sub(stderr.open)
	}
	return r, nil
}

// shell runs a script in the work directory, where $RECIPIENT is the public key.
func (b *bench) shell(ctx context.Context, script string) (result, error) {
	const prelude = `cd "$1"; RECIPIENT=$2; export RESTIC_REPOSITORY=restic RESTIC_PASSWORD_FILE=key RESTIC_CACHE_DIR=restic-cache; `
	return execute(ctx, "bash", "-eo", "pipefail", "-c", prelude+script, "bash", b.work, b.recipient)
}

// peakMemory returns a process's VmHWM in bytes, or 0 if the process has ended.
func peakMemory(pid int) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	var kB int64
	_, _ = fmt.Sscan(rest, &kB)
	return kB << 10
}

// eachFile calls visit for every regular file at or below root.
func eachFile(root string, visit func(path string, size int64) error) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		return visit(path, info.Size())
	})
}

func treeSize(root string) (total int64, err error) {
	err = eachFile(root, func(_ string, size int64) error {
		total += size
		return nil
	})
	return total, err
}

// warm reads the files at root into the page cache, and writes all dirty pages to disk.
func warm(root string) error {
	syscall.Sync()
	return eachFile(root, func(path string, _ int64) error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(io.Discard, f)
		return err
	})
}

// await calls done until it returns true or an error.
func await(ctx context.Context, what string, limit time.Duration, done func() (bool, error)) error {
	var failed error
	_, err := polltest.Until(ctx, limit, func() error {
		var ok bool
		if ok, failed = done(); ok || failed != nil {
			return nil
		}
		return errors.New("waiting for " + what)
	})
	return errors.Join(err, failed)
}
