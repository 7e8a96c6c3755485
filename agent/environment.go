// This file holds the facilities of the host that tests replace: the network, the clock and mysqld.

package agent

import (
	"context"
	"log/slog"
	"net"
	"os"
	"syscall"

	"ha/agent/localdb"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/internal/wire"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// environment holds the host facilities that tests replace: the network, the clock, Unix sockets and mysqld.
type environment struct {
	network wire.Network                            // nil means the real network
	clock   lease.Clock                             // nil means the real clock
	local   func(path string) (net.Listener, error) // listens on a Unix socket
	mysqld  func(mysqlctl.Config) localdb.Base
	version func(ctx context.Context, mysqld string) (string, error)
	engines func(ctx context.Context, mysqld, version string) []raftfsm.EngineReport // nil on a real host
}

func realHost(log *slog.Logger) environment {
	return environment{local: listenUnix, version: mysqlctl.InstalledVersion, mysqld: func(c mysqlctl.Config) localdb.Base {
		s := mysqlctl.New(c, log)
		return localdb.Base{Server: mysqld.Of(s), ReadID: s.Files.ServerID, Admin: s}
	}}
}

// listenUnix makes a socket that only its owner may use. A umask would affect all goroutines, so the mode is set before
// binding, which Linux honors, and again afterwards for other systems.
func listenUnix(path string) (net.Listener, error) {
	const mode = 0o600
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = syscall.Fchmod(int(fd), mode) })
	}}
	l, err := config.Listen(context.Background(), "unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, mode); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}
