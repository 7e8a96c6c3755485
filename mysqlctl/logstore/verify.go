package logstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Verify checks an uncompressed store up to the position durable. It returns binlog.ErrUnreadable if a
// checksum is wrong or transactions are missing. The store may be written and purged meanwhile.
func Verify(ctx context.Context, dir string, durable Extent) error {
	numbers, err := Files(dir)
	if err != nil {
		return err
	}
	if err := reaches(numbers, durable); err != nil {
		return err
	}
	var held *gtid.Set // the GTID set at the end of the previous file
	for _, n := range numbers {
		if n > durable.Number {
			break
		}
		size := int64(-1)
		if n == durable.Number {
			size = durable.Size
		}
		before, after, err := binlog.Verify(ctx, Name(dir, n), size)
		switch {
		case errors.Is(err, fs.ErrNotExist): // this file and all earlier files were purged in the meantime
			held = nil
			continue
		case err != nil:
			return fmt.Errorf("%s: %w", Name(dir, n), err)
		case held != nil && !held.Contains(before):
			return fmt.Errorf("%w: %s is missing before %s", binlog.ErrUnreadable, before.Minus(*held), Name(dir, n))
		}
		held = &after
	}
	return nil
}

// reaches returns an error if the store's files end before the file that is known to have been synced.
func reaches(numbers []int, durable Extent) error {
	if durable.Number > 0 && (len(numbers) == 0 || numbers[len(numbers)-1] < durable.Number) {
		return fmt.Errorf("%w: %s is missing", binlog.ErrUnreadable, Name("", durable.Number))
	}
	return nil
}
