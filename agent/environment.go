package agent

import (
	"log/slog"
	"net"
	"syscall"

	"ha/agent/localdb"
	"ha/agent/node/lease"
	"ha/mysqlctl"
	"ha/wire"
)

// environment is what the agent uses of its host, apart from files. Tests replace it.
type environment struct {
	network wire.Network                            // nil: the host's
	clock   lease.Clock                             // nil: the host's
	local   func(path string) (net.Listener, error) // a socket for this host alone
	mysqld  func(mysqlctl.Config) localdb.Base
}

func realHost(log *slog.Logger) environment {
	return environment{local: listenUnix, mysqld: func(c mysqlctl.Config) localdb.Base {
		s := mysqlctl.New(c, log)
		return localdb.Base{Mysqld: s, ReadID: s.ServerID, Admin: s}
	}}
}

// listenUnix makes a socket that only its owner may use.
func listenUnix(path string) (net.Listener, error) {
	old := syscall.Umask(0o177)
	defer syscall.Umask(old)
	return net.Listen("unix", path)
}
