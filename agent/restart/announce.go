// This file counts the stops of this node's mysqld that have been announced to other agents or have begun.

package restart

import (
	"sync"
	"sync/atomic"
)

// stops counts the stops of this node's mysqld that are in progress. They can overlap, as when the host shuts down
// during a restart, so each one withdraws only its own announcement.
type stops struct {
	// announced stops keep other agents from stopping their servers. They may still be given up, and those of a
	// restart last until the node is back.
	announced counter
	// begun stops are also reported to the coordinator, which lets a spare acknowledge. They last until mysqld has exited.
	begun counter
}

func (s *stops) any() bool { return s.announced.positive() || s.begun.positive() }

type counter struct{ n atomic.Int32 }

// add increases the counter until the first call of undo.
func (c *counter) add() (undo func()) {
	c.n.Add(1)
	return sync.OnceFunc(func() { c.n.Add(-1) })
}

// without suspends the caller's own add while f runs.
func (c *counter) without(f func()) {
	c.n.Add(-1)
	defer c.n.Add(1)
	f()
}

func (c *counter) positive() bool { return c.n.Load() > 0 }
