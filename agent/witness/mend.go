package witness

import (
	"ha/mysqlctl"
	"ha/xtra"
)

// someRoom has to be written before files that could not be are tried again.
const someRoom = 1 << 20

// failed has reports say that the files cannot be written, until they can.
func (l *Log) failed(err error) error {
	if err != nil {
		l.mu.Lock()
		l.seen.broken = err.Error()
		l.mu.Unlock()
	}
	return err
}

// reserve returns an error if an event would use the disk's reserve. A large transaction is
// refused at its start, and not again and again when most of it has been written. The caller
// holds l.files.
func (l *Log) reserve(e mysqlctl.Sent) error {
	if e.Begins != nil && e.Begins.Length > someRoom {
		if err := xtra.CheckRoom(l.cfg.Dir, e.Begins.Length); err != nil {
			l.oversized = e.Begins
			return err
		}
	}
	return l.room.Take(len(e.Raw))
}

// tryRoom checks that files that could not be written have room again. A witness skips a
// transaction that does not fit once all servers have it. The caller holds l.files.
func (l *Log) tryRoom() error {
	if b := l.oversized; b != nil {
		err := xtra.CheckRoom(l.cfg.Dir, b.Length+someRoom)
		if held := l.cfg.Held(); err != nil && l.cfg.Beside == nil && held.Has(b.UUID, b.Tag, b.Number) {
			err = l.beginAnew(held)
		}
		if err != nil {
			return err
		}
		l.oversized = nil
	}
	if err := xtra.CheckRoom(l.cfg.Dir, someRoom); err != nil {
		return err
	}
	return xtra.TryRoom(l.cfg.Dir, someRoom)
}

// Mend drops what was being written when the connection ended, and tries files anew that could not
// be written.
func (l *Log) Mend() error { return l.files.within(stallAfter, l.mendLocked) }

// mend is Mend for the receiver, which waits for the disk as long as it takes.
func (l *Log) mend() error {
	l.files.Lock()
	defer l.files.Unlock()
	return l.mendLocked()
}

func (l *Log) mendLocked() error {
	l.mu.Lock()
	broken := l.seen.broken != ""
	l.mu.Unlock()
	if l.store.Whole() && !broken {
		return nil
	}
	err := l.reopen()
	if err == nil && broken { // files open on a full disk too
		err = l.tryRoom()
	}
	if err != nil {
		return l.failed(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.broken = ""
	return nil
}
