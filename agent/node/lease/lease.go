// Package lease stores what a node must remember across restarts: its lease and its last order token. lease.go keeps
// the deadline, and token.go judges whether an order is stale. The coordinator grants leases, and package fence acts
// when one ends.
package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"ha/raftfsm"
)

// Lease is the period for which this node may serve as primary. It limits stale reads and how long the node
// holds the virtual IP. No durability guarantee depends on it (rule R10 in docs/design/safety.md).
//
// The deadline is also stored in a file, so that clients do not notice a restart of
// the agent within the lease.
type Lease struct {
	clock Clock
	boot  string
	path  string

	mu       sync.Mutex
	epoch    uint64
	deadline time.Duration // end of the lease, as time since boot
	renewed  chan struct{} // closed and replaced at each grant

	writing sync.Mutex // guards the file; never held together with mu
	file    *os.File
}

// leaseFile is the content of the lease file. The boot ID invalidates a deadline from an earlier boot.
type leaseFile struct {
	Boot     string        `json:"boot"`
	Epoch    uint64        `json:"epoch"`
	Deadline time.Duration `json:"deadline"`
}

// leaseFileSize is fixed, so that one write, padded with spaces, replaces the whole file.
const leaseFileSize = 256

// Open reads the lease that an earlier run of this agent held.
func Open(dir string, id raftfsm.NodeID, boot string, clock Clock) (*Lease, error) {
	l := &Lease{clock: clock, boot: boot, path: filepath.Join(dir, "lease-"+string(id)), renewed: make(chan struct{})}
	b, err := os.ReadFile(l.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read lease: %w", err)
	}
	var f leaseFile
	// An unreadable file counts as no lease, so the starting agent makes a writable mysqld read-only.
	if json.Unmarshal(b, &f) == nil && f.Boot == boot && f.Boot != "" {
		l.epoch = f.Epoch
		l.deadline = f.Deadline
	}
	l.file, err = os.OpenFile(l.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lease: %w", err)
	}
	return l, nil
}

// Close closes the lease file.
func (l *Lease) Close() error { return l.file.Close() }

// Grant extends the lease to sentAt+d, where sentAt is when the node sent the report that the coordinator answered.
// The coordinator's replies may arrive out of order, so Grant never shortens the lease within an epoch.
func (l *Lease) Grant(epoch uint64, sentAt, d time.Duration) {
	l.mu.Lock()
	if epoch < l.epoch || epoch == l.epoch && sentAt+d <= l.deadline {
		l.mu.Unlock()
		return
	}
	l.epoch = epoch
	l.deadline = sentAt + d
	close(l.renewed)
	l.renewed = make(chan struct{})
	l.mu.Unlock()
	l.save()
}

// save writes the lease to its file. If an earlier write is stuck on the disk, save does nothing and the next
// renewal tries again. That is safe, because only a restarted agent reads the file.
func (l *Lease) save() {
	if !l.writing.TryLock() {
		return
	}
	defer l.writing.Unlock()
	epoch, deadline := l.Deadline()
	b, err := json.Marshal(leaseFile{Boot: l.boot, Epoch: epoch, Deadline: deadline})
	if err != nil || len(b) > leaseFileSize {
		return
	}
	padded := append(b, strings.Repeat(" ", leaseFileSize-len(b))...)
	_, _ = l.file.WriteAt(padded, 0)
}

// End gives up the lease. It returns false if there was none.
func (l *Lease) End() bool {
	l.mu.Lock()
	had := l.deadline != 0
	l.deadline = 0
	l.mu.Unlock()
	if had {
		l.save()
	}
	return had
}

// Deadline returns the epoch of the lease and when the lease ends, as time since boot.
func (l *Lease) Deadline() (epoch uint64, deadline time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epoch, l.deadline
}

// Remaining returns the epoch of the lease and how long it still lasts, or 0 if it has expired.
func (l *Lease) Remaining() (epoch uint64, left time.Duration) {
	epoch, deadline := l.Deadline()
	return epoch, max(0, deadline-l.clock.Boottime())
}

// Held returns the epoch of the lease, or 0 if it has expired.
func (l *Lease) Held() uint64 {
	epoch, left := l.Remaining()
	if left == 0 {
		return 0
	}
	return epoch
}

// Renewed returns a channel that is closed at the next grant.
func (l *Lease) Renewed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.renewed
}
