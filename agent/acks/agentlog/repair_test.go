package agentlog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
	"ha/xtra"
)

// A witness with a full disk keeps reporting it and stays disconnected: if it reconnected, it would count
// as an acker and commits would wait for it. It resumes by itself when there is free space.
func TestFullDisk(t *testing.T) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	const size = 4 << 20
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	r := rigIn(t, dir)
	r.follow(a, true)
	r.has(a.MustStatus().Executed)
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, size), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	for range 100 {
		must(t, a.Insert(mysqltest.Ctx(t, time.Minute), "row"))
	}
	away := func() bool {
		var said raftfsm.Report
		r.log.Fill(&said)
		return raftfsm.HasProblem(&said, coded.CodeWitnessFailed) && !said.Replica.IORunning
	}
	polltest.Eventually(t, 10*time.Second, "the witness says that it cannot write", away)
	for end := time.Now().Add(3 * connectPause); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if !away() {
			t.Fatal("it passes for well while its disk is full")
		}
	}
	must(t, r.log.Seal())
	if err := r.log.Follow(t.Context(), source(a), true); !errors.Is(err, unix.ENOSPC) || !away() {
		t.Fatalf("a second order to follow: %v", err)
	}
	must(t, os.Remove(filler))
	r.has(a.MustStatus().Executed)
	must(t, r.log.Unfit())

	// A transaction that would use the reserve is not written, and is skipped when all servers have it.
	// MariaDB does not announce the length, so the log's write buffer can still reach the reserve.
	a.Exec("CREATE TABLE app.big (b LONGBLOB)", "INSERT INTO app.big VALUES (REPEAT('x', "+mysqltest.ByFlavor(t, "4000000", "5000000")+"))")
	polltest.Eventually(t, 10*time.Second, "the witness refuses the transaction", func() bool {
		err := r.log.Unfit()
		return err != nil && strings.Contains(err.Error(), xtra.ErrNoSpace.Error())
	})
	all := a.MustStatus().Executed
	_ = r.log.Follow(t.Context(), source(a), false) // it fails until then
	r.held.Store(&all)
	r.has(all)
	must(t, r.log.Unfit())
}
