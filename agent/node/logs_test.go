package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// With logs on a separate disk, a copy starts its own logs there. Restored data get their logs back,
// and removed data are removed with their logs.
//
//ha:run mysql=ci mysql-9=release
func TestRealRebuildWithLogsElsewhere(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	c := newCell(t, 2, func(c *mysqlctl.Config) {
		logs := t.TempDir()
		c.Options = append(c.Options, "--log-bin="+filepath.Join(logs, "bin"), "--relay-log="+filepath.Join(logs, "relay"))
	})
	a, b := c.nodes[0], c.nodes[1]
	logs := filepath.Dir(b.Value("SELECT @@log_bin_basename"))
	if logs == filepath.Dir(b.Value("SELECT @@datadir")) {
		t.Fatal("its logs are among the data")
	}
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source()})
	a.Exec("INSERT INTO app.t (v) VALUES ('one')")
	mysqltest.CaughtUp(t, a.Node, b.Node)
	held := b.MustStatus().Executed
	first, err := b.Binlogs.List()
	if err != nil || len(first) == 0 {
		t.Fatalf("%v, %v", first, err)
	}

	// The copy lacks what it must hold: the old data are put back.
	b.must(raftfsm.Order{Op: raftfsm.OpRebuild, Lease: 7, Source: a.source(), Keep: gtid.MustParse(otherUUID + ":1")})
	swapped := false
	polltest.Eventually(t, time.Minute, "the copy is given up", func() bool {
		r := b.report().Rebuild
		if r != nil && r.Phase == raftfsm.CopyReady && !swapped {
			swapped = true
			b.must(raftfsm.Order{Op: raftfsm.OpSwap, Lease: 7})
		}
		return r != nil && r.Err != ""
	})
	polltest.Eventually(t, time.Minute, "the old data are up", b.n.sup.IsUp)
	if st := b.MustStatus(); !swapped || !st.Executed.Equal(held) {
		t.Errorf("put back they have %s, and had %s", st.Executed, held)
	}
	if files, err := b.Binlogs.List(); err != nil || len(files) <= len(first) || files[0].Name != first[0].Name {
		t.Errorf("their binary logs are %v (%v), and were %v", files, err, first)
	}

	b.must(raftfsm.Order{Op: raftfsm.OpRebuild, Lease: 8, Source: a.source()})
	polltest.Eventually(t, time.Minute, "another rebuild", func() bool { r := b.report().Rebuild; return r != nil && r.Index == 8 })
	b.rebuilt(8)
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source()})
	a.Exec("INSERT INTO app.t (v) VALUES ('two')")
	mysqltest.CaughtUp(t, a.Node, b.Node)
	if got := filepath.Dir(b.Value("SELECT @@log_bin_basename")); got != logs {
		t.Errorf("the copy's logs are in %s", got)
	}
	if err := b.n.place.SetCompared(); err != nil { // they would wait for a comparison
		t.Fatal(err)
	}
	polltest.Eventually(t, time.Minute, "the old data go, with their logs", func() bool {
		aside, _ := filepath.Glob(filepath.Join(logs, "*.of-*"))
		_, err := os.Stat(filepath.Join(logs, first[0].Name))
		_, there := b.n.place.Replaced()
		return len(aside) == 0 && os.IsNotExist(err) && !there
	})
	if files, err := b.Binlogs.List(); err != nil || len(files) == 0 {
		t.Errorf("the copy's binary logs: %v, %v", files, err)
	}
}
