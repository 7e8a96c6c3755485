package witness

import "ha/xtra"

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

// Mend drops what was being written when the connection ended, and tries files anew that could not
// be written.
func (l *Log) Mend() error {
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	broken := l.seen.broken != ""
	l.mu.Unlock()
	if l.store.Whole() && !broken {
		return nil
	}
	_ = l.store.Close() // it ends where it was durable
	err := l.open()
	if err == nil && broken { // files open on a full disk too
		err = xtra.TryRoom(l.cfg.Dir, someRoom)
	}
	if err != nil {
		return l.failed(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen.broken = ""
	return nil
}
