package backup

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

// backUp takes a backup of a server, and returns its directory.
func backUp(t *testing.T, n *mysqltest.Node) (string, xtra.Manifest) {
	t.Helper()
	donor := httptest.NewTLSServer(&Donor{Server: n.Config, Node: "n1", Cluster: func() string { return "c" }, StartTimeout: time.Minute, Log: mysqltest.Logger(t)})
	defer donor.Close()
	dir := t.TempDir()
	m, err := Fetch(mysqltest.Ctx(t, 5*time.Minute), donor.Client(), strings.TrimPrefix(donor.URL, "https://"), dir, api.BackupRequest{}, func(Progress) {})
	must(t, err)
	return filepath.Join(dir, m.Name), m
}

// A restored server has the rows and GTIDs of the backup and an identity of its own, and can replicate from the donor.
func TestRestoredServerFollowsDonor(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(Progress) {}
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	must(t, n.Insert(ctx, "before"))
	before := n.MustStatus()
	path, m := backUp(t, n)
	if !m.Executed.Equal(before.Executed) || m.ServerUUID != before.ServerUUID || m.Server() != n.Cloner.Inspected().Flavor.Product() {
		t.Errorf("the backup of %s %s has %s; the donor %s had %s", m.Server(), m.ServerUUID, m.Executed, before.ServerUUID, before.Executed)
	}
	must(t, n.Insert(ctx, "after"))

	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: path, Member: true, Log: mysqltest.Logger(t)}
	_, err := r.Run(ctx, quiet)
	must(t, err)
	restored := mysqltest.Wrap(t, r.Server)
	must(t, restored.Start(ctx))
	if st := restored.MustStatus(); !st.Executed.Equal(before.Executed) || st.ServerUUID == before.ServerUUID {
		t.Errorf("the restored server %s has %s; the donor %s had %s", st.ServerUUID, st.Executed, before.ServerUUID, before.Executed)
	}
	must(t, restored.Replica.Follow(ctx, n.Source(), false))
	mysqltest.CaughtUp(t, n, restored)
	if rows := restored.Rows("SELECT v FROM app.t ORDER BY id"); rows != "before\nafter\n" {
		t.Errorf("the rows are %q", rows)
	}
}

// inSession runs statements in a session of their own, and ends that session.
func inSession(t *testing.T, n *mysqltest.Node, statements ...string) {
	t.Helper()
	c, err := n.Root.Conn(t.Context())
	must(t, err)
	for _, s := range statements {
		if _, err := c.ExecContext(t.Context(), mysqltest.ForVersion(n.Version(), s)); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
	mysqltest.DiscardSession(c)
}

// A restore to a moment applies each transaction once, whatever its kind, and the restored server logs none of its own.
func TestRestoreReplaysEachTransactionOnce(t *testing.T) {
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	volatile := mysqltest.ByFlavor(t, "InnoDB", "MEMORY") // MySQL logs at each start that a MEMORY table is empty
	n.Exec("CREATE TABLE app.keyless (v INT)", "CREATE TABLE app.volatile (v INT) ENGINE="+volatile, "INSERT INTO app.keyless VALUES (1)")
	prepare := func(xid, value string) {
		inSession(t, n, "XA START '"+xid+"'", "INSERT INTO app.keyless VALUES ("+value+")", "XA END '"+xid+"'", "XA PREPARE '"+xid+"'")
	}
	if mysqltest.OnMariaDB(t) { // CLONE does not support prepared XA transactions
		prepare("early", "2")
	}
	path, _ := backUp(t, n)

	if mysqltest.OnMariaDB(t) {
		n.Exec("XA COMMIT 'early'")
	}
	n.Exec("INSERT INTO app.volatile VALUES (1)", "CREATE TABLE app.plain (v INT) ENGINE=MyISAM", "INSERT INTO app.plain VALUES (1)")
	prepare("late", "3")
	n.Exec("FLUSH BINARY LOGS", "CREATE TABLE app.copied AS SELECT * FROM app.plain")
	inSession(t, n, "SET gtid_next = 'AUTOMATIC:tagged'", "INSERT INTO app.keyless VALUES (4)")
	n.Exec("XA COMMIT 'late'", "UPDATE app.keyless SET v = v + 10")
	const all = "SELECT v FROM app.keyless UNION ALL SELECT v FROM app.plain UNION ALL SELECT v FROM app.copied ORDER BY 1"
	rows, executed := n.Rows(all), n.MustStatus().Executed
	until := Until{Time: mysqltest.Moment(t)}
	n.Exec("DELETE FROM app.keyless", "FLUSH BINARY LOGS")

	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: path, Logs: n.Config.DataDir, Until: until, Member: true, Log: mysqltest.Logger(t)}
	_, err := r.Run(ctx, func(Progress) {})
	must(t, err)
	restored := mysqltest.Wrap(t, r.Server)
	must(t, restored.Start(ctx))
	restored.Rows("SELECT v FROM app.volatile")
	if got := restored.Rows(all); got != rows {
		t.Errorf("the rows are %q, want %q", got, rows)
	}
	if got := restored.MustStatus().Executed; !got.Equal(executed) {
		t.Errorf("the restored server has %s, want %s", got, executed)
	}
}
