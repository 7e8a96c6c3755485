package witness

import (
	"ha/internal/fsutil"
	"ha/mysqlctl/binlog"
	"ha/xtra"
)

// probeSize is the size of the test write that must succeed after a write failure.
const probeSize = 1 << 20

// failed records a non-nil err, so that reports show the log as unwritable until it is repaired.
func (l *Log) failed(err error) error {
	if err != nil {
		l.mu.Lock()
		l.seen.broken = err.Error()
		l.mu.Unlock()
	}
	return err
}

// reserve returns an error if an event would use the disk's reserve. A large transaction is refused
// at its start, so that it does not repeatedly fail near its end. The caller holds l.files.
func (l *Log) reserve(e binlog.Event) error {
	if e.Begins != nil && e.Begins.Length > probeSize {
		if err := xtra.CheckSpace(l.cfg.Dir, e.Begins.Length); err != nil {
			l.oversized = e.Begins
			return err
		}
	}
	return l.space.Take(len(e.Raw))
}

// checkFreeSpace checks whether there is free space again after a write failure. A witness skips a
// transaction that does not fit once all servers have it. The caller holds l.files.
func (l *Log) checkFreeSpace() error {
	if b := l.oversized; b != nil {
		err := xtra.CheckSpace(l.cfg.Dir, b.Length+probeSize)
		if held := l.cfg.Held(); err != nil && l.cfg.LocalUUID == nil && held.Has(b.UUID, b.Tag, b.Number) {
			err = l.reset(held)
		}
		if err != nil {
			return err
		}
		l.oversized = nil
	}
	if err := xtra.CheckSpace(l.cfg.Dir, probeSize); err != nil {
		return err
	}
	return fsutil.ProbeSpace(l.cfg.Dir, probeSize)
}

// Repair discards the partial transaction of a lost connection and retries files after a write failure.
func (l *Log) Repair() error { return l.files.within(stallAfter, l.repairLocked) }

// repair is Repair for the receiver, which waits for the disk as long as it takes.
func (l *Log) repair() error {
	l.files.Lock()
	defer l.files.Unlock()
	return l.repairLocked()
}

func (l *Log) repairLocked() error {
	l.mu.Lock()
	broken := l.seen.broken != ""
	l.mu.Unlock()
	if l.store.AtBoundary() && !broken {
		return nil
	}
	err := l.reopen()
	if err == nil && broken { // opening succeeds even on a full disk
		err = l.checkFreeSpace()
	}
	if err != nil {
		return l.failed(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.broken = ""
	return nil
}
