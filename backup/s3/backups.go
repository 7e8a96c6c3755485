package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ha/backup"
	"ha/coded"
	"ha/internal/wait"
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
	m, err := s.manifest(ctx, name)
	switch {
	case ctx.Err() != nil:
		return k, ctx.Err()
	case errors.Is(err, errManifest):
		k.State, k.Why = xtra.BackupBroken, err.Error()
		return k, nil
	case err != nil:
		return k, err
	}
	k.Manifest, k.State, k.At = m, xtra.BackupWhole, m.Ended
	if manifest.at.After(k.At) {
		k.At = manifest.at
	}
	for _, f := range m.Files {
		if o, ok := files[path.Join(xtra.BackupData, f.Path)]; !ok || o.size != f.Size {
			k.State, k.Why = xtra.BackupBroken, fmt.Sprintf("%s %s: it has %d bytes, not %d", f.Path, xtra.ErrDiffers, o.size, f.Size)
			return k, nil
		}
	}
	if _, ok := files[backup.RestoreTestFile]; ok {
		text, err := s.read(ctx, path.Join(name, backup.RestoreTestFile))
		if err != nil {
			return k, err
		}
		k.SetTestResult(text)
	}
	return k, nil
}

func (s *Store) read(ctx context.Context, name string) ([]byte, error) {
	in, err := s.get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	text, err := io.ReadAll(in)
	return text, s.failed("read", err)
}

// errManifest means that a manifest was downloaded but is invalid.
var errManifest = errors.New("its manifest is damaged")

// manifest downloads a manifest to a temporary file, so that xtra.ReadManifest can verify it.
func (s *Store) manifest(ctx context.Context, name string) (m xtra.Manifest, err error) {
	text, err := s.read(ctx, path.Join(name, xtra.ManifestFile))
	if err != nil {
		return m, err
	}
	dir, err := os.MkdirTemp("", "ha-manifest-*")
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.WriteFile(filepath.Join(dir, xtra.ManifestFile), text, 0o600); err != nil {
		return m, err
	}
	if m, err = xtra.ReadManifest(dir); err != nil {
		return m, fmt.Errorf("%w: %w", errManifest, err)
	}
	return m, nil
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
	for _, o := range all {
		if err := s.remove(ctx, o.name); err != nil {
			return err
		}
	}
	return nil
}

// abandonedAfter is the idle time after which an unfinished upload counts as abandoned.
const abandonedAfter = 48 * time.Hour

// Tidy removes a cluster's abandoned uploads.
func (s *Store) Tidy(ctx context.Context, cluster string) error {
	all, err := s.Backups(ctx)
	if err != nil {
		return err
	}
	for _, b := range all {
		if b.State == xtra.BackupPartial && strings.Contains(b.Name, "-"+cluster) && time.Since(b.At) > abandonedAfter {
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

// Copy uploads the backup in dir. It skips the files that an interrupted upload has already stored with the right checksum.
func (s *Store) Copy(ctx context.Context, dir string) error {
	m, err := xtra.ReadManifest(dir)
	if err != nil {
		return coded.Failed("copy %s: %w", dir, err)
	}
	there, err := s.list(ctx, m.Name+"/"+xtra.BackupData+"/")
	if err != nil {
		return err
	}
	for _, f := range m.Files {
		name := path.Join(m.Name, xtra.BackupData, f.Path)
		if slices.ContainsFunc(there, func(o object) bool { return o.name == name && o.size == f.Size }) {
			sum, err := s.metadata(ctx, name, sumKey)
			if err != nil {
				return err
			}
			if sum == f.SHA256 {
				continue
			}
		}
		if err := s.copyFile(ctx, filepath.Join(dir, xtra.BackupData, filepath.FromSlash(f.Path)), name, f); err != nil {
			return coded.Failed("copy %s: %w", dir, err)
		}
	}
	return s.finish(ctx, dir, m.Name)
}

// copyFile uploads a file and verifies its checksum.
func (s *Store) copyFile(ctx context.Context, from, name string, want xtra.File) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	sum := sha256.New()
	if err := s.put(ctx, name, io.TeeReader(in, sum), want.Size, map[string]string{sumKey: want.SHA256}); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != want.SHA256 {
		return errors.Join(fmt.Errorf("%s %w: its SHA-256 is %s, not %s", want.Path, xtra.ErrDiffers, got, want.SHA256), s.remove(ctx, name))
	}
	return nil
}

// finish completes the upload of a backup by uploading the manifest from the local directory dir.
func (s *Store) finish(ctx context.Context, dir, name string) error {
	text, err := os.ReadFile(filepath.Join(dir, xtra.ManifestFile))
	if err != nil {
		return err
	}
	return s.put(ctx, path.Join(name, xtra.ManifestFile), bytes.NewReader(text), int64(len(text)), nil)
}

// Receive uploads the files of a backup stream. The backup is incomplete until Finish is called.
func (s *Store) Receive(ctx context.Context, name string, in io.Reader, note func(kind string, text []byte) error, progress func(n int64)) (xtra.Tree, []byte, error) {
	return xtra.ReceiveTo(in, note, func(file string, size int64, r io.Reader) error {
		err := s.put(ctx, path.Join(name, xtra.BackupData, file), r, size, nil)
		if err == nil {
			progress(size)
		}
		return err
	})
}

// Finish completes a received backup by uploading its manifest.
func (s *Store) Finish(ctx context.Context, m xtra.Manifest) (err error) {
	dir, err := os.MkdirTemp("", "ha-manifest-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := xtra.WriteManifest(dir, m); err != nil {
		return err
	}
	return s.finish(ctx, dir, m.Name)
}

// Source returns a backup.Source from which a restore can download the named backup.
func (s *Store) Source(name string) backup.Source { return source{s, name} }

type source struct {
	*Store
	name string
}

func (s source) Manifest(ctx context.Context) (xtra.Manifest, error) {
	m, err := s.manifest(ctx, s.name)
	if errors.Is(err, errManifest) {
		return m, fmt.Errorf("%w: %w", xtra.ErrIncomplete, err)
	}
	return m, err
}

// CopyTo downloads the backup's files to dir and verifies them against the manifest.
func (s source) CopyTo(ctx context.Context, dir string, progress func(n int64)) error {
	m, err := s.Manifest(ctx)
	if err != nil {
		return err
	}
	for _, d := range m.Dirs {
		if err := os.Mkdir(filepath.Join(dir, filepath.FromSlash(d)), 0o750); err != nil {
			return err
		}
	}
	return s.compare(ctx, m, func(file string) string { return filepath.Join(dir, filepath.FromSlash(file)) }, progress)
}

// Verify downloads a backup and verifies it against its manifest, without storing it.
func (s *Store) Verify(ctx context.Context, name string) error {
	b := source{s, name}
	m, err := b.Manifest(ctx)
	if err != nil {
		return err
	}
	return b.compare(ctx, m, func(string) string { return os.DevNull }, func(int64) {})
}

// compare downloads each file of the backup to the path to(file), and verifies the checksums against the manifest.
func (s source) compare(ctx context.Context, m xtra.Manifest, to func(file string) string, progress func(n int64)) error {
	got := xtra.Tree{Dirs: m.Dirs}
	for _, f := range m.Files {
		sum, err := s.fetch(ctx, path.Join(s.name, xtra.BackupData, f.Path), to(f.Path), progress)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
		got.Files = append(got.Files, xtra.File{Path: f.Path, Size: f.Size, SHA256: sum})
	}
	return xtra.SameTree(got, m.Tree)
}

// fetch downloads an object to a file. After an error it retries from the beginning.
func (s *Store) fetch(ctx context.Context, name, to string, progress func(n int64)) (sum string, err error) {
	for pause, try := time.Second, 1; ; pause, try = 2*pause, try+1 {
		var done int64
		if sum, err = s.fetchOnce(ctx, name, to, func(n int64) { done += n; progress(n) }); err == nil || try == tries || ctx.Err() != nil {
			return sum, err
		}
		progress(-done)
		_ = wait.For(ctx, pause)
	}
}

func (s *Store) fetchOnce(ctx context.Context, name, to string, progress func(n int64)) (string, error) {
	ctx, watch := withWatchdog(ctx)
	defer watch.stop()
	in, err := s.get(ctx, name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(&xtra.Paced{File: out}, sum, counter(progress)), watch.reader(in))
	if err = errors.Join(s.failed("read", watch.because(err)), out.Close()); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

type counter func(n int64)

func (c counter) Write(p []byte) (int, error) {
	c(int64(len(p)))
	return len(p), nil
}
