package backup

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl/mysqltest"
	"ha/xtra"
)

// A backup that would omit rows is refused unless the operator allows it. The manifest then lists
// the tables, and a member restored from it has its data compared.
//
//ha:run mysql=long mariadb=long mysql-9=release
func TestBackupWithoutRows(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "mariadb-backup copies the tables of all engines")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	if err := n.Primary.OpenWrites(ctx); err != nil {
		t.Fatal(err)
	}
	d := &Donor{Server: n.Config, Node: "n1", Cluster: func() string { return "c" }, StartTimeout: time.Minute, Log: slog.New(slog.DiscardHandler)}
	served := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { d.ServeHTTP(lingering{w}, r) }))
	t.Cleanup(served.Close)
	dir := t.TempDir()
	take := func(req api.BackupRequest) (xtra.Manifest, error) {
		return Fetch(ctx, served.Client(), strings.TrimPrefix(served.URL, "https://"), dir, req, func(Progress) {})
	}
	n.Exec("CREATE TABLE app.mem (id INT) ENGINE=MEMORY", "INSERT INTO app.mem VALUES (1)", "CREATE TABLE app.empty (id INT) ENGINE=MyISAM")
	if m, err := take(api.BackupRequest{}); err != nil || m.Without != nil {
		t.Errorf("nothing would be missing: %v, %v", m.Without, err)
	}
	n.Exec("CREATE TABLE app.log (id INT) ENGINE=MyISAM", "INSERT INTO app.log VALUES (1)")
	if _, err := take(api.BackupRequest{}); coded.ExitCode(err) != coded.ExitRefused || !strings.Contains(err.Error(), "app.log (MyISAM)") {
		t.Errorf("rows would be missing: %v", err)
	}
	m, err := take(api.BackupRequest{WithoutRows: true})
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"app.log (MyISAM)"}; !slices.Equal(m.Without, want) {
		t.Errorf("it is without %q, want %q", m.Without, want)
	}
	if left, _ := os.ReadDir(dir); len(left) != 2 {
		t.Errorf("%d backups, want 2", len(left))
	}

	for member, want := range map[bool]bool{true: true, false: false} {
		c := mysqltest.Config(t, t.TempDir())
		r := &Restore{Server: c, StartTimeout: time.Minute, Backup: filepath.Join(dir, m.Name), Member: member, Log: d.Log}
		if _, err := r.Run(ctx, func(Progress) {}); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(c.DataDir, statefile.Unverified.Name))
		if got := strings.Contains(string(text), "app.log"); got != want {
			t.Errorf("a member's %v: to be compared %v: %q, %v", member, got, text, err)
		}
	}

	// Release 0.1.0 omitted the rows without listing the tables.
	m.Without, m.ClusterRecord, m.HA = nil, nil, "d7daf90"
	old := filepath.Join(dir, m.Name)
	if err := errors.Join(os.Remove(filepath.Join(old, xtra.ManifestFile)), xtra.WriteManifest(old, m)); err != nil {
		t.Fatal(err)
	}
	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: old, Log: d.Log}
	if got, err := r.Run(ctx, func(Progress) {}); err != nil || !slices.Contains(got.Without, "app.log (MyISAM)") {
		t.Errorf("the restore of a backup of 0.1.0 is without %q: %v", got.Without, err)
	}
}

// lingering pauses after each flush, as a busy host can, so that the client's next request overtakes the handler.
type lingering struct{ http.ResponseWriter }

func (w lingering) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w lingering) FlushError() error {
	defer time.Sleep(50 * time.Millisecond)
	return http.NewResponseController(w.ResponseWriter).Flush()
}
