package localdb

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/agent/node/mysqld"
	"ha/config"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

// openRoot records that a server was initialized with an empty root password.
type openRoot struct {
	mysqld.Lifecycle
	initialized bool
}

func (o *openRoot) Initialize(context.Context) error {
	o.initialized = true
	return nil
}

func TestFailedWriteDoesNotLeaveRootOpen(t *testing.T) {
	dir, open := t.TempDir(), &openRoot{}
	run := mysqlctl.Config{Mysqld: mysqltest.Mysqld(t), Socket: filepath.Join(dir, "mysqld.sock")}
	if err := os.Mkdir(run.Socket+".root", 0o700); err != nil { // in place of the file with root's statements
		t.Fatal(err)
	}
	cfg := &config.Config{MySQL: config.MySQL{Socket: run.Socket, PidFile: filepath.Join(dir, "mysqld.pid")}}
	s := ownServer{Lifecycle: open, cfg: cfg, run: run, log: slog.New(slog.DiscardHandler)}
	if err := s.Initialize(t.Context()); err == nil || open.initialized {
		t.Errorf("error %v; initialized with an empty password: %v", err, open.initialized)
	}
}

// Root gets an empty password only if the server rejects the login by socket. After any other failure,
// the agent must try the same initialization again.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestRootIsOpenOnlyWithoutSocketLogin(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs to run as root")
	}
	noPlugin := mysqltest.ByFlavor(t, "--plugin-dir="+t.TempDir(), "--unix-socket=OFF")
	for option, wantOpen := range map[string]bool{noPlugin: true, "--innodb-data-home-dir=/not/mounted/yet": false} {
		run, open := mysqltest.Config(t, t.TempDir()), &openRoot{}
		run.Options = append(run.Options, option)
		s := ownServer{
			Lifecycle: open, run: run, log: slog.New(slog.DiscardHandler),
			cfg:  &config.Config{MySQL: config.MySQL{Socket: run.Socket, PidFile: run.PidFile}},
			open: func(c mysqlctl.Config) Base { return Base{Server: mysqld.Of(mysqlctl.New(c, nil))} },
		}
		err := s.Initialize(mysqltest.Ctx(t, 3*time.Minute))
		if open.initialized != wantOpen || (err == nil) != wantOpen {
			t.Errorf("%s: error %v; initialized with an empty password: %v", option, err, open.initialized)
		}
	}
}
