package agentlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// Any loss of a synced transaction gives the log a new identity. An interrupted write does not.
func TestDamageChangesTheIdentity(t *testing.T) {
	a := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	r := newRig(t)
	r.follow(a, true)
	name := func(file string) string { return filepath.Join(r.cfg.Dir, file) }
	const first, middle, last = "binlog.000001", "binlog.000002", "binlog.000003"
	for i := range 3 {
		if i > 0 {
			a.Exec("FLUSH LOCAL BINARY LOGS")
		}
		must(t, a.Insert(ctx, "needle"))
	}
	r.has(a.MustStatus().Executed)
	earlier, err := os.ReadFile(name(last)) // without the last transaction
	must(t, err)
	must(t, a.Insert(ctx, "last row"))
	r.has(a.MustStatus().Executed)
	all, uuid := r.log.Position()
	r.stop()

	edit := func(file string, change func([]byte) []byte) func() {
		return func() {
			text, err := os.ReadFile(name(file))
			must(t, err)
			must(t, os.WriteFile(name(file), change(text), 0o600))
		}
	}
	flip := func(word string) func([]byte) []byte {
		return func(b []byte) []byte { b[bytes.Index(b, []byte(word))] ^= 16; return b }
	}
	dir, marks := r.cfg.Dir, r.cfg.Marks[0]
	for _, c := range []struct {
		name   string
		damage func()
		same   bool
	}{
		{"nothing", func() {}, true},
		{"an interrupted write", edit(last, func(b []byte) []byte { return append(b, 7, 200, 0, 0) }), true},
		{"a bit before other transactions", edit(last, flip("needle")), false},
		{"a bit in the last transaction", edit(last, flip("last row")), false},
		{"the type of a GTID event", edit(last, func(b []byte) []byte { b[len(earlier)+4] ^= 16; return b }), false},
		{"a bit in an older file", edit(first, flip("needle")), false},
		{"an older copy of the last file", edit(last, func([]byte) []byte { return earlier }), false},
		{"an older file that is cut short", edit(middle, func(b []byte) []byte { return b[:len(b)-10] }), false},
		{"no last file", func() { must(t, os.Remove(name(last))) }, false},
		{"no middle file", func() { must(t, os.Remove(name(middle))) }, false},
	} {
		r.cfg.Dir, r.cfg.Marks = t.TempDir(), []string{t.TempDir()}
		must(t, os.CopyFS(r.cfg.Dir, os.DirFS(dir)))
		must(t, os.CopyFS(r.cfg.Marks[0], os.DirFS(marks)))
		c.damage()
		r.start()
		polltest.Eventually(t, 10*time.Second, "the log is verified", func() bool { return r.log.Verified(ctx) == nil })
		has, now := r.log.Position()
		if c.same && (now != uuid || !has.Equal(all)) || !c.same && (now == uuid || !has.IsEmpty()) {
			t.Errorf("%s: the log was %s with %s, and is %s with %s", c.name, uuid, all, now, has)
		}
		if kept, _ := filepath.Glob(name(quarantineSubdir + "/*/*")); len(kept) == 0 != c.same {
			t.Errorf("%s: put aside: %v", c.name, kept)
		}
		r.stop()
	}

	// Damage under a running receiver: the new log does not acknowledge on the old one's order.
	r.cfg.Dir, r.cfg.Marks = dir, []string{marks}
	r.start()
	r.follow(a, true)
	must(t, r.log.Verified(ctx))
	edit(first, flip("needle"))()
	if err := r.log.verify(ctx); !errors.Is(err, errRewritten) { // the receiver may find the damage first
		must(t, err)
	}
	polltest.Eventually(t, 10*time.Second, "the new log stays away", func() bool {
		_, failure := r.log.Connection()
		return failure == errReplaced.Error()
	})
}

// While the disk hangs the log reports it, and its position after Stop includes everything acknowledged.
func TestStalledDisk(t *testing.T) {
	a, r := onlyAcker(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	for range 5 { // faster than the position is read from the store
		must(t, a.Insert(ctx, "acknowledged"))
	}
	r.log.files.Lock() // simulates a hung write
	unlock := time.AfterFunc(time.Minute, r.log.files.Unlock)
	acked := a.MustStatus().Executed
	waiting := a.InsertWaiting("not acknowledged")
	polltest.Eventually(t, 2*stallAfter, "the log is unfit", func() bool { return errors.Is(r.log.Unfit(), errStalled) })
	var said raftfsm.Report
	if r.log.Fill(&said); !raftfsm.HasProblem(&said, coded.CodeWitnessFailed) || said.Replica.IORunning {
		t.Errorf("it reports %+v, %+v", said.Problems, said.Replica)
	}
	r.log.Stop()
	if has, _ := r.log.Position(); !has.Equal(acked) {
		t.Errorf("it has %s, and has acknowledged %s", has, acked)
	}
	if unlock.Stop() {
		r.log.files.Unlock()
	}
	select {
	case err := <-waiting:
		t.Errorf("a commit returned after the receiver was stopped: %v", err)
	case <-time.After(500 * time.Millisecond):
	}
	if has, _ := r.log.Position(); !has.Equal(acked) || r.log.Unfit() == nil {
		t.Errorf("when the disk is back it has %s, and is unfit: %v", has, r.log.Unfit())
	}
	must(t, r.log.Reset(acked))
	must(t, r.log.Unfit())
}
