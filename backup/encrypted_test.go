package backup

import (
	"bytes"
	"context"
	"database/sql"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// An encrypted server: its log can be examined, and its backup names its key, is refused without
// that key and opens for a rescue with it. The live keyring is never written.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestEncryptedServer(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(Progress) {}
	keys := filepath.Join(t.TempDir(), "keys")
	n := mysqltest.Wrap(t, mysqltest.WithKeyring(t, keys))
	must(t, n.Initialize(ctx))
	must(t, n.Start(ctx))
	must(t, n.Primary.OpenWrites(ctx))
	n.Exec("CREATE DATABASE shop", "CREATE TABLE shop.cards (id INT PRIMARY KEY) ENCRYPTION='Y'", "INSERT INTO shop.cards VALUES (7)")
	rows := n.MustStatus().Executed
	n.Exec("FLUSH STATUS")
	all := n.MustStatus().Executed
	if void, err := n.Binlogs.NoOps(ctx, all); err != nil || !void.Equal(all.Minus(rows)) || void.IsEmpty() {
		t.Errorf("of %s, %s changes no row: %v", all, void, err)
	}
	before, err := os.ReadFile(keys)
	must(t, err)

	donor := httptest.NewTLSServer(&Donor{Server: n.Config, Node: "n1", Cluster: func() string { return "c" }, StartTimeout: time.Minute, Log: mysqltest.Logger(t)})
	defer donor.Close()
	dir := t.TempDir()
	m, err := Fetch(ctx, donor.Client(), donor.Listener.Addr().String(), dir, api.BackupRequest{}, quiet)
	must(t, err)
	path := filepath.Join(dir, m.Name)
	stored, err := xtra.ReadManifest(path)
	if want := []string{"INNODBKey-" + m.ServerUUID + "-1"}; err != nil || !slices.Equal(stored.Keys, want) || stored.Format != 3 {
		t.Fatalf("format %d with keys %v, want %v: %v", stored.Format, stored.Keys, want, err)
	}

	fresh := Restore{Server: mysqltest.WithKeyring(t, filepath.Join(t.TempDir(), "empty")), StartTimeout: time.Minute, Backup: path}
	if _, err := fresh.Run(ctx, quiet); coded.CodeOf(err) != coded.CodeKeyring {
		t.Errorf("a restore without the key: %v", err)
	}

	rescuing, end := context.WithCancel(ctx)
	defer end()
	got := ""
	rescue := Restore{Server: n.Config, StartTimeout: time.Minute, Backup: path, Opened: func(m Restored) error {
		defer end()
		db, err := sql.Open("mysql", "root@unix("+m.Socket+")/")
		if err != nil {
			return err
		}
		defer db.Close()
		return db.QueryRowContext(ctx, "SELECT CONCAT_WS(' ', id, @@super_read_only, @@event_scheduler) FROM shop.cards").Scan(&got)
	}}
	if _, err := rescue.Rescue(rescuing, quiet); err != nil || got != "7 1 OFF" {
		t.Errorf("a rescue beside the live server shows %q: %v", got, err)
	}
	if left, _ := filepath.Glob(n.Config.DataDir + ".*"); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	for _, path := range rescueFiles(n.Config) {
		if fileExists(path) {
			t.Errorf("left behind: %s", path)
		}
	}
	if after, err := os.ReadFile(keys); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the live keyring was changed: %v", err)
	}
}
