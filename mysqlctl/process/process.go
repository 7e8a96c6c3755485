// Package process finds, watches and signals a mysqld process, and reads its error log. It needs no connection to the
// server. It notices an exit early, and closes clients' sockets from outside. Start at process.go.
//
// mysqlctl builds the command line and starts mysqld, and agent/node/supervisor decides when to start or kill it.
package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/platform"
)

// Process is a mysqld process. It refers to the process through a pidfd, because a pid can be reused at any time.
type Process struct {
	PID    int
	fd     *os.File  // nil without pidfd support: the process is then polled
	start  string    // start time, field 22 of /proc/PID/stat
	child  *exec.Cmd // set for a child process, which must be reaped
	Exited chan struct{}

	Dead          chan struct{} // closed as soon as the process is known to be dead, which may be well before it has exited
	died, watched sync.Once
	handlers      atomic.Uint64 // the fatal signals that the running server handles
}

// Watch starts watching the process pid, and closes Exited when the process exits. A zombie counts as exited.
func Watch(pid int, child *exec.Cmd) (*Process, error) {
	p := &Process{PID: pid, child: child, Exited: make(chan struct{}), Dead: make(chan struct{})}
	start, state, err := procStat(pid)
	if err != nil {
		return nil, err
	}
	p.start = start
	if state == 'Z' && child == nil {
		return nil, os.ErrProcessDone
	}
	p.fd, err = openPidfd(pid, 0)
	if err != nil {
		return nil, fmt.Errorf("pidfd of %d: %w", pid, err)
	}
	if now, _, err := procStat(pid); err != nil || now != start {
		_ = p.fd.Close()
		return nil, os.ErrProcessDone
	}
	go p.wait()
	return p, nil
}

// openPidfd returns nil if pidfds are unavailable: before Linux 5.3, or in a container that forbids
// the call. It avoids PIDFD_NONBLOCK, which needs 5.10.
func openPidfd(pid, flags int) (*os.File, error) {
	fd, err := platform.PidfdOpen(pid, flags)
	switch {
	case errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EPERM):
		return nil, nil // the caller polls instead
	case err != nil:
		return nil, err
	}
	if err := unix.SetNonblock(fd, true); err != nil { // Go's network poller needs a non-blocking descriptor
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "pidfd"), nil
}

// wait blocks until the process exits, and then closes Dead and Exited.
func (p *Process) wait() {
	defer close(p.Exited)
	defer p.markDead()
	if p.fd == nil || !awaitPidfd(p.fd) {
		for !p.hasEnded() {
			time.Sleep(20 * time.Millisecond)
		}
	}
	if p.child != nil {
		_ = p.child.Wait()
	}
}

// hasEnded reports whether /proc shows that the process is gone or a zombie.
func (p *Process) hasEnded() bool {
	start, state, err := procStat(p.PID)
	return err != nil || start != p.start || state == 'Z'
}

// awaitPidfd blocks until the process or thread of a pidfd exits, without tying up an OS thread.
func awaitPidfd(f *os.File) bool {
	raw, err := f.SyscallConn()
	if err != nil {
		return false
	}
	ended := false
	err = raw.Read(func(fd uintptr) bool {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(polled, 0)
		ended = err == nil && n > 0
		return ended || err != nil && !errors.Is(err, unix.EINTR)
	})
	return err == nil && ended
}

// Alive reports whether the process has not exited yet.
func (p *Process) Alive() bool {
	select {
	case <-p.Exited:
		return false
	default:
		return true
	}
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill(ctx context.Context) error {
	if p.Alive() {
		if err := p.Signal(unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill mysqld %d: %w", p.PID, err)
		}
	}
	select {
	case <-p.Exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("mysqld %d has not exited after SIGKILL: %w", p.PID, ctx.Err())
	}
}

// Signal sends a signal to the process, and never to a later process that has reused its pid.
func (p *Process) Signal(sig unix.Signal) error {
	if p.fd == nil {
		if now, _, err := procStat(p.PID); err != nil || now != p.start {
			return unix.ESRCH
		}
		return unix.Kill(p.PID, sig)
	}
	raw, err := p.fd.SyscallConn()
	if err != nil {
		return err
	}
	var sent error
	err = raw.Control(func(fd uintptr) { sent = platform.PidfdSendSignal(int(fd), sig) })
	return errors.Join(err, sent)
}

// procStat returns the start time and the state letter of a process.
func procStat(pid int) (start string, state byte, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", 0, os.ErrProcessDone
	}
	// Skip the command name in parentheses, which may itself contain spaces and parentheses.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) < 20 {
		return "", 0, fmt.Errorf("/proc/%d/stat: %d fields", pid, len(fields))
	}
	return fields[19], fields[0][0], nil
}

// IsServer reports whether pid is a live mysqld. If dataDir is not "", the process must also have dataDir
// as its working directory, as a mysqld that serves that data directory does.
func IsServer(pid int, dataDir string) bool {
	_, state, err := procStat(pid)
	if err != nil || state == 'Z' || pid == os.Getpid() || isThread(pid) {
		return false
	}
	proc := fmt.Sprintf("/proc/%d/", pid)
	args, _ := CommandLine(pid)
	exe, _ := os.Readlink(proc + "exe")
	// If mysqld was started through a loader (ld.so --argv0 .../mysqld ...), the executable
	// is the loader, and mysqld's name appears among the first arguments.
	named := isMysqld(strings.TrimSuffix(exe, " (deleted)"))
	for _, arg := range args[:min(len(args), 8)] {
		named = named || isMysqld(arg)
	}
	if !named || slices.ContainsFunc(args, servesNothing) {
		return false
	}
	if dataDir == "" {
		return true
	}
	cwd, err1 := os.Stat(proc + "cwd")
	dir, err2 := os.Stat(dataDir)
	return err1 == nil && err2 == nil && os.SameFile(cwd, dir)
}

// servesNothing reports whether an argument makes mysqld only check or print its options. It then enters the data
// directory like a server.
func servesNothing(arg string) bool { return arg == "--help" || arg == "--validate-config" }

// isThread reports whether id belongs to a thread other than the first of its process. Threads and processes share
// their numbers, and in a restarted container an old pid file often names a thread of the agent or the new mysqld.
func isThread(id int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", id))
	return err == nil && !bytes.Contains(status, fmt.Appendf(nil, "\nTgid:\t%d\n", id))
}

func isMysqld(path string) bool {
	name := filepath.Base(path)
	return !strings.HasPrefix(path, "-") && (strings.HasPrefix(name, "mysqld") || strings.HasPrefix(name, "mariadbd"))
}

// ReadPIDFile returns the process id in a pid file or socket lock, 0 if there is none.
func ReadPIDFile(file string) int {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0
	}
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return max(pid, 0)
}

// ID returns a string that identifies the process even across reboots, or "" once the process has exited.
// It includes the start time, because a restarted container reuses the same pids.
func (p *Process) ID() string {
	boot, err := platform.BootID()
	if !p.Alive() || err != nil {
		return ""
	}
	return fmt.Sprintf("%d %s %s", p.PID, p.start, boot)
}

// Find returns the pid of a live mysqld on a data directory, or 0. It tries the pid files first.
func Find(dataDir string, pidFiles ...string) int {
	for _, file := range pidFiles {
		if pid := ReadPIDFile(file); pid > 0 && IsServer(pid, dataDir) {
			return pid
		}
	}
	// A mysqld that is only starting has no pid file yet.
	procs, _ := filepath.Glob("/proc/[0-9]*/cwd")
	want, err := os.Stat(dataDir)
	if err != nil {
		return 0
	}
	for _, cwd := range procs {
		if dir, err := os.Stat(cwd); err != nil || !os.SameFile(dir, want) {
			continue
		}
		var pid int
		if _, err := fmt.Sscanf(cwd, "/proc/%d/", &pid); err == nil && IsServer(pid, dataDir) {
			return pid
		}
	}
	return 0
}
