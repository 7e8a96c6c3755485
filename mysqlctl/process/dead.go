// This file detects a dead mysqld early, while it is still printing its stack trace or freeing its memory.

package process

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// A killed mysqld stops running at once, but its process exits and its connections close only after all its
// memory is freed. That takes a tenth of a second for half a gigabyte, and many seconds for 100 GB.

const (
	pidfdThread = unix.O_EXCL // PIDFD_THREAD, since Linux 6.9
	// Two threads are watched, because one of them may be the last to exit, which it does only after freeing all memory.
	threadsWatched = 2
	// deadWithin is how long /proc is polled for signs that mysqld was killed, after one of its threads has exited.
	deadWithin = 50 * time.Millisecond
	// threadsPause is how long to wait before watching another thread, if a watched thread exits but mysqld lives on.
	threadsPause = 100 * time.Millisecond
)

// markDead closes the channel p.Dead, unless it is closed already.
func (p *Process) markDead() { p.died.Do(func() { close(p.Dead) }) }

// WatchThreads watches threads of mysqld, so that the channel Dead is closed as soon as mysqld is killed,
// before its process exits. It picks the oldest threads, because those run as long as mysqld does.
func (p *Process) WatchThreads() {
	p.watched.Do(func() {
		if isDead(p.PID) { // mysqld is known to be running, so isDead must be misreading this kernel's /proc
			return
		}
		handlers, _ := fatalHandlers(p.PID)
		p.handlers.Store(handlers)
		for nth := range threadsWatched {
			go p.awaitDeath(nth)
		}
	})
}

func (p *Process) awaitDeath(nth int) {
	for p.Alive() {
		thread, err := openPidfd(p.thread(nth), pidfdThread)
		switch {
		case errors.Is(err, unix.ESRCH): // the thread has just exited
		case err != nil || thread == nil:
			return
		default:
			awaitPidfd(thread)
			_ = thread.Close()
		}
		for end := time.Now().Add(deadWithin); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if isDead(p.PID) {
				p.markDead()
				return
			}
		}
		time.Sleep(threadsPause)
	}
}

// thread returns the ID of the nth oldest thread. It skips the main thread, which exits last.
func (p *Process) thread(nth int) int {
	ids := p.threads()
	return ids[min(nth+1, len(ids)-1)]
}

// threads returns all thread IDs in start order.
func (p *Process) threads() (ids []int) {
	found, _ := procfs.AllThreads(p.PID)
	for _, t := range found {
		ids = append(ids, t.PID)
	}
	return inStartOrder(p.PID, ids)
}

// inStartOrder sorts thread IDs in start order, main thread first. IDs increase and wrap around.
func inStartOrder(pid int, ids []int) []int {
	ids = append(slices.DeleteFunc(ids, func(id int) bool { return id == pid }), pid)
	slices.SortFunc(ids, func(a, b int) int {
		if (a < pid) != (b < pid) {
			return cmp.Compare(b, a)
		}
		return cmp.Compare(a, b)
	})
	return ids
}

// isDead reports whether a process has exited, has been killed, or is freeing its memory.
func isDead(pid int) bool {
	status, err := readStatus(pid)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH)
	}
	_, hasMemory := status["VmSize"]
	exited := strings.HasPrefix(status["State"], "Z") || strings.HasPrefix(status["State"], "X")
	pending, err := strconv.ParseUint(status["SigPnd"], 16, 64)
	return exited || !hasMemory || err == nil && pending>>(unix.SIGKILL-1)&1 == 1
}

// CoreDumping reports whether a process has crashed and is still writing its core dump.
func CoreDumping(pid int) bool {
	status, _ := readStatus(pid)
	return status["CoreDumping"] == "1"
}

// readStatus returns the fields of /proc/PID/status. Package procfs omits those that are needed here.
func readStatus(pid int) (map[string]string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	status := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		status[name] = strings.TrimSpace(value)
	}
	return status, err
}

// fatalSignals has a bit for each signal with which mysqld crashes.
const fatalSignals = 1<<(unix.SIGILL-1) | 1<<(unix.SIGABRT-1) | 1<<(unix.SIGBUS-1) | 1<<(unix.SIGFPE-1) | 1<<(unix.SIGSEGV-1)

// fatalHandlers returns the fatal signals for which a process has a handler.
func fatalHandlers(pid int) (signals uint64, known bool) {
	status, _ := readStatus(pid)
	caught, err := strconv.ParseUint(status["SigCgt"], 16, 64)
	return caught & fatalSignals, err == nil
}

// Crashing reports whether mysqld is in its handler of a fatal signal, which prints a stack trace and then exits. That
// takes up to a second, in which other threads still answer. The kernel removes such a handler when it calls it.
func (p *Process) Crashing() bool {
	now, known := fatalHandlers(p.PID)
	return known && p.handlers.Load()&^now != 0 && p.Alive() && !isDead(p.PID)
}

// CheckDead closes the channel Dead if the process has crashed or has been killed, even if it has not finished exiting.
func (p *Process) CheckDead() {
	if p.Alive() && (isDead(p.PID) || p.Crashing()) {
		p.markDead()
	}
}
