package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"ha/config"
	"ha/internal/polltest"
	"ha/lab"
	"ha/lab/load"
)

const (
	// routerCount includes the first router, which the faults strike, and one that is always left running.
	routerCount = 2
	routedPace  = 30 * time.Millisecond
	// routedTimeout outlasts every single fault. A client that gave up earlier would leave the router no chance to
	// repeat its statement.
	routedTimeout = 15 * time.Second
)

var (
	routerFrozen = onRouter(func(r *lab.Router) (func() error, error) {
		r.Signal(unix.SIGSTOP)
		return func() error { r.Signal(unix.SIGCONT); return nil }, nil
	})
	routerWithoutAgents  = cutRouter(config.DefaultPort)
	routerWithoutServers = cutRouter(config.DefaultMySQLPort)
)

// routerFaults are added to the faults of a run with routers. Most include a change of the primary, because that is
// when a router has decisions to make.
var routerFaults = []fault{
	{"router killed", short, stopRouter(unix.SIGKILL)},
	{"router restarted", short, stopRouter(unix.SIGTERM)},
	{"router frozen at a switchover", while, both(routerFrozen, switchover)},
	{"router frozen at a crash", while, both(routerFrozen, kill(lab.Mysqld, primary))},
	{"router cut off from the agents at a switchover", while, both(routerWithoutAgents, switchover)},
	{"router cut off from the agents at a crash", while, both(routerWithoutAgents, kill(lab.Mysqld, primary))},
	{"router cut off from the servers at a switchover", while, both(routerWithoutServers, switchover)},
	{"router cut off from the servers at a crash", while, both(routerWithoutServers, kill(lab.Mysqld, primary))},
	{"router cut off with the primary", while, func(_ context.Context, c *chaos, t targets) (func() error, error) {
		return c.lab.Heal, c.lab.Split([]string{t.primary.Name, c.lab.Routers[0].Name})
	}},
}

func onRouter(do func(*lab.Router) (undo func() error, err error)) injector {
	return func(_ context.Context, c *chaos, _ targets) (func() error, error) { return do(c.lab.Routers[0]) }
}

func stopRouter(sig unix.Signal) injector {
	return onRouter(func(r *lab.Router) (func() error, error) { return r.Start, r.Stop(sig) })
}

func cutRouter(port int) injector {
	return onRouter(func(r *lab.Router) (func() error, error) {
		return func() error { return r.LoseFrom() }, r.LoseFrom(port)
	})
}

// both injects second after every writer has had time to run into first.
func both(first, second injector) injector {
	return func(ctx context.Context, c *chaos, t targets) (func() error, error) {
		undoFirst, err := first(ctx, c, t)
		if err != nil {
			return undoFirst, err
		}
		pause(ctx, 4*routedPace)
		undoSecond, err := second(ctx, c, t)
		return func() error { return errors.Join(undoSecond(), undoFirst()) }, err
	}
}

// routed is the load that passes through the routers.
type routed struct{ sessions *load.Sessions }

// startRouted starts a writer of each style on every router. db leads to the primary.
func (c *chaos) startRouted(ctx context.Context, db *sql.DB) error {
	sessions, err := load.NewSessions(ctx, db)
	if err != nil {
		return err
	}
	c.routed = &routed{sessions}
	for _, r := range c.lab.Routers {
		for _, style := range load.Styles {
			c.clients.Go(func() { sessions.Write(ctx, r.DSN(routedTimeout), style, routedPace) })
		}
	}
	if c.layout.privileged {
		return c.startPrivileged(ctx)
	}
	return nil
}

// awaitWrites waits until every writer of every router writes.
func (r *routed) awaitWrites(ctx context.Context) error {
	from := time.Now()
	if _, err := polltest.Until(ctx, routedTimeout+writeTimeout, func() error { return r.sessions.AllWroteSince(from) }); err != nil {
		return fmt.Errorf("through the routers: %w", err)
	}
	return nil
}

func (r *routed) String() string {
	acked, broken := r.sessions.Counts()
	return fmt.Sprintf("%d commits through routers, none lost or repeated, %d rolled back with error 1213, and %d sessions broken",
		acked, r.sessions.RolledBack(), broken)
}
