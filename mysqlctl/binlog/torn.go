package binlog

import (
	"cmp"
	"errors"
	"os"

	"github.com/go-mysql-org/go-mysql/replication"
)

// CutTorn ends a log behind its last whole event. It returns how much that took away.
func CutTorn(name string) (int64, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	r := &binlogReader{file: f, size: st.Size(), parser: replication.NewBinlogParser()}
	if err := r.walk(); err != nil || r.torn == 0 {
		return 0, err
	}
	off := r.torn // the events of a transaction that was received in part stay
	for off < r.size {
		e, err := r.header(off)
		if errors.Is(err, errTorn) {
			break
		}
		if err != nil {
			return 0, err
		}
		off = e.end()
	}
	if off == r.size {
		return 0, nil
	}
	return r.size - off, cmp.Or(f.Truncate(off), f.Sync())
}
