package agent

import (
	"log/slog"
	"net"
	"syscall"

	"ha/agent/node"
	"ha/agent/node/lease"
	"ha/mysqlctl"
	"ha/wire"
)

// environment is what an agent uses of its host beside files: tests have other ones.
type environment struct {
	network wire.Network                            // nil: the host's
	clock   lease.Clock                             // nil: the host's
	local   func(path string) (net.Listener, error) // a socket for this host alone
	mysqld  func(mysqlctl.Config) baseServer
}

func host(log *slog.Logger) environment {
	return environment{local: listenUnix, mysqld: func(c mysqlctl.Config) baseServer {
		s := mysqlctl.New(c, log)
		return baseServer{Mysqld: s, serverID: s.ServerID, admin: s}
	}}
}

// listenUnix makes a socket that only its owner may use.
func listenUnix(path string) (net.Listener, error) {
	old := syscall.Umask(0o177)
	defer syscall.Umask(old)
	return net.Listen("unix", path)
}

// baseServer is a mysqld without the agent's decorators.
type baseServer struct {
	node.Mysqld
	// serverID returns the server_id that it has or would start with, and whether its data have had it before.
	serverID func() (id uint32, kept bool, err error)
	// admin is the same server, for the features outside the node. It is nil for a simulated server.
	admin *mysqlctl.Server
}
