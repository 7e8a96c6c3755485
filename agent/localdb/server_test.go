package localdb

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"ha/agent/node"
	"ha/config"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// openRoot records that a server was initialized with an empty root password.
type openRoot struct {
	node.Mysqld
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
	s := ownServer{Mysqld: open, cfg: cfg, run: run, log: slog.New(slog.DiscardHandler)}
	if err := s.Initialize(t.Context()); err == nil || open.initialized {
		t.Errorf("error %v; initialized with an empty password: %v", err, open.initialized)
	}
}
