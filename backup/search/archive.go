package search

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sort"

	"github.com/klauspost/compress/zstd"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// Source is an archive to search.
type Source struct {
	archive.Logs
	// Within, unless it is empty, has the transactions that belong to the searched history.
	Within gtid.Set
}

// Archives searches archives of one cluster, which must be ordered with the most up-to-date first. It reads
// a further archive only for transactions from before the beginning of the previous ones.
func Archives(ctx context.Context, all []Source, f *Filter, report func(Progress)) (Result, error) {
	for attempt := 1; ; attempt++ {
		s := archiveSearcher{searcher: newSearcher(f, report), mayRetry: attempt < maxAttempts}
		if result, err := s.searchAll(ctx, all); !errors.Is(err, errVanished) {
			return result, err
		}
	}
}

// maxAttempts is how often a search starts, if logs are merged or pruned after it has listed them.
const maxAttempts = 3

var errVanished = errors.New("a listed log no longer exists")

func (s *archiveSearcher) searchAll(ctx context.Context, all []Source) (Result, error) {
	for _, logs := range all {
		if !logs.Within.IsEmpty() {
			s.rest, s.result.End = narrowed(s.rest, logs.Within), cmp.Or(s.result.End, &logs.Within)
		}
		done, err := s.search(ctx, logs.Logs)
		if err != nil {
			return Result{}, err
		}
		if done {
			break
		}
	}
	return s.finish(), nil
}

type archiveSearcher struct {
	*searcher
	mayRetry bool
	// rest holds the transactions that precede the files handled so far. It is nil at first.
	rest *gtid.Set
}

// search searches one archive. done means that no other archive needs to be read.
func (s *archiveSearcher) search(ctx context.Context, logs archive.Logs) (done bool, err error) {
	names, err := logs.Names(ctx)
	if err != nil {
		return false, coded.Failed("list the binary logs in %s: %w", logs, err).WithHint("Search a running server with --live.")
	}
	only := s.rest
	count := s.needed(ctx, logs, names)
	if count > 0 || only == nil {
		s.result.Sources = append(s.result.Sources, fmt.Sprint(logs))
	}
	if count == len(names) && only == nil {
		s.result.End = cmp.Or(s.result.End, &gtid.Set{})
	}
	var next *gtid.Set // the GTID set at the start of the following file, if it is known
	for i, name := range slices.Backward(names[:count]) {
		if s.full() {
			return true, nil
		}
		s.progress.File, s.progress.Left = name, i
		file, err := s.scanFile(ctx, logs, name, only)
		switch noKey := coded.Word(err) == coded.CodeBackupKey; {
		case ctx.Err() != nil, noKey && s.rest == nil:
			return false, cmp.Or(ctx.Err(), err)
		case noKey: // the key was changed, so the earlier logs cannot be read either
			s.damaged(name+" and earlier logs", err)
			return true, nil
		case s.mayRetry && errors.Is(err, fs.ErrNotExist):
			return false, errVanished
		}
		if i == len(names)-1 && only == nil {
			s.result.End = &file.end
			if c, err := logs.Complete(ctx); err == nil && file.end.Contains(c.Set) {
				s.result.cover(c.Until)
			}
		}
		s.check(fmt.Sprintf("%s/%s", logs, name), file, next, err)
		if next = nil; !file.end.IsEmpty() || err == nil {
			next, s.rest = &file.Before, narrowed(only, file.Before)
		}
		if s.beforeSince(file.First) {
			return true, nil
		}
	}
	return s.result.Limited || s.rest != nil && s.rest.IsEmpty(), nil
}

// narrowed returns the part of set that is in only, or all of it if only is nil.
func narrowed(only *gtid.Set, set gtid.Set) *gtid.Set {
	if only != nil {
		set = set.Intersect(*only)
	}
	return &set
}

// needed returns how many of the files, counted from the oldest, may hold wanted transactions. It reads
// only the beginnings of a few files.
func (s *archiveSearcher) needed(ctx context.Context, logs archive.Logs, names []string) int {
	if s.Until.IsZero() && s.rest == nil {
		return len(names)
	}
	return sort.Search(len(names), func(i int) bool {
		h, err := archive.Head(ctx, logs, names[i])
		return err == nil && (s.afterUntil(h.First) || s.rest != nil && h.Before.Contains(*s.rest))
	})
}

// check records why a file may lack transactions. next is the GTID set that the file should end with, or nil.
func (s *archiveSearcher) check(name string, file scanned, next *gtid.Set, err error) {
	var missing gtid.Set
	if next != nil {
		missing = next.Beyond(file.end)
	}
	switch torn := errors.Is(err, binlog.ErrIncomplete); {
	case errors.Is(err, errLate):
	case errors.Is(err, binlog.ErrServerEncrypted):
		s.damaged(name, fmt.Errorf("%w; search it with --live", err))
	case torn && !missing.IsEmpty():
		s.damaged(name, fmt.Errorf("the log is truncated, and lacks %s", missing))
	case torn:
		s.warn("%s ends within a transaction, which is not listed", name)
	case err != nil:
		s.damaged(name, err)
	case !missing.IsEmpty():
		s.warn("the transactions %s are missing from the logs after %s", missing, name)
	}
}

// zstdMagic begins a compressed log. The name does not tell, because a log can be compressed after it was listed.
const zstdMagic = "\x28\xb5\x2f\xfd"

func (s *archiveSearcher) scanFile(ctx context.Context, logs archive.Logs, name string, only *gtid.Set) (scanned, error) {
	file, err := logs.Open(ctx, name)
	if err != nil {
		return scanned{}, err
	}
	defer file.Close()
	in := bufio.NewReader(file)
	magic, err := in.Peek(len(zstdMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return scanned{}, err
	}
	if string(magic) != zstdMagic {
		return s.scan(ctx, in, only)
	}
	z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return scanned{}, err
	}
	defer z.Close()
	return s.scan(ctx, z, only)
}
