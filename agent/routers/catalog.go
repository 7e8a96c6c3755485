// This file keeps the catalog of this node's mysqld, and sends it to the routers while that is the primary.

package routers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"ha/api/routing"
	"ha/internal/catalog"
	"ha/mysqlctl"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/stored"
)

const (
	// catalogTimeout limits one reading. MariaDB opens a file for each table.
	catalogTimeout = 5 * time.Minute
	// catalogFailures is how many readings in a row must fail before routers get the error.
	catalogFailures = 3
	// catalogRetry is the delay between those readings.
	catalogRetry = 50 * time.Millisecond
	// maxObjects keeps a catalog within the size limit of a message.
	maxObjects = 125_000
)

// edition is a catalog with the times from which its durations are computed when it is sent. It is immutable.
type edition struct {
	catalog.Catalog
	missedSince, vanished time.Time
}

func (e *edition) message() *routing.Catalog {
	m := &routing.Catalog{Catalog: e.Catalog}
	if !e.missedSince.IsZero() {
		m.Missed = time.Since(e.missedSince)
	}
	if !e.vanished.IsZero() {
		m.Vanished = time.Since(e.vanished)
	}
	return m
}

// cataloger turns readings into editions.
type cataloger struct {
	current  edition                      // its epoch is 0 on a replica
	noticed  map[catalog.Object]time.Time // when each object appeared; zero for those of the first reading
	failures int
}

// update takes a reading that began in epoch, and reports whether routers have to learn of it.
func (c *cataloger) update(epoch uint64, r stored.Reading, err error, now time.Time) (changed bool) {
	next := edition{catalog.Catalog{Epoch: epoch, Objects: r.Objects}, r.MissedSince, c.current.vanished}
	if len(r.Objects) > maxObjects {
		err = fmt.Errorf("the server has more than %d routines and tables with triggers or other engines than InnoDB", maxObjects)
	}
	if err == nil {
		c.failures = 0
	} else {
		c.failures++
		if c.failures < catalogFailures {
			return false
		}
		next.Objects, next.Err = nil, err.Error()
	}
	changed = next.Err != c.current.Err || !slices.Equal(next.Objects, c.current.Objects)
	was := c.current.Epoch
	c.current = next
	if err == nil && (changed || c.noticed == nil) {
		c.notice(now)
	}
	if !r.MissedSince.IsZero() {
		c.current.vanished, changed = now, true
	}
	return changed || was != epoch
}

// notice records which objects have appeared and vanished.
func (c *cataloger) notice(now time.Time) {
	before := c.noticed
	c.noticed = map[catalog.Object]time.Time{}
	for _, o := range c.current.Objects {
		at, known := before[o]
		if !known && before != nil {
			at = now
		}
		c.noticed[o] = at
		delete(before, o)
	}
	for o, at := range before {
		if o.OnRead|o.OnWrite != 0 && at.After(c.current.vanished) {
			c.current.vanished = at
		}
	}
}

// watchCatalog also runs on replicas, so that little is left to read after a promotion. Without routers it sleeps.
func (s *Service) watchCatalog(ctx context.Context) {
	var c cataloger
	for {
		var poll <-chan time.Time
		if to := s.current(); len(to) > 0 {
			poll = time.After(routing.CatalogInterval)
			s.checkCatalog(ctx, &c, to)
			if c.failures > 0 && c.failures < catalogFailures {
				poll = time.After(catalogRetry)
			} else if c.failures > 0 {
				poll = time.After(routing.CatalogInterval)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-s.catalogDue:
		case <-poll:
		}
	}
}

func (s *Service) checkCatalog(ctx context.Context, c *cataloger, to []*router) {
	var epoch uint64
	if e := s.writable.Load(); e != nil {
		epoch = *e
	}
	limited, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	reading, err := s.readCatalog(limited, epoch != 0 && (epoch != c.current.Epoch || c.current.Err != ""))
	if ctx.Err() != nil ||
		epoch == c.current.Epoch && (errors.Is(err, mysqlctl.ErrNotRunning) || conn.LostConnection(err) || errors.As(err, new(*net.OpError))) {
		return // routers need the last catalog of a primary that has crashed
	}
	changed := c.update(epoch, reading, err, time.Now())
	if epoch == 0 || epoch != c.current.Epoch {
		return
	}
	if changed && err != nil {
		s.env.Log.Warn("routers cannot tell what stored programs do, and may close more sessions at a crash", "err", err)
	}
	for _, r := range to {
		r.queueCatalog(c.current, changed)
	}
}

func (s *Service) readFromMysqld(ctx context.Context, complete bool) (stored.Reading, error) {
	n := s.env.Node()
	if n == nil || n.Admin == nil || s.env.InMaintenance() {
		return stored.Reading{}, mysqlctl.ErrNotRunning
	}
	return n.Admin.Primary.ReadCatalog(ctx, complete)
}
