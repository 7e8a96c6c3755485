// This file reads or verifies one backup of any format, from a directory or a bucket.

package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/crypt"
	"ha/xtra"
)

// Source reads one backup of any format from a directory or a bucket.
type Source struct {
	Store objects.Store // the location that holds the backup and its bases
	Name  string
	Keys  crypt.IdentityFile
}

// SourceAt returns the Source for the backup in the given directory.
func SourceAt(dir string, keys crypt.IdentityFile) Source {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil { // the bases are next to the real directory
		dir = resolved
	}
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	return Source{objects.Dir(filepath.Dir(dir)), filepath.Base(dir), keys}
}

// open returns the backup's manifest and, for a packed backup, its chain.
func (s Source) open(ctx context.Context) (xtra.Manifest, pack.Chain, error) {
	m, err := pack.ReadManifest(ctx, s.Store, s.Name)
	if err != nil || m.Packed == nil {
		return m, nil, err
	}
	chain, err := pack.OpenChain(ctx, s.Store, s.Name, m)
	return m, chain, err
}

// CopyTo writes the data to an empty directory and verifies them. If dir is "", it only verifies.
func (s Source) CopyTo(ctx context.Context, dir string, progress func(n int64)) error {
	m, chain, err := s.open(ctx)
	if err != nil {
		return err
	}
	local, isLocal := s.Store.(objects.Dir)
	switch {
	case chain != nil:
		return chain.Unpack(ctx, s.Keys, dir, progress)
	case isLocal && dir == "": // reading the directory also finds files that the manifest does not list
		_, err = xtra.VerifyBackup(ctx, filepath.Join(string(local), s.Name), progress)
	case isLocal:
		_, err = xtra.CopyBackup(ctx, filepath.Join(string(local), s.Name), dir, progress)
	default:
		err = s.copyPlain(ctx, &m, dir, serialized(progress))
	}
	return err
}

// copyPlain downloads the files of a plain backup, several at a time.
func (s Source) copyPlain(ctx context.Context, m *xtra.Manifest, dir string, progress func(n int64)) error {
	for _, d := range m.Dirs {
		if dir == "" {
			break
		}
		if err := os.Mkdir(filepath.Join(dir, filepath.FromSlash(d)), 0o750); err != nil {
			return err
		}
	}
	return pack.InParallel(ctx, m.Files, func(ctx context.Context, f xtra.File) error {
		in, err := s.Store.Open(ctx, path.Join(s.Name, xtra.BackupData, f.Path))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s %w: it is missing", f.Path, xtra.ErrDiffers)
		}
		if err != nil {
			return err
		}
		defer in.Close()
		to := ""
		if dir != "" {
			to = filepath.Join(dir, filepath.FromSlash(f.Path))
		}
		return xtra.CopyChecked(ctx, to, in, f, progress)
	})
}

// Verified is the result of verifying a backup.
type Verified struct {
	xtra.Manifest
	Bases int // the number of earlier backups that it needs; they were verified too
	// ChecksumsOnly is true if the backup is encrypted and was not decrypted, because there was no private key.
	ChecksumsOnly bool
}

// Verify reads the whole backup and its bases. If they are damaged, the error names the first damaged file.
func (s Source) Verify(ctx context.Context, progress func(Progress)) (v Verified, err error) {
	var chain pack.Chain
	v.Manifest, chain, err = s.open(ctx)
	if err != nil {
		return v, err
	}
	at := Progress{Phase: "verify", Total: v.Bytes}
	count := func(n int64) {
		at.Done += n
		progress(at)
	}
	v.Bases, v.ChecksumsOnly = max(len(chain)-1, 0), chain != nil && len(v.Packed.Recipients) > 0 && s.Keys == ""
	if v.ChecksumsOnly {
		at.Total = chain.Stored()
		return v, chain.CheckSums(ctx, serialized(count))
	}
	return v, s.CopyTo(ctx, "", count)
}

// IsDamage reports whether an error from reading a backup means that the backup is damaged or incomplete.
func IsDamage(err error) bool {
	return errors.Is(err, xtra.ErrDiffers) || errors.Is(err, xtra.ErrIncomplete)
}
