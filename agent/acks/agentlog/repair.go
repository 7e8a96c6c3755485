// This file recovers the log after a write error or a full disk.

package agentlog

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

// reserve returns an error if writing the event would leave too little free disk space. A large transaction
// is checked at its first event, so that it does not repeatedly fail near its end. The caller holds l.files.
func (l *Log) reserve(e binlog.Event) error {
	if e.Begins != nil && e.Begins.Length > probeSize {
		if err := xtra.CheckSpace(l.cfg.Dir, e.Begins.Length); err != nil {
			l.oversized = e.Begins
			return err
		}
	}
	if e.Begins != nil {
		l.arriving, l.arriving.Length = *e.Begins, 0
	}
	l.arriving.Length += int64(len(e.Raw))
	return l.space.Take(len(e.Raw))
}

// writeFailed is like failed, and also remembers a large transaction whose length the source has not announced.
// The caller holds l.files.
func (l *Log) writeFailed(err error) error {
	if err != nil && l.oversized == nil && l.arriving.Length > probeSize {
		l.oversized = new(l.arriving)
	}
	return l.failed(err)
}

// checkFreeSpace checks whether there is free space again after a write failure. If the next transaction is too large
// for the disk and all servers already have it, a witness restarts its log after it. The caller holds l.files.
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

// Repair discards a partly received transaction, and reopens the log's files after a write error.
func (l *Log) Repair() error { return l.files.within(stallAfter, l.repairLocked) }

// repair is like Repair but has no timeout. The receiver uses it.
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
