// This file finds the GTID set at the end of a stopped server's logs, and caches slow reads for retries.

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

// reads caches the GTID sets read from log files. A request for the server's position can time out while a log
// with a huge last transaction is being read. The cache lets the retry use the result of that read.
var reads readCache

// readCache remembers the GTID sets of the last two logs read, which is enough for a binary log and a relay log.
type readCache struct {
	calls singleflight.Group

	mu    sync.Mutex
	known []cachedRead // the newest first
}

type cachedRead struct {
	id    string
	set   gtid.Set
	begun bool
}

// read is like readBinlog, but caches the result. The server that wrote the log must be stopped.
func (o *readCache) read(name string) (gtid.Set, bool, error) {
	id, err := fileState(name)
	if err != nil {
		return gtid.Set{}, false, err
	}
	if r, ok := o.lookup(id); ok {
		return r.set, r.begun, nil
	}
	found, err, _ := o.calls.Do(id, func() (any, error) {
		if r, ok := o.lookup(id); ok {
			return r, nil
		}
		set, begun, err := readBinlog(name)
		r := cachedRead{id, set, begun}
		if after, stateErr := fileState(name); err == nil && stateErr == nil && after == id {
			o.store(r)
		}
		return r, err
	})
	if err != nil {
		return gtid.Set{}, false, err
	}
	r, _ := found.(cachedRead)
	return r.set, r.begun, nil
}

func (o *readCache) lookup(id string) (cachedRead, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.known {
		if r.id == id {
			return r, true
		}
	}
	return cachedRead{}, false
}

func (o *readCache) store(r cachedRead) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.known = append([]cachedRead{r}, o.known[:min(1, len(o.known))]...)
}

// fileState returns a key that changes whenever the file is written or truncated.
func fileState(name string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Sprint(name, " ", st.Dev, st.Ino, st.Size, st.Mtim, st.Ctim), nil
}

// LastSet returns the GTID set at the end of the last file. It skips a newly created file that has
// no Previous_gtids event yet.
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
