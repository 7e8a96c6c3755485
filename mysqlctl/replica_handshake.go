// This file delays stopping a semi-sync receiver during its handshake with the source, because that can crash MySQL.

package mysqlctl

import (
	"context"
	"sync/atomic"
	"time"

	"ha/internal/wait"
)

// handshakeTimeout is how long after connecting a receiver is given to finish its handshake with the source.
// A handshake takes about ten round trips. The limit keeps a source that dies meanwhile from delaying a failover.
const handshakeTimeout = 250 * time.Millisecond

// handshakeGuard delays stopping a semi-sync receiver that has only just connected. MySQL's semi-sync plugin queries
// the source during the handshake, and mysqld dies of SIGSEGV if STOP REPLICA closes the connection while the
// plugin reads the result.
type handshakeGuard struct {
	deadline atomic.Pointer[time.Time]
}

// begin records that a semi-sync receiver has connected.
func (g *handshakeGuard) begin() { g.deadline.Store(new(time.Now().Add(handshakeTimeout))) }

// await returns when the handshake is over, or handshakeTimeout after begin. Later calls send no query.
func (g *handshakeGuard) await(ctx context.Context, c *Connections) {
	deadline := g.deadline.Load()
	for deadline != nil && time.Now().Before(*deadline) {
		unsafe, err := c.flavor().InUnsafeHandshake(ctx, c.read)
		if err != nil || !unsafe || !wait.Sleep(ctx, receiverPoll) {
			return
		}
	}
}
