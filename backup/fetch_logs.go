// This file downloads and decrypts the archived binary logs that a restore needs.

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// storedLogs returns the archive whose logs must be downloaded or decrypted, or nil if they can be read in place.
func (r *Restore) storedLogs() *archive.Stored {
	if r.Archive != nil {
		return r.Archive
	}
	stored, _ := archive.Open(r.Logs, r.Identities).(*archive.Stored)
	return stored
}

// logsNeeded returns the number and the uncompressed size of the logs that a replay on a backup with the given
// GTID set reads. It downloads none of them. It fails early if the private key does not fit, or a piece is missing.
func (r *Restore) logsNeeded(ctx context.Context, have gtid.Set) (count int, size int64, err error) {
	stored := r.storedLogs()
	if stored == nil {
		names, size, err := r.logs(have)
		return len(names), size, err
	}
	newest := stored.Newest(ctx)
	names, next, err := r.namesNeeded(ctx, stored, have)
	if err == nil && len(names) == 0 {
		err = coded.Usage("%s has no binary logs", stored).WithHint("name another archive with --binlogs, or restore the backup without logs")
	}
	if err != nil {
		return 0, 0, err
	}
	for _, name := range []string{names[0], names[len(names)-1]} {
		if err := stored.CheckKey(ctx, name); err != nil {
			return 0, 0, err
		}
	}
	if !r.Fallback && (len(archive.Runs(names)) > 1 || next == "" && !archive.Reaches(names[len(names)-1], newest)) {
		f := logFetch{Restore: r, stored: stored, backup: have, set: have}
		if err := f.run(ctx, func(Progress) {}); errors.Is(err, errLogMissing) {
			return 0, 0, f.refusal(coded.CodeLogGap, err)
		}
	}
	for _, name := range names {
		bytes, err := stored.Size(ctx, name)
		if err != nil {
			return 0, 0, coded.Failed("binary logs: %s: %w", name, err)
		}
		size += bytes
	}
	return len(names), size, nil
}

// namesNeeded returns the logs from the end of the backup to r.Until, and the name of the log after them, if any.
func (r *Restore) namesNeeded(ctx context.Context, stored *archive.Stored, have gtid.Set) (names []string, next string, err error) {
	if names, err = stored.Names(ctx); err != nil {
		return nil, "", coded.Failed("binary logs: %w", err)
	}
	head := func(i int) (binlog.Head, error) { return archive.Head(ctx, stored, names[i]) }
	names = names[firstNeeded(len(names), have, r.Until, head):]
	if r.Until.Time.IsZero() && r.Until.GTID.IsEmpty() {
		return names, "", nil
	}
	past := sort.Search(len(names), func(i int) bool {
		h, err := head(i)
		return err == nil && r.passed(h.Before, h.First)
	})
	if past+1 >= len(names) {
		return names, "", nil
	}
	return names[:past+1], names[past+1], nil // the first later commit proves that the logs reach r.Until
}

// passed reports whether logs that have reached the given GTID set and commit time contain the stop point.
func (r *Restore) passed(set gtid.Set, at time.Time) bool {
	return !r.Until.Time.IsZero() && !at.Before(r.Until.Limit(set)) || !r.Until.GTID.IsEmpty() && set.Contains(r.Until.GTID)
}

// errLogMissing means that the archive lacks a log between two others, or its newest one.
var errLogMissing = errors.New("missing")

// fetchLogs downloads and decrypts the logs to replay on the backup m, and returns the paths of the copies.
func (r *Restore) fetchLogs(ctx context.Context, stored *archive.Stored, m *Restored, progress func(Progress)) ([]string, error) {
	dir := filepath.Join(r.dir(), "logs")
	var f logFetch
	var err error
	for range stageTries { // a piece disappears if it was merged after it was listed
		if err = errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			return nil, coded.Failed("create a directory for the logs: %w", err)
		}
		f = logFetch{Restore: r, stored: stored, dir: dir, backup: m.Executed, set: m.Executed}
		if err = f.run(ctx, progress); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	code := coded.CodeLogGap
	switch {
	case err == nil:
		return f.paths, nil
	case errors.Is(err, archive.ErrDamaged):
		code = coded.CodeBadLog
	case coded.Word(err) == coded.CodeBackupKey:
		return nil, err
	case !errors.Is(err, errLogMissing) && !errors.Is(err, fs.ErrNotExist):
		return nil, coded.Failed("download the binary logs: %w", err)
	}
	if r.Fallback {
		m.LogDamage = err.Error()
		return f.paths, nil
	}
	return nil, f.refusal(code, err)
}

// refusal reports a damaged or missing log, and how far the logs before it reach.
func (f *logFetch) refusal(code string, err error) error {
	if f.backup.Contains(f.set) {
		return coded.Refused(code, "%w", err).WithHint("--fallback restores the backup and whatever is intact after it, and --binlogs names another archive")
	}
	return coded.Refused(code, "%w", err).WithHint("the logs are intact up to --until %s; --fallback restores every intact transaction, and --binlogs names another archive",
		f.last.UTC().Format(time.RFC3339Nano))
}

// logFetch is one attempt to copy the logs of a restore.
type logFetch struct {
	*Restore
	stored *archive.Stored
	dir    string // where the copies go; if it is "", only the headers are read
	backup gtid.Set

	paths []string  // the intact copies
	set   gtid.Set  // the transactions in the backup and the copies
	last  time.Time // the last commit in the copies
}

func (f *logFetch) run(ctx context.Context, progress func(Progress)) error {
	newest := f.stored.Newest(ctx)
	names, next, err := f.namesNeeded(ctx, f.stored, f.backup)
	if err != nil {
		return err
	}
	previous := ""
	for i, name := range names {
		progress(Progress{Phase: "fetch logs"})
		reached, err := f.fetch(ctx, previous, name)
		if errors.Is(err, archive.ErrDamaged) && i+1 < len(names) {
			if h, failed := archive.Head(ctx, f.stored, names[i+1]); failed == nil && f.backup.Contains(h.Before) {
				continue // the backup has all of its transactions
			}
		}
		if previous = name; err != nil || reached {
			return err
		}
	}
	if newest != "" && next == "" && !archive.Reaches(previous, newest) {
		return fmt.Errorf("the newest log of %s is %w: %s", f.stored, errLogMissing, newest)
	}
	return nil
}

// fetch copies one log, and reports whether it contains the stop point. The replay checks the logs that are not pieces.
func (f *logFetch) fetch(ctx context.Context, previous, name string) (reached bool, err error) {
	if !archive.IsPiece(name) {
		return false, f.download(ctx, name)
	}
	h, err := archive.Head(ctx, f.stored, name)
	if err != nil {
		return false, err
	}
	if (previous == "" || archive.IsPiece(previous)) && !f.set.Contains(h.Before) {
		what := "the log before " + name
		if previous != "" {
			what = cmp.Or(archive.Missing(previous, name), what)
		}
		return false, fmt.Errorf("%s is %w in %s, with the transactions %s", what, errLogMissing, f.stored, h.Before.Beyond(f.set))
	}
	set, last, err := f.stored.End(ctx, name)
	if err != nil {
		return false, err
	}
	if err := f.download(ctx, name); err != nil {
		return false, err
	}
	f.set, f.last = f.set.Union(set), later(f.last, last)
	return f.passed(set, last), nil
}

func (f *logFetch) download(ctx context.Context, name string) error {
	if f.dir == "" {
		return nil
	}
	path, err := f.stored.Fetch(ctx, name, f.dir)
	if err == nil {
		f.paths = append(f.paths, path)
	}
	return err
}
