package host

import (
	"os"
	"testing"
)

func TestReopenSocketDir(t *testing.T) {
	packaged, other := t.TempDir(), t.TempDir()
	for _, c := range []struct {
		dir        string
		mode, want os.FileMode
	}{{packaged, 0o700, 0o755}, {packaged, 0o750, 0o750}, {other, 0o700, 0o700}} {
		if err := os.Chmod(c.dir, c.mode); err != nil {
			t.Fatal(err)
		}
		reopenSocketDir(c.dir, packaged)
		if info, err := os.Stat(c.dir); err != nil || info.Mode().Perm() != c.want {
			t.Errorf("%+v: got %v, %v", c, info, err)
		}
	}
}
