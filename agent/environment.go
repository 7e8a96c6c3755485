// This file holds the facilities of the host that tests replace: the network, the clock and mysqld.

package agent

import (
	"context"
	"log/slog"
	"net"
	"syscall"

	"ha/agent/localdb"
	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/internal/wire"
	"ha/mysqlctl"
)

// environment holds the host facilities that tests replace: the network, the clock, Unix sockets and mysqld.
type environment struct {
	network wire.Network                            // nil means the real network
	clock   lease.Clock                             // nil means the real clock
	local   func(path string) (net.Listener, error) // listens on a Unix socket
	mysqld  func(mysqlctl.Config) localdb.Base
	version func(ctx context.Context, mysqld string) (string, error) // nil for a simulated server
}

func realHost(log *slog.Logger) environment {
	return environment{local: listenUnix, version: mysqlctl.InstalledVersion, mysqld: func(c mysqlctl.Config) localdb.Base {
		s := mysqlctl.New(c, log)
		return localdb.Base{Server: mysqld.Of(s), ReadID: s.Files.ServerID, Admin: s}
	}}
}

// listenUnix makes a socket that only its owner may use.
func listenUnix(path string) (net.Listener, error) {
	old := syscall.Umask(0o177)
	defer syscall.Umask(old)
	return net.Listen("unix", path)
}
