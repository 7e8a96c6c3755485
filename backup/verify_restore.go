package backup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"ha/coded"
	"ha/xtra"
)

func (r *Restore) suffix() string {
	switch {
	case r.trial:
		return ".trial"
	case r.Opened != nil:
		return ".rescue"
	}
	return ".restore"
}

// temporary reports whether the restored data will be discarded afterwards, in which case the live server may be running.
func (r *Restore) temporary() bool { return r.trial || r.Opened != nil }

// Try tests a backup: it restores the backup and binary logs to a temporary directory, starts a
// temporary server there, and deletes the directory. It returns the same result as Run.
func (r *Restore) Try(ctx context.Context, progress func(Progress)) (Restored, error) {
	r.trial, r.Member = true, true
	out, need, err := r.plan(ctx)
	if err != nil {
		return out, err
	}
	if err := r.CleanUpTest(); err != nil {
		return out, coded.Failed("remove what an earlier restore test left: %w", err)
	}
	if _, err := r.place().MakeWorkParent(); err != nil {
		return out, coded.Failed("create a directory for the restore test: %w", err)
	}
	if err := noSpace(r.place().CheckSpace(need), restoreRoomHint); err != nil {
		return out, err
	}
	if err := makeDir(r.dir(), r.Server.DataDir); err != nil {
		return out, coded.Failed("create %s: %w", r.dir(), err)
	}
	err = r.runTemporary(ctx, &out, progress)
	return out, err
}

// runTemporary copies the backup, starts a server on it and deletes the copy. It paces its I/O so as not to slow the live server.
func (r *Restore) runTemporary(ctx context.Context, out *Restored, progress func(Progress)) error {
	err := watchRoom(ctx, r.dir(), restoreRoomHint, func(ctx context.Context) error {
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

// CleanUpTest stops the server and removes the files of a restore test whose agent was killed.
func (r *Restore) CleanUpTest() error {
	r.trial = true
	if _, err := os.Lstat(r.dir()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	md := TemporaryServer(r.Server, r.data(), filepath.Join(r.dir(), "mysqld.log"), r.suffix(), r.Log)
	return errors.Join(StopTemporary(md, true), os.RemoveAll(r.dir()))
}

// copy copies the data of the backup and makes the server's user their owner.
func (r *Restore) copy(ctx context.Context, m xtra.Manifest, progress func(Progress)) error {
	at := Progress{Phase: "copy", Total: m.Bytes}
	progress(at)
	if err := os.Mkdir(r.data(), 0o750); err != nil {
		return coded.Failed("create a directory for the data: %w", err)
	}
	err := r.source().CopyTo(ctx, r.data(), func(n int64) {
		at.Done += n
		progress(at)
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return unusable(r.Backup, err)
	}
	if err := chownAll(r.dir(), r.Server.User); err != nil {
		return coded.Failed("change the owner of the data to %s: %w", r.Server.User, err)
	}
	return nil
}
