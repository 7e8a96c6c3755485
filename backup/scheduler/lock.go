package scheduler

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"ha/internal/contain"
	"ha/internal/wait"
	"ha/raftfsm"
)

// recordKey is the key in the replicated state that holds the backup lock and the time of each node's last backup.
const recordKey = "backups"

type backupRecord struct {
	Lock *lockState `json:"turn,omitempty"`
	// Taken holds the start time of each node's last backup, by that node's clock. Each node reads only its own entry.
	Taken map[raftfsm.NodeID]time.Time `json:"taken,omitempty"`
}

// lockState is the backup lock. A node holds it as long as it keeps incrementing Beat. Clocks
// differ between hosts, so each waiting node times the heartbeats with its own clock.
type lockState struct {
	Node raftfsm.NodeID `json:"node"`
	Beat int            `json:"beat"`
}

const (
	beatEvery = 20 * time.Second
	// renewTimeout is how long a node continues its backup while it fails to renew the lock. Another
	// node may take the lock once it has not been renewed for lockExpiry.
	renewTimeout = time.Minute
	lockExpiry   = 3 * time.Minute
	// retryEvery is how often a waiting node checks whether the lock has expired.
	retryEvery = 5 * time.Second
)

var errLockHeld = errors.New("another node holds the backup lock")

func readBackups(text string) (b backupRecord) {
	_ = json.Unmarshal([]byte(text), &b) // an invalid record is overwritten
	return b
}

func (b backupRecord) text() (string, error) {
	text, err := json.Marshal(b)
	return string(text), err
}

// claim takes the backup lock, unless another node holds it. A lock whose state still equals expired counts as free.
func (b backupRecord) claim(self raftfsm.NodeID, expired lockState) (backupRecord, error) {
	if b.Lock != nil && b.Lock.Node != self && *b.Lock != expired {
		return b, errLockHeld
	}
	next := lockState{Node: self, Beat: 1}
	if b.Lock != nil {
		next.Beat = b.Lock.Beat + 1
	}
	b.Lock = &next
	return b, nil
}

func (b backupRecord) renew(self raftfsm.NodeID) (backupRecord, error) {
	if b.Lock == nil || b.Lock.Node != self {
		return b, errLockHeld
	}
	b.Lock = &lockState{self, b.Lock.Beat + 1}
	return b, nil
}

func (b backupRecord) release(self raftfsm.NodeID) (backupRecord, error) {
	if b.Lock == nil || b.Lock.Node != self {
		return b, errLockHeld
	}
	b.Lock = nil
	return b, nil
}

func (svc *Service) writeBackups(ctx context.Context, change func(backupRecord) (backupRecord, error)) error {
	return svc.Cluster.WriteSharedRecord(ctx, recordKey, func(text string) (string, error) {
		b, err := change(readBackups(text))
		if err != nil {
			return "", err
		}
		return b.text()
	})
}

// withLock calls run while holding the backup lock. If the lock cannot be renewed, it cancels run, because
// another node may then take the lock and start its own backup.
func (svc *Service) withLock(ctx context.Context, run func(context.Context) error) error {
	if err := oneAtATime.Acquire(ctx, 1); err != nil {
		return err
	}
	defer oneAtATime.Release(1)
	if err := svc.acquireLock(ctx); err != nil {
		return err
	}
	held, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	renewing, stop := context.WithCancel(held)
	var renewal sync.WaitGroup
	renewal.Go(contain.Func(ctx, func() { svc.renewLock(renewing, lose) }))
	err := run(held)
	if lost := context.Cause(held); err != nil && lost != nil && ctx.Err() == nil {
		err = lost
	}
	stop()
	renewal.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	if err := svc.writeBackups(last, func(b backupRecord) (backupRecord, error) { return b.release(svc.ID) }); err != nil {
		svc.Log.Debug("backup lock not released; it will expire", "err", err)
	}
	return err
}

func (svc *Service) acquireLock(ctx context.Context) error {
	var seen lockState
	since := time.Now()
	for {
		s, changed := svc.Cluster.Watch()
		holder := lockState{}
		if t := readBackups(s.SharedRecord(recordKey).Text).Lock; t != nil {
			holder = *t
		}
		if holder != seen {
			seen, since = holder, time.Now()
		}
		expired := lockState{}
		if _, member := s.Member(holder.Node); !member || time.Since(since) > lockExpiry {
			expired = holder
		}
		err := svc.writeBackups(ctx, func(b backupRecord) (backupRecord, error) { return b.claim(svc.ID, expired) })
		if err == nil {
			return nil
		}
		if !errors.Is(err, errLockHeld) { // the cluster has no coordinator, or its coordinator runs an older release
			svc.Log.Debug("cannot acquire the backup lock", "err", err)
			changed = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
			_ = wait.For(ctx, time.Second) // limit the retry rate, because the cluster state changes often
		case <-time.After(retryEvery):
		}
	}
}

func (svc *Service) renewLock(ctx context.Context, lose func(error)) {
	for last := time.Now(); wait.For(ctx, beatEvery) == nil; {
		now := time.Now()
		limited, cancel := context.WithTimeout(ctx, beatEvery)
		err := svc.writeBackups(limited, func(b backupRecord) (backupRecord, error) { return b.renew(svc.ID) })
		cancel()
		switch {
		case err == nil:
			last = now
		case errors.Is(err, errLockHeld):
			lose(errLockHeld)
			return
		case time.Since(last) > renewTimeout:
			lose(errors.New("cannot renew the backup lock: " + err.Error()))
			return
		}
	}
}
