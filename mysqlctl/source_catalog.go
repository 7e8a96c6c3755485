package mysqlctl

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ha/internal/catalog"
	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/stored"
)

// catalogCopy is what has been read of the catalog.
type catalogCopy struct {
	mu     sync.Mutex
	pool   *conn.Pool // identifies the run of mysqld that reader follows
	reader *stored.Reader
}

// Catalog returns the objects of the routers' catalog. It also works on a replica.
func (s *Primary) Catalog(ctx context.Context) ([]catalog.Object, error) {
	r, err := s.ReadCatalog(ctx, true)
	return r.Objects, err
}

// ReadCatalog calls [stored.Reader.Read] on a session of its own. It fails if it has to wait a second for a lock.
func (s *Primary) ReadCatalog(ctx context.Context, complete bool) (r stored.Reading, err error) {
	known := &s.catalog
	for !known.mu.TryLock() {
		if err := wait.For(ctx, time.Millisecond); err != nil {
			return r, err
		}
	}
	defer known.mu.Unlock()
	p, err := s.conn.connected()
	if err != nil {
		return r, err
	}
	if known.pool != p {
		known.pool, known.reader = p, stored.NewReader(p.Flavor)
	}
	err = p.InBackground(ctx, func(c *conn.Session) (err error) {
		r, err = known.reader.Read(ctx, c.Read, complete)
		return err
	})
	if err != nil {
		return r, fmt.Errorf("read the triggers, views and routines: %w", err)
	}
	return r, nil
}
