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

// temporary reports whether the copy is thrown away, and the node's own server may run beside it.
func (r *Restore) temporary() bool { return r.trial || r.Opened != nil }

// Try restores a backup with its logs beside the data of the server, which may run, opens
// it with a throw-away server and removes it. What it read is as Run would have made it.
func (r *Restore) Try(ctx context.Context, progress func(Progress)) (Restored, error) {
	r.trial, r.Member = true, true
	out, need, err := r.plan(ctx)
	if err != nil {
		return out, err
	}
	if err := r.TidyTrial(); err != nil {
		return out, coded.Failed("remove what an earlier trial left: %w", err)
	}
	if _, err := r.place().Above(); err != nil {
		return out, coded.Failed("make room for a trial: %w", err)
	}
	if err := noSpace(r.place().CheckRoom(need), restoreRoomHint); err != nil {
		return out, err
	}
	if err := makeDir(r.dir(), r.Server.DataDir); err != nil {
		return out, coded.Failed("make %s: %w", r.dir(), err)
	}
	err = r.beside(ctx, &out, progress)
	return out, err
}

// beside copies, opens and removes the backup, sparing a server that uses the same disk.
func (r *Restore) beside(ctx context.Context, out *Restored, progress func(Progress)) error {
	err := watchRoom(ctx, r.dir(), restoreRoomHint, func(ctx context.Context) error {
		if err := xtra.Pushed(ctx, r.dir(), func() error { return r.copy(ctx, out.Manifest, progress) }); err != nil {
			return err
		}
		return r.open(ctx, out, progress)
	})
	if errors.Is(err, xtra.ErrNoRoom) { // the live server needs the space now
		return errors.Join(err, os.RemoveAll(r.dir()))
	}
	if r.Opened != nil { // an interrupt is how a rescue ends
		ctx = context.WithoutCancel(ctx)
	}
	return errors.Join(err, xtra.RemoveGently(ctx, r.dir()))
}

// TidyTrial ends and removes what a trial left whose agent was killed.
func (r *Restore) TidyTrial() error {
	r.trial = true
	if _, err := os.Lstat(r.dir()); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	md := Private(r.Server, r.data(), filepath.Join(r.dir(), "mysqld.log"), r.suffix(), r.Log)
	return errors.Join(End(md, true), os.RemoveAll(r.dir()))
}

// copy copies the data of the backup and gives them to the server's user.
func (r *Restore) copy(ctx context.Context, m xtra.Manifest, progress func(Progress)) error {
	at := Progress{Phase: "copy", Total: m.Bytes}
	progress(at)
	if err := os.Mkdir(r.data(), 0o750); err != nil {
		return coded.Failed("make the directory of the data: %w", err)
	}
	err := r.source().CopyTo(ctx, r.data(), func(n int64) {
		at.Done += n
		progress(at)
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return unusable(r.Backup, err)
	}
	if err := own(r.dir(), r.Server.User); err != nil {
		return coded.Failed("give the data to %s: %w", r.Server.User, err)
	}
	return nil
}
