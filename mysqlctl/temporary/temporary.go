// Package temporary runs a mysqld that only this process uses: to open a copy of the data, to receive a clone, or to
// inspect a stopped server's data. It has no network port, and can run beside the live server of its host.
package temporary

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/variable"
)

// stopTimeout limits a shutdown or a kill.
const stopTimeout = 30 * time.Second

// options keep a temporary server from disturbing the live server on its host.
var options = []string{
	"--skip-networking", "--innodb-buffer-pool-size=134217728", "--loose-replica-skip-errors=OFF", "--loose-slave-skip-errors=OFF",
	"--event-scheduler=OFF", "--loose-binlog-encryption=OFF", // binary log encryption would create keys for logs that are discarded
}

// RecipientOptions turn off redo and undo log encryption for the empty temporary server that runs CLONE.
// Otherwise it would need a keyring to initialize, and would create a master key. The cloned data stays encrypted.
var RecipientOptions = []string{"--loose-innodb-redo-log-encrypt=OFF", "--loose-innodb-undo-log-encrypt=OFF"}

// Config turns the live server's configuration into that of a temporary server on the directory data.
// suffix is added to the names of the socket and the pid file.
func Config(c mysqlctl.Config, data, suffix string, more ...string) mysqlctl.Config {
	inside := mysqlctl.InsideOptions(data)
	if filepath.Clean(data) == filepath.Clean(c.DataDir) { // this is the real data directory, so the configured paths apply
		inside = []string{"--init-file=/dev/null"}
	}
	c.DataDir = data
	c.Host = ""
	c.Port = 0
	c.Socket, c.PidFile = Socket(c.Socket, suffix), c.PidFile+suffix
	return c.WithOptions(slices.Concat(options, variable.LenientOptions(), inside, more)...)
}

// New returns a server with that configuration, not yet started. It dies with this process.
func New(c mysqlctl.Config, data, log, suffix string, to *slog.Logger, more ...string) *mysqlctl.Server {
	c = Config(c, data, suffix, more...)
	c.LogFile = log
	c.DieWithParent = true
	c.InspectOnly = true
	return mysqlctl.New(c, to)
}

// Socket returns a socket path next to that of the live server.
func Socket(live, suffix string) string {
	if len(live)+len(suffix) >= len(syscall.RawSockaddrUnix{}.Path) {
		return filepath.Join(filepath.Dir(live), ".ha"+suffix)
	}
	return live + suffix
}

// Run starts the server, calls use, and stops the server. After a failure it kills the server instead.
// timeout applies to the start and to use together, as in [mysqlctl.Process.Starting].
func Run(ctx context.Context, server *mysqlctl.Server, timeout time.Duration, use func(context.Context) error) error {
	ctx, cancel := server.Process.Starting(ctx, timeout)
	defer cancel()
	err := server.Start(ctx)
	if err == nil {
		err = use(ctx)
	}
	return errors.Join(err, Stop(server, err != nil))
}

// Stop shuts down or kills the server, and closes its connections.
func Stop(server *mysqlctl.Server, kill bool) (err error) {
	if !kill {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if err = server.Stop(ctx); err == nil {
			return server.Connections.Close()
		}
	}
	return errors.Join(err, Discard(context.Background(), server, server.Process.Alive(), server.Connections))
}

// Killable is the part of a server that Discard needs.
type Killable interface {
	Adopt(ctx context.Context) (found bool, err error)
	Kill(ctx context.Context) error
}

// Discard kills a server and closes its connections. Unless the caller has started the server, Discard looks for one
// that an earlier process has left running.
func Discard(ctx context.Context, server Killable, started bool, connections io.Closer) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	if !started {
		if found, _ := server.Adopt(ctx); !found {
			return connections.Close()
		}
	}
	return errors.Join(server.Kill(ctx), connections.Close())
}
