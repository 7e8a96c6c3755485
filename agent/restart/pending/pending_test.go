package pending

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestPendingChanges(t *testing.T) {
	dir, included := t.TempDir(), t.TempDir()
	write := func(path, options string) {
		t.Helper()
		if err := os.WriteFile(path, []byte("[mysqld]\n"+options+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cnf, extra, file := filepath.Join(dir, "my.cnf"), filepath.Join(included, "extra.cnf"), filepath.Join(dir, "started")
	write(cnf, "sort_buffer_size=1M\nreport_password=first-secret\n!includedir "+included)
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.DefaultsFile = cnf })
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	newAgent := func() *service {
		return &service{server: n.Server, store: openBaseline(n.Server, file, mysqltest.Logger(t))}
	}
	if err := (recording{n.Server, newAgent().store}).Start(ctx); err != nil {
		t.Fatal(err)
	}
	s, version := newAgent(), n.Value("SELECT @@version")
	expect := func(options, want string) {
		t.Helper()
		write(extra, options)
		if next, err := s.compare(ctx, version); err != nil || next.Changes.String() != want {
			t.Errorf("%q: got %q, %v; want %q", options, next.Changes, err, want)
		}
	}
	expect("sort_buffer_size=2M", "sort_buffer_size 1M -> 2M")
	s = newAgent()
	expect("sort_buffer_size=2M", "sort_buffer_size 1M -> 2M")
	expect("# a comment\nsort-buffer-size = 1024K\n[client]\nuser=x", "")
	expect("report_password=second-secret", "report_password (hidden) -> (hidden)")
	expect("password_history = 3 # hidden by --print-defaults", "password_history (not set) -> 3")
	expect("replicate_do_db=a\nreplicate_do_db=b", "replicate_do_db (not set) -> a,b")
	if _, err := n.Root.ExecContext(ctx, "SET GLOBAL sort_buffer_size = 2097152"); err != nil {
		t.Fatal(err)
	}
	expect("sort_buffer_size=2M", "")
	expect("sync_binlog=0", "sync_binlog (not set) -> 0 (but ha overrides it)")
	if mysqltest.ByFlavor(t, true, false) {
		n.Exec("SET PERSIST wait_timeout = 120")
		expect("wait_timeout=150", "wait_timeout (not set) -> 150 (but SET PERSIST overrides it)")
	}
	if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), "first-secret") {
		t.Errorf("the baseline is %s, %v", text, err)
	}

	file += ".missing" // as if an older release had started mysqld
	s = newAgent()
	expect("", extra+" (not recorded) -> (modified since mysqld started)")

	write(cnf, "[unclosed")
	if _, err := s.compare(ctx, version); !errors.Is(err, mysqlctl.ErrInvalidConfig) {
		t.Errorf("with a damaged my.cnf: %v", err)
	}
}

func TestBaselineOfOlderRelease(t *testing.T) {
	file := filepath.Join(t.TempDir(), "started.json")
	if err := os.WriteFile(file, []byte(`{"options": {"skip_ssl": "ON", "skip_name_resolve": "ON"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	next, err := takeSnapshot(t.Context(), mysqlctl.Config{Options: []string{"--skip-ssl", "--skip-name-resolve"}})
	if changed := changedOptions(openBaseline(nil, file, nil).current.Options, next.Options); err != nil || len(changed) > 0 {
		t.Errorf("changed: %v, error: %v", changed, err)
	}
}
