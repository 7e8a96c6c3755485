package binlog

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"

	"ha/mysqlctl/gtid"
)

// A log that ends in a transaction of gigabytes takes longer to read than whoever asks for a position waits. He
// asks again, and gets what the first question has found out.
var reads onceRead

// onceRead reads each log once while it stays as it is, and remembers the last two: a binary log and a relay log.
type onceRead struct {
	calls singleflight.Group

	mu    sync.Mutex
	known []readLog // the newest first
}

type readLog struct {
	id    string
	set   gtid.Set
	begun bool
}

// read is readBinlog for the log of a server that does not run.
func (o *onceRead) read(name string) (gtid.Set, bool, error) {
	id, err := fileState(name)
	if err != nil {
		return gtid.Set{}, false, err
	}
	if r, ok := o.last(id); ok {
		return r.set, r.begun, nil
	}
	found, err, _ := o.calls.Do(id, func() (any, error) {
		if r, ok := o.last(id); ok {
			return r, nil
		}
		set, begun, err := readBinlog(name)
		r := readLog{id, set, begun}
		if after, stateErr := fileState(name); err == nil && stateErr == nil && after == id {
			o.keep(r)
		}
		return r, err
	})
	if err != nil {
		return gtid.Set{}, false, err
	}
	r, _ := found.(readLog)
	return r.set, r.begun, nil
}

func (o *onceRead) last(id string) (readLog, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.known {
		if r.id == id {
			return r, true
		}
	}
	return readLog{}, false
}

func (o *onceRead) keep(r readLog) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.known = append([]readLog{r}, o.known[:min(1, len(o.known))]...)
}

// fileState changes when a file does: each write and each cut moves its times.
func fileState(name string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Sprint(name, " ", st.Dev, st.Ino, st.Size, st.Mtim, st.Ctim), nil
}

// LastSet reads the last of some logs. A file that was only just begun has no
// Previous_gtids yet: then the one before it is the last.
func LastSet(files []string) (gtid.Set, error) {
	for _, name := range slices.Backward(files) {
		found, begun, err := reads.read(name)
		if err != nil {
			return gtid.Set{}, fmt.Errorf("%s: %w", filepath.Base(name), err)
		}
		if begun {
			return found, nil
		}
	}
	return gtid.Set{}, fmt.Errorf("%w: no binary log", ErrUnreadable)
}
