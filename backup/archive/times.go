// This file tells which commit times a log has.

package archive

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/klauspost/compress/zstd"

	"ha/mysqlctl/binlog"
)

// Times returns the log's runs or, if they are unknown, what its first and last commit suggest.
func (l *Log) Times() []binlog.Run {
	if l.Runs != nil || l.Last.IsZero() {
		return l.Runs
	}
	first := cmp.Or(l.First, l.Last)
	if l.Last.Before(first) {
		return []binlog.Run{{From: first, To: first, Last: l.After}, {From: l.Last, To: l.Last, Last: l.After}}
	}
	return []binlog.Run{{From: first, To: l.Last, Last: l.After}}
}

// ReadTimes reads the whole log, and sets Runs and Last.
func (l *Log) ReadTimes(ctx context.Context, logs Logs) error {
	var times binlog.Times
	var last time.Time
	err := EachCommit(ctx, logs, l.Name, func(h binlog.TxHeader) {
		times.Add(h)
		last = h.At
	})
	if err == nil {
		l.Runs, l.Last = times.Runs(), last
	}
	return err
}

// EachCommit calls each for the complete transactions of a log.
func EachCommit(ctx context.Context, logs Logs, name string, each func(binlog.TxHeader)) error {
	return ReadPlain(ctx, logs, name, func(in io.Reader) error {
		var current binlog.TxHeader
		visit := func(e binlog.Event, _ int64) error {
			if e.Begins != nil {
				current = *e.Begins
			}
			return ctx.Err()
		}
		err := binlog.NewSequence(in).Each(visit, func(int64) { each(current) })
		if errors.Is(err, binlog.ErrIncomplete) && localPath(logs, name) != "" { // it is being written, or its server crashed
			return nil
		}
		return err
	})
}

// zstdMagic begins a compressed log. The name does not tell, because a log can be compressed after it was listed.
const zstdMagic = "\x28\xb5\x2f\xfd"

// ReadPlain calls read with a log that is decrypted and decompressed.
func ReadPlain(ctx context.Context, logs Logs, name string, read func(io.Reader) error) error {
	file, err := logs.Open(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	in := bufio.NewReader(file)
	magic, err := in.Peek(len(zstdMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if string(magic) != zstdMagic {
		return read(in)
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer z.Close()
	return read(z)
}
