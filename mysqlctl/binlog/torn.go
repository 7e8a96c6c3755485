// This file cuts a partly written event off the end of a log.

package binlog

import (
	"cmp"
	"errors"
	"os"

	"github.com/go-mysql-org/go-mysql/replication"
)

// TruncateTorn truncates a log after its last complete event and returns the number of bytes removed.
func TruncateTorn(name string) (int64, error) {
	f, fileSize, err := openFile(name, os.O_RDWR)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	r := &binlogReader{file: f, size: fileSize, parser: replication.NewBinlogParser()}
	if err := r.walk(); err != nil || r.torn == 0 {
		return 0, err
	}
	off := r.torn // keep the complete events of a partly received transaction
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
