package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ha/internal/fsutil"
	"ha/xtra"
)

// unfinished ends the name of a file that Put is writing.
const unfinished = ".writing"

// Dir is a Store in a directory. It creates subdirectories but never the directory itself, because a
// missing directory may mean that its disk is not mounted. Only one process may write an object at a time.
type Dir string

func (d Dir) String() string { return string(d) }

func (d Dir) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// List implements Store.
func (d Dir) List(ctx context.Context, dir string) ([]Info, error) {
	if _, err := os.Stat(string(d)); err != nil {
		return nil, err
	}
	if dir == "" {
		dir = "."
	}
	var out []Info
	err := fs.WalkDir(os.DirFS(string(d)), dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && !strings.HasSuffix(name, unfinished) {
			var info fs.FileInfo
			if info, err = os.Stat(d.path(name)); err == nil { // follows links
				out = append(out, Info{Name: name, Size: info.Size(), At: info.ModTime()})
			}
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) { // deleted meanwhile
			return ctx.Err()
		}
		return err
	})
	return out, err
}

// Open implements Store.
func (d Dir) Open(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Put implements Store. The next Put of the same name replaces the file that an interrupted Put has left.
func (d Dir) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.mkdir(filepath.Dir(filepath.FromSlash(name))); err != nil {
		return err
	}
	f, err := os.OpenFile(d.path(name)+unfinished, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	n, err := io.Copy(&xtra.Paced{File: f}, r)
	if err == nil && n != size {
		err = fmt.Errorf("write %s: got %d bytes instead of %d", d.path(name), n, size)
	}
	return fsutil.Install(f, d.path(name), nil, err)
}

// mkdir durably creates a subdirectory and its parents.
func (d Dir) mkdir(name string) error {
	if name == "." || fsutil.Exists(d.path(name)) {
		return nil
	}
	if err := d.mkdir(filepath.Dir(name)); err != nil {
		return err
	}
	if err := os.Mkdir(d.path(name), 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return fsutil.SyncDir(d.path(filepath.Dir(name)))
}

// Delete implements Store.
func (d Dir) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
