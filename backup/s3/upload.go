package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"

	"ha/backup/objects"
	"ha/backup/pack"
	"ha/internal/coded"
	"ha/xtra"
)

// Copy uploads the backup in dir, several files at a time and the manifest last. It skips the files that an interrupted
// upload has already stored with the right checksum. throttle is a limit in bytes per second, or 0.
func (s *Store) Copy(ctx context.Context, dir string, throttle int64) error {
	m, err := xtra.ReadManifest(dir)
	var files []xtra.File
	if err == nil {
		files, err = filesOf(ctx, dir, m)
	}
	if err != nil {
		return coded.Failed("copy %s: %w", dir, err)
	}
	there, err := s.list(ctx, m.Name+"/")
	if err != nil {
		return err
	}
	sizes := make(map[string]int64, len(there))
	for _, o := range there {
		sizes[o.name] = o.size
	}
	from := objects.Throttled(objects.Dir(dir), throttle)
	err = pack.InParallel(ctx, files, func(ctx context.Context, f xtra.File) error {
		name := path.Join(m.Name, f.Path)
		if size, ok := sizes[name]; ok && size == f.Size {
			if sum, err := s.metadata(ctx, name, sumKey); err != nil || sum == f.SHA256 {
				return err
			}
		}
		return s.copyFile(ctx, from, name, f)
	})
	if err != nil {
		return coded.Failed("copy %s: %w", dir, err)
	}
	text, err := objects.Read(ctx, from, xtra.ManifestFile)
	if err != nil {
		return err
	}
	return objects.Write(ctx, s.Objects(), path.Join(m.Name, xtra.ManifestFile), text)
}

// filesOf lists the files of the backup in dir, except its manifest. The paths are relative to dir.
func filesOf(ctx context.Context, dir string, m xtra.Manifest) (files []xtra.File, err error) {
	if m.Packed != nil {
		return pack.NewMember(objects.Dir(filepath.Dir(dir)), filepath.Base(dir), m).Objects(ctx)
	}
	for _, f := range m.Files {
		f.Path = path.Join(xtra.BackupData, f.Path)
		files = append(files, f)
	}
	return files, nil
}

// copyFile uploads a file and verifies its checksum. The upload fails before its last byte if the checksum is wrong,
// so that an object's metadata never claim a checksum that it does not have.
func (s *Store) copyFile(ctx context.Context, from objects.Store, name string, want xtra.File) error {
	in, err := from.Open(ctx, want.Path)
	if err != nil {
		return err
	}
	defer in.Close()
	r := &checkedReader{r: in, want: want}
	err = s.put(ctx, name, r, want.Size, map[string]string{sumKey: want.SHA256})
	if r.err != nil {
		return r.err
	}
	return err
}

// checkedReader withholds the end of a file whose checksum is wrong.
type checkedReader struct {
	r      io.Reader
	want   xtra.File
	digest xtra.Digest
	read   int64
	err    error
}

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	_, _ = c.digest.Write(p[:n])
	c.read += int64(n)
	if c.read < c.want.Size && !errors.Is(err, io.EOF) {
		return n, err
	}
	if got := c.digest.Sum().SHA256; got != c.want.SHA256 {
		c.err = fmt.Errorf("%s %w: its SHA-256 is %s, not %s", c.want.Path, xtra.ErrDiffers, got, c.want.SHA256)
		return 0, c.err
	}
	return n, err
}
