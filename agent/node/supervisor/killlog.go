package supervisor

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/internal/statefile"
	"ha/internal/wait"
)

const (
	// killFilePrefix is the name prefix of the files that describe kills of mysqld not yet sent to the coordinator.
	killFilePrefix = "killed-"
	// recordPause is the delay before each attempt to record a kill, so that recording does not slow the failover.
	recordPause = time.Second
	// maxUnrecorded is how many kills may be queued for the coordinator. Further kills appear only in the agent's log.
	maxUnrecorded = 100
	// saveWait is how long a stopping agent waits for the record of a kill to be written to disk.
	saveWait = time.Second
)

// killLog records each kill of mysqld as a cluster event. The node is often unreachable or about to stop at
// that time, so each kill is kept in a file until the coordinator has recorded it.
type killLog struct {
	dir  string
	log  *slog.Logger
	wake chan struct{}

	mu      sync.Mutex
	lastPID int
	queue   []unrecorded
}

type unrecorded struct {
	text, file string
	saved      chan struct{} // closed when the file write has succeeded or failed
}

func killFile(dir string) string {
	return filepath.Join(dir, fmt.Sprintf("%s%020d", killFilePrefix, time.Now().UnixNano()))
}

// openKillLog loads the records of kills that were not sent to the coordinator before the agent last stopped.
func openKillLog(dir string, log *slog.Logger) *killLog {
	k := &killLog{dir: dir, log: log, wake: make(chan struct{}, 1)}
	saved := make(chan struct{})
	close(saved)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), killFilePrefix) {
			continue
		}
		file := filepath.Join(dir, e.Name())
		text, found, err := statefile.Killed.At(file).Read()
		if err != nil {
			text = "mysqld was killed for an unknown reason: " + err.Error()
		}
		if found {
			k.queue = append(k.queue, unrecorded{text, file, saved})
		}
	}
	return k
}

// add queues the record of a kill, and returns false if the same process was already killed. The record is written
// in the background, because the disk may hang.
func (k *killLog) add(pid int, text string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if pid == k.lastPID {
		return false
	}
	k.lastPID = pid
	if len(k.queue) >= maxUnrecorded {
		return true
	}
	u := unrecorded{text, killFile(k.dir), make(chan struct{})}
	k.queue = append(k.queue, u)
	go func() {
		defer close(u.saved)
		if err := statefile.Killed.At(u.file).Write([]byte(u.text)); err != nil {
			k.log.Warn("cannot save the record that mysqld was killed: the event is lost if the agent stops before reporting it", "err", err)
		}
	}()
	wait.Signal(k.wake)
	return true
}

func (k *killLog) oldest() (unrecorded, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.queue) == 0 {
		return unrecorded{}, false
	}
	return k.queue[0], true
}

// run calls record for each queued kill, oldest first, until ctx ends.
func (k *killLog) run(ctx context.Context, record func(context.Context, string) error) error {
	for ctx.Err() == nil {
		u, ok := k.oldest()
		if !ok {
			select {
			case <-k.wake:
			case <-ctx.Done():
			}
			continue
		}
		if !wait.Sleep(ctx, recordPause) {
			break
		}
		limited, cancel := context.WithTimeout(ctx, nodeutil.SendTimeout)
		err := record(limited, u.text)
		cancel()
		if err != nil {
			continue
		}
		select {
		case <-u.saved:
		case <-ctx.Done():
		}
		_ = os.Remove(u.file)
		k.mu.Lock()
		k.queue = k.queue[1:]
		k.mu.Unlock()
	}
	return ctx.Err()
}

// flush waits up to saveWait for the records of kills to be written to disk.
func (k *killLog) flush() {
	k.mu.Lock()
	queue := k.queue
	k.mu.Unlock()
	late := time.NewTimer(saveWait)
	defer late.Stop()
	for _, u := range queue {
		select {
		case <-u.saved:
		case <-late.C:
			return
		}
	}
}

// RecordKills calls record with the event text of each kill of mysqld, oldest first, until ctx ends.
func (s *Supervisor) RecordKills(ctx context.Context, record func(context.Context, string) error) error {
	return s.kills.run(ctx, record)
}

// Flush waits briefly until the records of kills that the coordinator has not received are saved on disk.
func (s *Supervisor) Flush() { s.kills.flush() }
