// This file remembers that the server has accepted writes without semi-sync. See [raftfsm.Report.FoundAsync].

package observer

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ha/internal/statefile"
	"ha/mysqlctl"
)

// asyncMark outlives the agent, because the server no longer shows it once it is fenced or restarted.
type asyncMark struct {
	file   statefile.Path
	log    *slog.Logger
	marked atomic.Bool
	disk   sync.Mutex // held while the file is changed
}

func openAsyncMark(dataDir string, log *slog.Logger) *asyncMark {
	m := &asyncMark{file: statefile.FoundAsync.In(dataDir), log: log}
	m.marked.Store(dataDir != "" && m.file.Marked())
	return m
}

// set does not wait for the disk. The channel is closed when the file is up to date.
func (m *asyncMark) set(marked bool) <-chan struct{} {
	saved := make(chan struct{})
	if m.marked.Swap(marked) == marked {
		close(saved)
		return saved
	}
	go func() {
		defer close(saved)
		if err := m.save(); err != nil {
			m.log.Warn("cannot save whether mysqld has committed without acknowledgements", "err", err)
		}
	}()
	return saved
}

func (m *asyncMark) save() error {
	m.disk.Lock()
	defer m.disk.Unlock()
	if m.marked.Load() {
		return m.file.Write(nil)
	}
	if err := os.Remove(m.file.String()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func commitsWithoutAcks(st *mysqlctl.Status) bool {
	return !st.ReadOnly && !st.SuperReadOnly && !st.Source.On
}

// ForgetAsync is called when the server follows another, so that its own epoch is over.
func (o *Observer) ForgetAsync() { o.async.set(false) }

// markTimeout is how long a slow disk may delay the fence.
const markTimeout = 200 * time.Millisecond

// NoteAsync records a status that was read before the polls began.
func (o *Observer) NoteAsync(st *mysqlctl.Status) {
	if commitsWithoutAcks(st) {
		o.AssumeAsync()
	}
}

// AssumeAsync records that the server may have committed without acknowledgements.
func (o *Observer) AssumeAsync() {
	select {
	case <-o.async.set(true):
	case <-time.After(markTimeout):
	}
}

// unattendedAfter exceeds the longest pause between two disk probes by the time that an operator needs to act.
const unattendedAfter = busyProbeEvery + 5*time.Second

// NoteUnattendedCommits examines a primary that is down or read-only when its agent starts. If it went on committing without that agent,
// nothing shows whether those commits have waited.
func (o *Observer) NoteUnattendedCommits() {
	if o.md.Files.CommittedAfterProbe(unattendedAfter) {
		o.log.Warn("mysqld may have committed without its agent, so a failover needs all its transactions")
		o.AssumeAsync()
	}
}

// noticePause remembers that the agent itself has not run for a while, during which its server may have been writable.
// Its fence may close that server before the next poll. The caller holds o.mu.
func (o *Observer) noticePause(now time.Duration) {
	late := now - o.due
	if o.due != 0 && late > pausedAfter && o.seen && !o.status.ReadOnly {
		o.unwatchedFor = max(o.unwatchedFor, late)
	}
}

// endUnwatched is called when the server has ended. No one can ask it whether it went on waiting for acknowledgements
// while the agent was paused. The caller holds o.mu.
func (o *Observer) endUnwatched() {
	if o.unwatchedFor > unattendedAfter {
		o.async.set(true)
	}
	o.unwatchedFor = 0
}
