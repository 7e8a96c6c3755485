package backups

import (
	"context"
	"maps"
	"sync"
	"time"

	"ha/backup"
	"ha/mysqlctl"
)

// behaviourEvery is how often the server's options are read although it has not restarted. That runs mysqld.
const behaviourEvery = 5 * time.Minute

// behaviour keeps the description of this node's server for the cluster's record, so that a restore gets the options that
// were set after the last backup.
type behaviour struct {
	admin *mysqlctl.Server // nil on a witness

	mu   sync.Mutex
	last *mysqlctl.Behaviour
	pid  int
	read time.Time
}

// current returns the latest description, or nil if there has been none.
func (b *behaviour) current(ctx context.Context) *mysqlctl.Behaviour {
	if b.admin == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	pid := b.admin.Process.PID()
	if pid == 0 {
		return b.last
	}
	ctx, cancel := context.WithTimeout(ctx, backup.RecordEvery/2)
	defer cancel()
	recent := pid == b.pid && time.Since(b.read) < behaviourEvery
	if recent && !b.tableVariablesChanged(ctx) {
		return b.last
	}
	if now, err := b.admin.Behaviour(ctx, time.Now().UTC().Year()); err == nil { // mysqld may still be starting
		b.last = &now
		b.pid = pid
		b.read = time.Now()
	}
	return b.last
}

// tableVariablesChanged reports whether new tables are shaped differently than last described. A restore has to warn of that
// until the next backup.
func (b *behaviour) tableVariablesChanged(ctx context.Context) bool {
	now, err := b.admin.Monitor.TableVariables(ctx)
	return err == nil && !maps.Equal(now, b.last.TableVariables)
}
