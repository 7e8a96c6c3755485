package binlog

import (
	"cmp"
	"context"
	"encoding/binary"
	"os"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"
)

// ReadStatements calls the function each for every DDL statement in a binary log, with the statement's default
// schema and Unix time. It returns the file's modification time.
func ReadStatements(ctx context.Context, file string, each func(schema, query string, at int64)) (written time.Time, err error) {
	f, err := os.Open(file)
	if err != nil {
		return written, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return written, err
	}
	r := &binlogReader{file: f, size: info.Size(), parser: replication.NewBinlogParser()}
	r.each = func(t transaction) error {
		e, lone, err := r.loneStatement(t)
		if !lone {
			return cmp.Or(err, ctx.Err())
		}
		header, err := r.at(e.off, headerSize)
		if err != nil {
			return err
		}
		at := int64(binary.LittleEndian.Uint32(header))
		parsed, err := r.parse(e)
		if q, ok := parsed.(*replication.QueryEvent); ok {
			each(string(q.Schema), string(q.Query), at)
		}
		return err
	}
	err = r.walk()
	return info.ModTime(), err
}
