package backup

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/internal/history"
	"ha/internal/polltest"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/temporary"
	"ha/raftfsm"
)

// archiveAll archives all of a server's logs as those of the line's current history.
func archiveAll(t *testing.T, n *mysqltest.Node, root string, line history.Line) {
	t.Helper()
	dir, err := archive.DirFor(t.Context(), root, line, nil)
	must(t, err)
	all := n.MustStatus().Executed
	a := archive.New(archive.Config{Dir: dir, Line: line, Source: n.Binlogs, Log: mysqltest.Logger(t),
		Safe: func() (gtid.Set, bool, <-chan struct{}) { return all, true, nil }})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { a.Run(ctx); close(done) }()
	defer func() { cancel(); <-done }()
	polltest.Eventually(t, 30*time.Second, "the archive of "+line.Current().ID, func() bool { return a.Status().Has.Equal(all) })
}

// One backup leads through a restore and a failover, without the mistake that was undone or the row that was lost.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRestoreAcrossForks(t *testing.T) {
	ctx, logs := mysqltest.Ctx(t, 5*time.Minute), t.TempDir()
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	path, _ := backUp(t, n)
	insert := func(v string) Until {
		before := n.MustStatus().Executed
		must(t, n.Insert(ctx, v))
		return Until{GTID: n.MustStatus().Executed.Minus(before)}
	}
	// restore archives n's logs, and replaces n with a restored server.
	restore := func(line history.Line, r Restore, want string) {
		t.Helper()
		archiveAll(t, n, logs, line)
		must(t, temporary.Stop(n.Server, true))
		r.Server, r.StartTimeout, r.Log = mysqltest.Config(t, t.TempDir()), time.Minute, mysqltest.Logger(t)
		r.From = Locations{Stores: []Store{Dir(filepath.Dir(path))}, ArchiveDir: logs}
		m, err := r.Run(ctx, func(Progress) {})
		must(t, err)
		n = mysqltest.Wrap(t, r.Server)
		must(t, n.Start(ctx))
		if rows := n.Rows("SELECT v FROM app.t ORDER BY id"); rows != want || m.History != line.Current().ID {
			t.Fatalf("the rows are %q of %s, want %q of %s", rows, m.History, want, line.Current().ID)
		}
		must(t, n.Primary.ConfigureSource(ctx, 0))
		must(t, n.Primary.OpenWrites(ctx))
	}

	insert("first")
	restore(firstLine, Restore{Until: insert("mistake")}, "first\n")
	bootstrap := raftfsm.Command{Cluster: "d", At: time.Now().UnixMilli()}
	must(t, Inherit(n.Config.DataDir, &bootstrap))
	must(t, n.Tables.EnsureSchema(ctx, "d")) // this collides with the first cluster's schema unless a replay drops that
	insert("second")
	restore(bootstrap.Histories, Restore{Until: insert("lost"), Member: true}, "first\nsecond\n")

	line := bootstrap.Histories.Forked("2", history.Failover, time.Now().UnixMilli(), n.MustStatus().Executed)
	insert("third")
	want := n.MustStatus().Executed
	restore(line, Restore{ToEnd: true}, "first\nsecond\nthird\n")
	if got := n.MustStatus().Executed; !got.Equal(want) {
		t.Errorf("the restored server has %s, want %s", got, want)
	}
}
