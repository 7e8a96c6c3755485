package archive

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/xtra"
)

// The archive pauses at the disk's reserve, and continues without a gap.
func TestArchiveStopsAtTheReserve(t *testing.T) {
	r := newRig(t)
	if err := unix.Mount("tmpfs", r.dir, "tmpfs", 0, "size=20m"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(r.dir, unix.MNT_DETACH) })
	filler := filepath.Join(r.dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 18<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 6 {
		r.Exec("CREATE TABLE IF NOT EXISTS app.big (id INT PRIMARY KEY AUTO_INCREMENT, b LONGBLOB)",
			"INSERT INTO app.big (b) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300) SELECT RANDOM_BYTES(1000) FROM n")
	}
	r.commit(r.executed())
	r.run()
	r.problem(coded.CodeArchiveFailed)
	if s, err := xtra.SpaceOf(r.dir); err != nil || s.Free < s.Reserve*9/10 {
		t.Errorf("it stopped at %+v, %v", s, err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	r.archived(r.executed())
}
