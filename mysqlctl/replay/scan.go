package replay

import (
	"context"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
)

// ScanLog calls more for the transactions of a log to replay, which may be compressed, until it returns false.
func ScanLog(ctx context.Context, name string, more func(summary.Transaction) bool) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	abort := func() { _ = f.Close() } // the scanner's next read fails
	defer context.AfterFunc(ctx, abort)()
	var in io.Reader = f
	if strings.HasSuffix(name, binlog.CompressedSuffix) {
		z, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer z.Close()
		in = z
	}
	scanner := summary.NewScanner(in)
	defer scanner.Close()
	scanner.Flows = true
	done := false
	err = scanner.Scan(func(t summary.Transaction) {
		if !done && !more(t) {
			done = true
			abort()
		}
	})
	if done || ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}
