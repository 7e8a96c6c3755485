package membership

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"ha/agent/component"
	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
)

//ha:package mysql=test mariadb=long mysql-9=release

// A cluster is bootstrapped on existing data only if their server is stopped and is not a replica.
func TestMayTakeOver(t *testing.T) {
	n := mysqltest.New(t)
	c := n.Config
	cfg := config.Config{Name: "n1", Listen: c.Host + ":8801", Secret: "secret of the tests of founding", DataDir: t.TempDir(), Found: true,
		MySQL: config.MySQL{Mysqld: c.Mysqld, DataDir: c.DataDir, Socket: c.Socket, PidFile: c.PidFile, LogFile: c.LogFile,
			Host: c.Host, Port: c.Port, User: c.User, Options: c.Options}}
	cfg.SetDefaults()
	a := &Service{Env: &component.Env{Config: &cfg, Log: slog.New(slog.DiscardHandler)}}
	refused := func(err error, code string, texts ...string) {
		t.Helper()
		var e *coded.Error
		if !errors.As(err, &e) || e.ExitCode() != coded.ExitRefused || e.Code != code {
			t.Fatalf("got %v, want a refusal with %s", err, code)
		}
		for _, text := range texts {
			if !strings.Contains(err.Error()+" "+e.Hint, text) {
				t.Errorf("%q / %q does not contain %q", err, e.Hint, text)
			}
		}
	}
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	try := func() error { t.Helper(); return a.checkExistingData(ctx) }
	start := func() {
		t.Helper()
		if err := n.Server.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	stop := func() {
		t.Helper()
		if err := n.Server.Stop(ctx); err != nil {
			t.Fatal(err)
		}
	}
	start()
	refused(try(), coded.CodeMysqldRunning, c.DataDir, "systemctl disable")
	cfg.MySQL.DataDir = t.TempDir() // another data directory on the same host
	refused(try(), coded.CodeMysqldRunning, "is already in use", "mysql.port")
	cfg.MySQL.DataDir = c.DataDir
	n.Exec("CHANGE REPLICATION SOURCE TO SOURCE_HOST='192.0.2.7', SOURCE_PORT=3307, SOURCE_USER='x', SOURCE_PASSWORD='y'")
	stop()
	refused(try(), coded.CodeIsReplica, "192.0.2.7:3307", "RESET REPLICA ALL")
	start()
	n.Exec("RESET REPLICA ALL")
	stop()
	if err := try(); err != nil {
		t.Errorf("a former replica: %v", err)
	}
	if _, locked := process.DataLockedBy(c.DataDir); locked {
		t.Error("the server that looked still runs")
	}
}
