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

	"golang.org/x/sys/unix"
)

// A mysqld that is killed is dead at once, but its process ends when all its memory has been given back:
// a tenth of a second later for half a gigabyte, many seconds for a hundred. Its connections stay open for
// as long.

const (
	pidfdThread = unix.O_EXCL // PIDFD_THREAD, since Linux 6.9
	// Two threads are watched: the last one of a process tells its end when that has its memory back.
	threadsWatched = 2
	// deadWithin is how long a process that was killed may take to look so, once a thread has ended.
	deadWithin = 50 * time.Millisecond
	// threadsPause is how long after the end of one of its threads a living mysqld is watched again.
	threadsPause = 100 * time.Millisecond
)

// die tells once that the process is dead.
func (p *Process) die() { p.died.Do(func() { close(p.Dead) }) }

// WatchThreads has the process's death seen before its end. A mysqld that has just come up has
// started those threads first that it keeps.
func (p *Process) WatchThreads() {
	p.watched.Do(func() {
		if runsNoMore(p.PID) { // it answers: this kernel describes processes in another way
			return
		}
		for nth := range threadsWatched {
			go p.awaitDeath(nth)
		}
	})
}

func (p *Process) awaitDeath(nth int) {
	for p.Alive() {
		thread, err := openPidfd(p.thread(nth), pidfdThread)
		switch {
		case errors.Is(err, unix.ESRCH): // it has just ended
		case err != nil || thread == nil:
			return
		default:
			awaitPidfd(thread)
			thread.Close()
		}
		for end := time.Now().Add(deadWithin); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if runsNoMore(p.PID) {
				p.die()
				return
			}
		}
		time.Sleep(threadsPause)
	}
}

// thread gives the id of a thread that was started early, but not the first: that one ends last.
func (p *Process) thread(nth int) int {
	ids := p.threads()
	return ids[min(nth+1, len(ids)-1)]
}

// threads gives the ids of all as they were started.
func (p *Process) threads() (ids []int) {
	found, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.PID))
	for _, t := range found {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return inOrder(p.PID, ids)
}

// inOrder has a process's first thread before the others, and those as they were started: ids rise, and
// begin anew when they have come to the end.
func inOrder(pid int, ids []int) []int {
	ids = append(slices.DeleteFunc(ids, func(id int) bool { return id == pid }), pid)
	slices.SortFunc(ids, func(a, b int) int {
		if (a < pid) != (b < pid) {
			return cmp.Compare(b, a)
		}
		return cmp.Compare(a, b)
	})
	return ids
}

// runsNoMore says that a process has ended, has been killed, or gives its memory back.
func runsNoMore(pid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH)
	}
	memory := false
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch name {
		case "State":
			if strings.HasPrefix(value, "Z") || strings.HasPrefix(value, "X") {
				return true
			}
		case "VmSize":
			memory = true
		case "SigPnd":
			if pending, err := strconv.ParseUint(value, 16, 64); err == nil && pending>>(unix.SIGKILL-1)&1 == 1 {
				return true
			}
		}
	}
	return !memory
}

// CheckDead closes Dead if no thread of the process will run again.
func (p *Process) CheckDead() {
	if p.Alive() && runsNoMore(p.PID) {
		p.die()
	}
}
