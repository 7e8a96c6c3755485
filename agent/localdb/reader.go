// This file opens separate connections to mysqld for long reads, such as copies and comparisons.

package localdb

import (
	"context"
	"errors"
	"sync"
	"time"

	"ha/agent/component"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

// readerIdleTimeout is how long unused connections stay open.
const readerIdleTimeout = time.Minute

// Reader holds separate connections to mysqld for long reads, so that those reads do not delay the
// coordinator's orders.
type Reader struct {
	*component.Env

	mu     sync.Mutex
	server *mysqlctl.Server
	up     bool // whether server is connected
	users  int
	idle   *time.Timer
}

// Open returns the connected server. The caller calls free when it is done.
func (d *Reader) Open(ctx context.Context) (server *mysqlctl.Server, free func(), err error) {
	if why := AwaitReadable(d.Env); why != "" {
		return nil, nil, coded.Busy("%s cannot be read: %s", d.Config.Name, why)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.server == nil {
		s := d.Cluster.CachedState()
		d.server = mysqlctl.New(d.MysqldConfig(s.AgentPassword), d.Log)
	}
	if !d.up || !d.server.Process.Alive() { // mysqld may have restarted
		found, err := d.server.Adopt(ctx)
		if err == nil && !found {
			err = mysqlctl.ErrNotRunning
		}
		if err != nil {
			return nil, nil, coded.Failed("connect to mysqld of %s: %w", d.Config.Name, errors.Join(err, d.server.Connections.Close()))
		}
		d.up = true
	}
	if d.idle != nil {
		d.idle.Stop()
	}
	d.users++
	return d.server, d.free, nil
}

func (d *Reader) free() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.users--
	if d.users == 0 {
		d.idle = time.AfterFunc(readerIdleTimeout, d.Close)
	}
}

// Close closes the connections to mysqld, unless a caller is still using them.
func (d *Reader) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == 0 && d.up {
		_ = d.server.Connections.Close()
		d.up = false
	}
}

// adoptTimeout is how long a request for data waits for a starting agent to connect to its mysqld.
const adoptTimeout = 5 * time.Second

// AwaitReadable returns why mysqld's data cannot be copied, or "". It first waits for a starting agent to connect to
// mysqld, because the agent then kills all leftover sessions of its account, which would include those of a copy.
func AwaitReadable(env *component.Env) string {
	for end := time.Now().Add(adoptTimeout); ; time.Sleep(20 * time.Millisecond) {
		why, starting := Unreadable(env)
		if !starting || time.Now().After(end) {
			return why
		}
	}
}

// Unreadable returns why mysqld's data cannot be copied right now, or "". starting is true if the reason is that
// the agent or mysqld is not running yet.
func Unreadable(env *component.Env) (why string, starting bool) {
	n := env.Node()
	if n == nil {
		return "its agent is starting", true
	}
	switch r := n.Report(); {
	case r.Rebuild != nil && !r.Rebuild.Done && r.Rebuild.Err == "": // its data are being replaced
		return "it is being rebuilt", false
	case r.Mysqld != raftfsm.MysqldRunning:
		return "its mysqld is " + string(r.Mysqld), true
	}
	return "", false
}
