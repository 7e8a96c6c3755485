package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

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
	// Listed has what an index knows about the logs. A log that it lacks is always read.
	Listed []archive.Log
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
		done, err := s.search(ctx, logs.Logs, s.skippable(logs.Listed))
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
func (s *archiveSearcher) search(ctx context.Context, logs archive.Logs, skip map[string]archive.Log) (done bool, err error) {
	names, err := logs.Names(ctx)
	if err != nil {
		return false, coded.Failed("list the binary logs in %s: %w", logs, err).WithHint("Search a running server with --live.")
	}
	only := s.rest
	needed := slices.ContainsFunc(names, func(name string) bool { return skip[name].Name == "" })
	if needed || only == nil {
		s.result.Sources = append(s.result.Sources, fmt.Sprint(logs))
	}
	if only == nil {
		s.result.End = cmp.Or(s.result.End, &gtid.Set{})
	}
	nextRead := false
	var next *gtid.Set // the GTID set at the start of the following file, if it is known
	for i, name := range slices.Backward(names) {
		if s.full() {
			return true, nil
		}
		s.progress.File, s.progress.Left = name, i
		var file scanned
		log, skipped := skip[name]
		if skipped {
			file, err = scanned{binlog.Head{Before: log.Before}, log.After}, nil
			s.result.cover(log.First)
		} else {
			file, err = s.scanFile(ctx, logs, name, only)
		}
		switch noKey := coded.CodeOf(err) == coded.CodeBackupKey; {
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
		if !skipped || nextRead {
			s.check(fmt.Sprintf("%s/%s", logs, name), file, next, err)
		}
		nextRead = !skipped
		if next = nil; !file.end.IsEmpty() || err == nil {
			next, s.rest = &file.Before, narrowed(only, file.Before)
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

// check records why a file may lack transactions. next is the GTID set that the file should end with, or nil.
func (s *archiveSearcher) check(name string, file scanned, next *gtid.Set, err error) {
	var missing gtid.Set
	if next != nil {
		missing = next.Beyond(file.end)
	}
	switch torn := errors.Is(err, binlog.ErrIncomplete); {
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

func (s *archiveSearcher) scanFile(ctx context.Context, logs archive.Logs, name string, only *gtid.Set) (file scanned, err error) {
	err = archive.ReadPlain(ctx, logs, name, func(in io.Reader) (err error) {
		file, err = s.scan(ctx, in, only)
		return err
	})
	return file, err
}
