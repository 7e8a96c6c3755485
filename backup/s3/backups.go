package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/backup"
	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/history"
	"ha/xtra"
)

// backupName matches the names of backups. Other objects are ignored.
var backupName = regexp.MustCompile(`^\d{8}T\d{6}Z-[^/]+$`)

// Backups lists the backups, oldest first.
func (s *Store) Backups(ctx context.Context) ([]backup.Stored, error) {
	all, err := s.list(ctx, "")
	if err != nil {
		return nil, err
	}
	found := map[string]map[string]object{}
	for _, o := range all {
		name, rest, _ := strings.Cut(o.name, "/")
		if !backupName.MatchString(name) {
			continue
		}
		if found[name] == nil {
			found[name] = map[string]object{}
		}
		found[name][rest] = o
	}
	out := make([]backup.Stored, 0, len(found))
	for name, files := range found {
		k, err := s.describe(ctx, name, files)
		if err != nil {
			return nil, err
		}
		out = append(out, k)
	}
	slices.SortFunc(out, func(a, b backup.Stored) int { return strings.Compare(a.Name, b.Name) })
	backup.CheckChains(out)
	return out, nil
}

// describe determines from a backup's stored files whether the backup is complete, partial or damaged.
func (s *Store) describe(ctx context.Context, name string, files map[string]object) (backup.Stored, error) {
	k := backup.Stored{Backup: xtra.Backup{Name: name, State: xtra.BackupPartial}, Where: s.where(name)}
	manifest, ok := files[xtra.ManifestFile]
	if !ok {
		k.Why = "the upload is in progress or was interrupted"
		for _, o := range files {
			if o.at.After(k.At) {
				k.At = o.at
			}
		}
		return k, nil
	}
	m, err := pack.ReadManifest(ctx, s.Objects(), name)
	switch {
	case ctx.Err() != nil:
		return k, ctx.Err()
	case backup.IsDamage(err), errors.Is(err, xtra.ErrNewerFormat):
		k.State, k.Why = xtra.BackupBroken, err.Error()
		return k, nil
	case err != nil:
		return k, err
	}
	k.Manifest = m
	k.State = xtra.BackupWhole
	k.At = m.Ended
	if manifest.at.After(k.At) {
		k.At = manifest.at
	}
	if m.Packed != nil {
		var parts []objects.Info
		for name, o := range files {
			parts = append(parts, objects.Info{Name: name, Size: o.size})
		}
		k.CheckParts(parts)
	}
	for _, f := range m.Files {
		if o, ok := files[path.Join(xtra.BackupData, f.Path)]; !ok || o.size != f.Size {
			k.State, k.Why = xtra.BackupBroken, fmt.Sprintf("%s %s: it has %d bytes, not %d", f.Path, xtra.ErrDiffers, o.size, f.Size)
			return k, nil
		}
	}
	if _, ok := files[backup.RestoreTestFile]; ok {
		text, err := objects.Read(ctx, s.Objects(), path.Join(name, backup.RestoreTestFile))
		if err != nil {
			return k, err
		}
		k.SetTestResult(text)
	}
	return k, nil
}

// Remove removes a backup, manifest first, so that a half-removed backup never looks complete.
func (s *Store) Remove(ctx context.Context, name string) error {
	if err := s.remove(ctx, path.Join(name, xtra.ManifestFile)); err != nil {
		return err
	}
	all, err := s.list(ctx, name+"/")
	if err != nil {
		return err
	}
	return pack.InParallel(ctx, all, func(ctx context.Context, o object) error { return s.remove(ctx, o.name) })
}

// Tidy removes the abandoned uploads of a history's cluster, and of those that it has replaced.
func (s *Store) Tidy(ctx context.Context, own history.History, now time.Time) error {
	all, err := s.Backups(ctx)
	if err != nil {
		return err
	}
	for _, b := range all {
		if b.State == xtra.BackupPartial && own.Owns(b.Owner()) && now.Sub(b.At) > backup.AbandonedAfter {
			if err := s.Remove(ctx, b.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Mark records the result of a restore test.
func (s *Store) Mark(ctx context.Context, name string, t backup.RestoreTest) error {
	return s.putJSON(ctx, path.Join(name, backup.RestoreTestFile), t)
}

// Receive uploads the files of a backup stream. The backup is incomplete until Finish is called.
func (s *Store) Receive(
	ctx context.Context, name string, in io.Reader, note func(kind string, text []byte) error, progress func(n int64),
) (xtra.Tree, []byte, error) {
	return xtra.ReceiveTo(in, note, func(file string, size int64, r io.Reader) error {
		err := s.put(ctx, path.Join(name, xtra.BackupData, file), r, size, nil)
		if err == nil {
			progress(size)
		}
		return err
	})
}

// Finish completes a received backup by uploading its manifest.
func (s *Store) Finish(ctx context.Context, m xtra.Manifest) error {
	text, err := xtra.EncodeManifest(m)
	if err != nil {
		return err
	}
	return objects.Write(ctx, s.Objects(), path.Join(m.Name, xtra.ManifestFile), text)
}
