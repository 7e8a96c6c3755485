// This file tests a backup by restoring it to a temporary server.

package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/temporary"
	"ha/xtra"
)

// Try tests a backup: it restores the backup and binary logs to a temporary directory, starts a
// temporary server there, and deletes the directory. It returns the same result as Run.
func (r *Restore) Try(ctx context.Context, progress func(Progress)) (Restored, error) {
	r.isTest, r.Member = true, true
	return r.untilUsable(ctx, func() (Restored, error) { return r.tryOnce(ctx, progress) })
}

func (r *Restore) tryOnce(ctx context.Context, progress func(Progress)) (Restored, error) {
	out, need, err := r.plan(ctx)
	if err != nil {
		return out, err
	}
	if err := r.CleanUpTest(); err != nil {
		return out, coded.Failed("remove the files of an earlier restore test: %w", err)
	}
	if _, err := r.place().MakeWorkParent(); err != nil {
		return out, coded.Failed("create a directory for the restore test: %w", err)
	}
	if err := noSpace(r.place().CheckSpace(need), restoreSpaceHint); err != nil {
		return out, err
	}
	if err := makeDirLike(r.dir(), r.Server.DataDir); err != nil {
		return out, coded.Failed("create %s: %w", r.dir(), err)
	}
	err = r.runTemporary(ctx, &out, progress)
	return out, err
}

// runTemporary copies the backup, starts a server on it and deletes the copy. It paces its I/O so as not to slow the live server.
func (r *Restore) runTemporary(ctx context.Context, out *Restored, progress func(Progress)) error {
	err := watchSpace(ctx, r.dir(), restoreSpaceHint, func(ctx context.Context) error {
		if err := xtra.WithWriteback(ctx, r.dir(), func() error { return r.copy(ctx, out.Manifest, progress) }); err != nil {
			return err
		}
		return r.open(ctx, out, progress)
	})
	if errors.Is(err, xtra.ErrNoSpace) { // delete at full speed, because the live server needs the disk space
		return errors.Join(err, os.RemoveAll(r.dir()))
	}
	if r.Opened != nil { // `ha restore --rescue` normally ends with an interrupt, which must not cancel the cleanup
		ctx = context.WithoutCancel(ctx)
	}
	return errors.Join(err, xtra.RemoveGently(ctx, r.dir()))
}

// CleanUpTest stops the temporary server and deletes the files that an interrupted restore test left behind.
func (r *Restore) CleanUpTest() error {
	r.isTest = true
	if _, err := os.Lstat(r.dir()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	server := temporary.New(r.Server, r.data(), filepath.Join(r.dir(), "mysqld.log"), r.suffix(), r.Log)
	return errors.Join(temporary.Stop(server, true), os.RemoveAll(r.dir()))
}

// VerifyLogs compares the checksums of the pieces that a restore would replay. It needs neither a key nor a mysqld.
func (r *Restore) VerifyLogs(ctx context.Context) error {
	if err := r.choose(ctx); err != nil {
		return err
	}
	for _, step := range slices.Concat(r.chosen.Stages...) {
		if stored, ok := r.catalog.logs[step.Archive].(*archive.Stored); ok {
			if err := stored.Verify(ctx, step.Name); err != nil {
				return blameLog(step, err)
			}
		}
	}
	return nil
}
