package xtra

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// ReceiveTo is like Receive, but passes each file to put, which must read it to the end.
func ReceiveTo(in io.Reader, note func(kind string, text []byte) error, put func(path string, size int64, r io.Reader) error) (Tree, []byte, error) {
	t := Tree{Dirs: []string{}, Files: []File{}}
	end, err := receive(in, note, func(h *tar.Header, r io.Reader) error {
		path := strings.TrimSuffix(h.Name, "/")
		if !filepath.IsLocal(filepath.FromSlash(path)) {
			return fmt.Errorf("the stream has a file %q, which is outside", path)
		}
		if h.Typeflag == tar.TypeDir {
			t.Dirs = append(t.Dirs, path)
			return nil
		}
		sum := sha256.New()
		if err := put(path, h.Size, io.TeeReader(r, sum)); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		t.Files = append(t.Files, File{path, h.Size, hex.EncodeToString(sum.Sum(nil))})
		return nil
	})
	return t, end, err
}
