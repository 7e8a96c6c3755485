// This file fills a gap before the server's oldest log from another server, as is needed after a rebuild.

package archive

import (
	"context"
	"fmt"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// fill archives the transactions that precede the server's oldest log, from another server. The server of a rebuilt
// node begins with the donor's position, which the old data may never have reached. filled is false if no server
// sent them; the store may then end inside a transaction, and has to be reopened. err is an error of the archive.
func (a *Archive) fill(ctx context.Context, have gtid.Set) (filled bool, err error) {
	limited, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	_, purged, unsent := a.cfg.Source.History(limited)
	if unsent == nil {
		unsent = a.cfg.Fill(ctx, have, purged, func(s binlog.Event) error {
			err = a.event(ctx, s)
			return err
		})
	}
	if unsent == nil {
		unsent = a.lacks(purged) // a copy that breaks off between two transactions ends like a complete one
	}
	if unsent != nil {
		a.cfg.Log.Debug("cannot fill the gap in the archive", "err", unsent)
		return false, err
	}
	a.cfg.Log.Info("archived transactions from another member, because this server's binary logs lack them", "transactions", purged.Beyond(have))
	return true, failed(a.sync())
}

// lacks returns an error unless the store holds all of set.
func (a *Archive) lacks(set gtid.Set) error {
	has, err := a.store.Set()
	if rest := set.Beyond(has); err == nil && !rest.IsEmpty() {
		return fmt.Errorf("the copy ended without %s", rest)
	}
	return err
}

// gapTimeout is how long a temporary archive waits for a member that has the missing transactions.
const gapTimeout = time.Minute

// skipGap makes a temporary archive continue at the server's oldest log. The planner sees the gap in the GTID sets.
func (a *Archive) skipGap(ctx context.Context) (skipped bool, err error) {
	if a.gapSince.IsZero() {
		a.gapSince = time.Now()
	}
	if !a.cfg.Temporary || time.Since(a.gapSince) < gapTimeout || !a.store.AtBoundary() {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	_, purged, err := a.cfg.Source.History(ctx)
	if err != nil {
		return false, err
	}
	have, err := a.store.Set()
	if err != nil {
		return false, failed(err)
	}
	a.cfg.Log.Warn("the archive continues after a gap, because no member's binary logs have these transactions", "transactions", purged.Beyond(have))
	a.beginsAt(have.Union(purged))
	return true, failed(a.store.ContinueAfter(a.store.End(), have.Union(purged), a.store.LastCommit()))
}

func (a *Archive) beginsAt(set gtid.Set) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.status.begin = set
}
