// This file chooses the catalogs that the proxy gets.

package link

import (
	"time"

	"ha/api/routing"
	"ha/internal/catalog"
)

// catalogLag is how far the catalog of a connected primary may be behind.
const catalogLag = routing.CatalogInterval * 3 / 2

// catalogs follows the catalog from one primary to the next. It does no I/O.
type catalogs struct {
	cluster  string
	source   primary           // of the latest catalog
	oldAgent bool              // the source sends no catalogs
	from     *agent            // the connection that keeps it up to date, or nil
	syncedAt time.Time         // when it was last kept up to date
	due      []catalog.Catalog // not passed to the proxy yet
}

// learn takes an event that the topology has seen.
func (c *catalogs) learn(t *topology, e event, now time.Time) {
	if c.cluster != t.Cluster.ID || t.isLost(c.source.Node) { // epochs may be used again
		*c = catalogs{cluster: t.Cluster.ID, syncedAt: now}
	}
	v, reached := t.views[e.from.addr]
	switch m := e.Catalog; {
	case !reached:
		if e.from == c.from {
			c.from = nil
		}
	case v.Protocol == 0 && v.Writable > 0 && v.Writable >= c.source.Epoch && (v.Writable > c.source.Epoch || !c.oldAgent):
		c.source = primary{v.Writable, v.Node}
		c.from = nil
		c.oldAgent = true
		c.due = append(c.due, catalog.Catalog{Epoch: v.Writable, Err: errOldAgent.Error()})
	case m != nil && m.Epoch >= c.source.Epoch:
		interrupted := e.from != c.from || m.Epoch != c.source.Epoch
		if gap := now.Sub(c.syncedAt) + catalogLag; interrupted && m.Vanished > 0 && m.Vanished < gap {
			m.Missed = max(m.Missed, gap)
		}
		c.source = primary{m.Epoch, v.Node}
		c.from = nil
		c.oldAgent = false
		if m.Err == "" {
			c.from = e.from
		}
		c.due = append(c.due, m.Catalog)
	}
	if e.from == c.from && v.Writable == c.source.Epoch {
		c.syncedAt = now
	}
}

// deliver must be called after the proxy has the routes, which name the cluster.
func (c *catalogs) deliver(p Proxy) {
	for _, due := range c.due {
		p.SetCatalog(due)
	}
	c.due = nil
}
