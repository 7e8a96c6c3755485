// This file adds what is common on MariaDB: an application with ALL PRIVILEGES, and cron jobs that run on replicas.

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ha/commands/sandbox"
	"ha/lab"
	"ha/lab/load"
)

const (
	privilegedUser = "site"
	switchoverName = "switchover"
	flushName      = "FLUSH PRIVILEGES on the replicas"
)

// privilegedFaults are added on a server whose administrators ignore read_only.
var privilegedFaults = []fault{
	{flushName, short, flushOnReplicas},
	{flushName + " at a crash", short, both(flushOnReplicas, kill(lab.Mysqld, primary))},
}

func flushOnReplicas(ctx context.Context, c *chaos, t targets) (func() error, error) {
	var errs []error
	for _, h := range t.others {
		if !h.Witness {
			errs = append(errs, c.asRoot(ctx, h.Name, "FLUSH PRIVILEGES"))
		}
	}
	return nothing, errors.Join(errs...)
}

func (c *chaos) asRoot(ctx context.Context, host, statement string) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	db, err := c.lab.Root(host)
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = db.ExecContext(ctx, statement)
	return err
}

// startPrivileged adds a writer with ALL PRIVILEGES to every router.
func (c *chaos) startPrivileged(ctx context.Context) error {
	st, err := c.lab.AwaitHealthy(ctx, healthyTimeout)
	if err != nil {
		return err
	}
	if err := c.asRoot(ctx, st.Primary, "GRANT ALL ON *.* TO "+privilegedUser+" IDENTIFIED BY '"+sandbox.AppPassword+"'"); err != nil {
		return err
	}
	for _, r := range c.lab.Routers {
		dsn := privilegedUser + strings.TrimPrefix(r.DSN(routedTimeout), sandbox.AppUser)
		c.clients.Go(func() { c.routed.sessions.Write(ctx, dsn, load.Styles[0], routedPace) })
	}
	return nil
}

// planned reports whether no server, agent or network between them fails in a step.
func (s step) planned() bool {
	return !slices.ContainsFunc([]*fault{s.first, s.second}, func(f *fault) bool {
		return f != nil && f.name != flushName && !strings.HasSuffix(f.name, switchoverName)
	})
}

// serverIDs lists the IDs of the servers. A rebuild changes MariaDB's.
func (c *chaos) serverIDs(ctx context.Context) (ids []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, h := range c.lab.Hosts {
		if h.Witness {
			continue
		}
		db, err := c.lab.Root(h.Name)
		if err != nil {
			return nil, err
		}
		var id string
		if err := errors.Join(db.QueryRowContext(ctx, "SELECT @@server_id").Scan(&id), db.Close()); err != nil {
			return nil, err
		}
		ids = append(ids, h.Name+"="+id)
	}
	return ids, nil
}

// watchPlanned returns the check for the end of a step. A switchover must cost no rebuild, and must succeed if it is the
// first event of a planned step, because it then meets a healthy cluster.
func (c *chaos) watchPlanned(ctx context.Context, s step) (check func() error) {
	c.switchovers = nil
	if !c.layout.privileged || !s.planned() {
		return nothing
	}
	before, unread := c.serverIDs(ctx)
	return func() error {
		after, err := c.serverIDs(ctx)
		switch {
		case unread != nil || err != nil:
			return errors.Join(unread, err)
		case s.first.name != flushName && c.switchovers[0] != nil:
			return fmt.Errorf("the switchover did not succeed: %w", c.switchovers[0])
		case slices.Equal(before, after):
			fmt.Println("    succeeded without a rebuild")
		default:
			return fmt.Errorf("a server was rebuilt: the server IDs were %v, and are %v", before, after)
		}
		return nil
	}
}
