package backup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"ha/coded"
	"ha/size"
	"ha/xtra"
)

// trialSpare is what a trial leaves free for the server whose disk it uses, in bytes.
const trialSpare = 1 << 30

func (r *Restore) suffix() string {
	if r.trial {
		return ".trial"
	}
	return ".restore"
}

// Try restores a backup with its logs beside the data of the server, which may run, opens
// it with a throw-away server and removes it. What it read is as Run would have made it.
func (r *Restore) Try(ctx context.Context, progress func(Progress)) (out Restored, err error) {
	r.trial, r.Member = true, true
	if out.Manifest, err = r.source().Manifest(ctx); err != nil {
		return out, unusable(r.Backup, err)
	}
	_, logBytes, err := r.logs(out.Executed)
	if err != nil {
		return out, err
	}
	if err := r.TidyTrial(); err != nil {
		return out, coded.Failed("remove what an earlier trial left: %w", err)
	}
	if _, err := r.place().Above(); err != nil {
		return out, coded.Failed("make room for a trial: %w", err)
	}
	free, err := r.place().Free()
	if need := out.Bytes + 2*logBytes + trialSpare; err == nil && free < need {
		err = coded.Refused("HA-NO-SPACE", "%s are needed beside %s to try a backup, and %s are free", size.Text(need), r.Server.DataDir, size.Text(free))
	}
	if err != nil {
		return out, err
	}
	if err := makeDir(r.dir(), r.Server.DataDir); err != nil {
		return out, coded.Failed("make %s: %w", r.dir(), err)
	}
	defer func() { err = errors.Join(err, xtra.RemoveGently(ctx, r.dir())) }()
	err = xtra.Pushed(ctx, r.dir(), func() error { return r.copy(ctx, out.Manifest, progress) })
	if err == nil {
		err = r.open(ctx, &out, progress)
	}
	return out, err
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
