package mysqlctl

import (
	"cmp"
	"errors"
	"os"

	"github.com/go-mysql-org/go-mysql/replication"
)

// mendRelayLog cuts an event that was written in part off the last relay log: mysqld died
// over it, or found no room. The source sends its transaction again, from the beginning,
// and what was received in whole stays. Until 8.4 the applier stands at such an event for
// good.
func (s *dataFiles) mendRelayLog(index string) {
	files, err := s.logFiles(s.inDir(index))
	if err != nil || len(files) == 0 {
		return // it receives nothing yet
	}
	last := files[len(files)-1]
	cut, err := cutTorn(last)
	switch {
	case err != nil:
		s.log.Warn("the end of the relay log cannot be read", "file", last, "err", err)
	case cut > 0:
		s.log.Warn("an event that was received in part is cut off the relay log", "file", last, "bytes", cut)
	}
}

// cutTorn ends a log behind its last whole event. It returns how much that took away.
func cutTorn(name string) (int64, error) {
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
