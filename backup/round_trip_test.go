package backup

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/mysqlctl/mysqltest"
)

// A restored server has the rows and GTIDs of the backup and an identity of its own, and can replicate from the donor.
func TestRestoredServerFollowsDonor(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(Progress) {}
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	must(t, n.Insert(ctx, "before"))
	before := n.MustStatus()
	donor := httptest.NewTLSServer(&Donor{Server: n.Config, Node: "n1", Cluster: func() string { return "c" }, StartTimeout: time.Minute, Log: mysqltest.Logger(t)})
	defer donor.Close()
	dir := t.TempDir()
	m, err := Fetch(ctx, donor.Client(), strings.TrimPrefix(donor.URL, "https://"), dir, api.BackupRequest{}, quiet)
	must(t, err)
	if !m.Executed.Equal(before.Executed) || m.ServerUUID != before.ServerUUID || m.Server() != n.Inspected().Flavor.Product() {
		t.Errorf("the backup of %s %s has %s; the donor %s had %s", m.Server(), m.ServerUUID, m.Executed, before.ServerUUID, before.Executed)
	}
	must(t, n.Insert(ctx, "after"))

	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: filepath.Join(dir, m.Name), Member: true, Log: mysqltest.Logger(t)}
	_, err = r.Run(ctx, quiet)
	must(t, err)
	restored := mysqltest.Wrap(t, r.Server)
	must(t, restored.Start(ctx))
	if st := restored.MustStatus(); !st.Executed.Equal(before.Executed) || st.ServerUUID == before.ServerUUID {
		t.Errorf("the restored server %s has %s; the donor %s had %s", st.ServerUUID, st.Executed, before.ServerUUID, before.Executed)
	}
	must(t, restored.Follow(ctx, n.Source(), false))
	mysqltest.CaughtUp(t, n, restored)
	if rows := restored.Rows("SELECT v FROM app.t ORDER BY id"); rows != "before\nafter\n" {
		t.Errorf("the rows are %q", rows)
	}
}
