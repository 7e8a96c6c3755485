// This file checks that a replay has applied each transaction as it was logged. See package applied.

package replay

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Recomputed returns the statements in a replay from have to want that may give other rows than they did on the primary.
// Call it before Apply, and pass counters to [Replayer.Renumbered] afterwards.
func (s *Replayer) Recomputed(have, want gtid.Set) (found []string, counters []binlog.Counter, err error) {
	seen := have
	for _, log := range s.logs() {
		if seen.Contains(want) { // the server's own relay logs follow, which may be encrypted
			break
		}
		scanner := binlog.GTIDScanner{Counters: counters}
		if err := scanner.Scan(log, func(g gtid.DomainGTID, _ bool) { seen = seen.Union(g.Through()) }); err != nil {
			return nil, nil, fmt.Errorf("read %s: %w", filepath.Base(log), err)
		}
		counters = slices.DeleteFunc(scanner.Counters, func(c binlog.Counter) bool { return have.Contains(c.Tx.GTID()) })
		for _, tx := range scanner.Recomputed {
			if !have.Has(tx.UUID, tx.Tag, tx.Number) {
				found = append(found, tx.String())
			}
		}
	}
	return found, counters, nil
}

// Renumbered returns the replayed statements that have numbered the rows of a table without a primary key.
func (s *Replayer) Renumbered(ctx context.Context, counters []binlog.Counter) (found []string, err error) {
	for _, c := range counters {
		keyless, err := s.applier.LacksPrimaryKey(ctx, c.Schema, c.Table)
		if err != nil {
			return nil, err
		}
		if keyless {
			found = append(found, c.Tx.String())
		}
	}
	return found, nil
}

// check watches one replay.
type check struct {
	*Replayer
	before   gtid.Set          // the transactions that preceded the replay
	repeated []gtid.DomainGTID // those that failed halfway in a MEMORY table, and are therefore logged twice
}

func (s *Replayer) newCheck(ctx context.Context) (*check, error) {
	before, err := s.applier.Flavor().Executed(ctx, s.applier.Querier())
	return &check{Replayer: s, before: before}, err
}

// stopped examines an applier that has stopped before the end.
func (c *check) stopped(ctx context.Context) error {
	fl, ok := c.applier.Flavor().(flavor.Privileged)
	if !ok {
		return nil
	}
	a, err := c.applier.Flavor().ApplierStatus(ctx, c.applier.Querier())
	if err != nil {
		return err
	}
	ahead := a.Logged.Minus(a.Executed)
	if fl.RefusedAtStart(a.Error) && !ahead.IsEmpty() {
		return appliedDifferently(ahead.Latest()[0], a.Applied)
	}
	c.repeated = append(c.repeated, a.Logged.Pending(a.Applied).Latest()...)
	return nil
}

// finished examines an applier that was stopped at the end.
func (c *check) finished(ctx context.Context) error {
	if _, ok := c.applier.Flavor().(flavor.Privileged); !ok {
		return nil
	}
	a, err := c.applier.Flavor().ApplierStatus(ctx, c.applier.Querier())
	if err != nil {
		return err
	}
	if ahead := a.Logged.Minus(a.Executed); !ahead.IsEmpty() {
		return appliedDifferently(ahead.Latest()[0], a.Applied)
	}
	if a.EnforcesOrder { // the applier would have refused a GTID that was used up
		return nil
	}
	return c.findReused()
}

func (c *check) findReused() error {
	files, err := c.applier.BinlogFiles()
	if err != nil {
		return err
	}
	var found error
	for _, name := range files {
		err := new(binlog.GTIDScanner).Scan(name, func(g gtid.DomainGTID, reused bool) {
			if found != nil || !reused || c.before.Has(g.Parts()) || slices.Contains(c.repeated, g) {
				return
			}
			g.Number--
			found = appliedDifferently(g, g.Through())
		})
		if err != nil {
			return err
		}
	}
	return found
}

// appliedDifferently blames the last applied transaction in the domain of extra.
func appliedDifferently(extra gtid.DomainGTID, applied gtid.Set) error {
	cause := extra
	for _, g := range applied.Latest() {
		if g.Domain == extra.Domain {
			cause = g
		}
	}
	return fmt.Errorf("%w: transaction %s has made other changes than it did on the primary, as ALTER TABLE with NEXTVAL does: "+
		"restore to a point before it, or from a backup that was taken after it", mysqlctl.ErrApplier, cause)
}
