package node

import (
	"os"
	"strings"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/agent/node/rebuild"
	"ha/raftfsm"
)

// An obstacle to making or installing a copy is reported before a rebuild is tried.
func TestNoCopyIsReported(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(b *bench)
		no     string
		engine bool // CLONE cannot
	}{
		"none":    {func(*bench) {}, "", false},
		"a link":  {func(b *bench) { b.link() }, "", false},
		"outside": {func(b *bench) { b.cfg.NoCopy = func() string { return "undo logs elsewhere" } }, "undo logs elsewhere", false},
		"too many": {func(b *bench) {
			for _, name := range []string{".old", ".kept-1", ".kept-2", ".kept-3"} {
				if err := os.Mkdir(b.md.Dir+name, 0o700); err != nil {
					b.t.Fatal(err)
				}
			}
		}, "too many directories of old data are kept", false},
		"no CLONE": {func(b *bench) { b.md.Set(func(f *nodetest.State) { f.NoClone = true }) }, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.oldData()
				tc.change(b)
				b.up()
				time.Sleep(2 * rebuild.CleanEvery)
				r := b.co.last()
				if !strings.Contains(r.NoCopy, tc.no) || tc.no == "" && r.NoCopy != "" || tc.engine != (len(r.Engines) == 1 && r.Engines[0].Engine == raftfsm.EngineClone && r.Engines[0].Unavailable != "") {
					t.Errorf("%q, %+v", r.NoCopy, r.Engines)
				}
			})
		})
	}
}

// link moves the data away and leaves a symbolic link to them.
func (b *bench) link() {
	b.t.Helper()
	err := os.Rename(b.md.Dir, b.md.Dir+"-real")
	if err == nil {
		err = os.Symlink(b.md.Dir+"-real", b.md.Dir)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// Leftovers of a rebuild are removed while mysqld runs, not only at its next start: they use space
// that the next copy needs.
func TestLeftoversAreRemovedWhileMysqldRuns(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.oldData()
		b.up()
		time.Sleep(2*rebuild.CleanEvery + rebuild.CleanEvery/2) // between two rounds
		for _, name := range []string{".clone", ".new", ".gone"} {
			if err := os.MkdirAll(b.md.Dir+name+"/app", 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(b.md.Dir+name+"/app/t.ibd", make([]byte, 1<<20), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		b.within(2*rebuild.CleanEvery, "nothing is left", func() bool { return len(b.leftovers()) == 0 })
		if b.data() != "old" || !b.n.sup.IsUp() {
			t.Errorf("data %q, up %v", b.data(), b.n.sup.IsUp())
		}
	})
}
