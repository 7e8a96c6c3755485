// This file tests the backup and the logs that a restore after a disaster would use.

package scheduler

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"ha/backup"
	"ha/backup/pack"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/fsutil"
)

// testRestore tests the newest backup, unless a backup was tested within the Verify interval.
func (s *Scheduler) testRestore(ctx context.Context) error {
	store := s.cfg.Safe.Stores[0]
	all, err := store.Backups(ctx)
	if err != nil {
		return err
	}
	own := backup.Own(all, s.cfg.history().Cluster)
	if len(own) == 0 {
		return nil
	}
	for _, b := range own {
		newKey := len(missingKeyReasons([]backup.Stored{b}, s.cfg.Recipients)) > 0
		// Use the absolute value, because a wrong clock may have dated the test in the future.
		if !newKey && b.LastTest != nil && time.Since(b.LastTest.At).Abs() < s.cfg.Verify {
			s.nextTest = b.LastTest.At.Add(s.cfg.Verify)
			return nil
		}
	}
	c := s.cfg.Safe.Read(ctx)
	p, err := plan.Restore(&c.Contents, plan.Request{History: s.cfg.history().ID, NoLogs: s.cfg.Archiving == nil})
	i := slices.IndexFunc(own, func(b backup.Stored) bool { return b.Where == p.Backup.Where })
	if err != nil || i < 0 {
		return err
	}
	newest := own[i]
	began := time.Now()
	err = s.cfg.Try(ctx, newest)
	damaged := coded.CodeOf(err) == coded.CodeBadBackup
	if ctx.Err() != nil || err != nil && !damaged {
		// A test that was refused for lack of space copied nothing, so it can be retried soon.
		if coded.CodeOf(err) != coded.CodeNoSpace || errors.Is(err, backup.ErrStopped) {
			s.nextTest = time.Now().Add(restoreTestPause)
		}
		if word := coded.CodeOf(err); word == coded.CodeBadLog || word == coded.CodeLogGap || word == coded.CodeNotReached {
			s.needs.badLogs = time.Now()
		}
		return err
	}
	t := backup.RestoreTest{At: time.Now(), ChecksumsOnly: s.cfg.ChecksumsOnly != nil && s.cfg.ChecksumsOnly(newest)}
	if damaged {
		if piece, ok := errors.AsType[*pack.DamageError](err); ok && slices.ContainsFunc(all, func(b backup.Stored) bool { return b.Name == piece.Backup }) {
			newest.Name = piece.Backup // marking a damaged base also marks every backup that builds on it
		}
		t.Damage = err.Error()
		s.needs.checked = time.Time{}
	} else {
		s.nextTest = t.At.Add(s.cfg.Verify)
		s.cfg.Log.Info("backup verified", "name", newest.Name, "checksums_only", t.ChecksumsOnly, "took", time.Since(began).Round(time.Millisecond))
	}
	defer s.cfg.changed()
	if err = errors.Join(err, store.Mark(ctx, newest.Name, t)); err != nil || store == s.location {
		return err
	}
	return s.verifyLocalCopy(ctx, newest.Name, t)
}

// verifyLocalCopy compares the checksums of the directory's copy of a backup that has passed its test in the bucket.
func (s *Scheduler) verifyLocalCopy(ctx context.Context, name string, t backup.RestoreTest) error {
	if !fsutil.Exists(filepath.Join(s.cfg.Dir, name)) { // another host has taken it
		return nil
	}
	_, err := backup.Source{Store: s.location.Objects(), Name: name}.Verify(ctx, func(backup.Progress) {})
	if backup.IsDamage(err) {
		t.Damage, s.needs.checked = err.Error(), time.Time{}
	} else if err != nil {
		return err
	}
	return errors.Join(err, s.location.Mark(ctx, name, t))
}
