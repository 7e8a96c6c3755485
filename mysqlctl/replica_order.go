// This file decides whether MariaDB's applier refuses a GTID whose number is already in the binary log.

package mysqlctl

import (
	"context"
	"errors"
	"slices"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// In gtid_strict_mode, a replica's own FLUSH makes the applier fail at its next commit. That can leave a group commit
// half done, or a table altered without a GTID. So the mode is off while a replica simply follows the primary. Its own
// transactions still show in its executed set, as they do on MySQL.

// RelaxOrder lets the applier pass the server's own transactions. It does nothing unless the applier runs by GTID and has
// recorded the end of the binary log, because it might otherwise repeat a change that it has made.
func (s *Replica) RelaxOrder(ctx context.Context) error {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return nil
	}
	if err := s.applied.Check(ctx); err != nil {
		return err
	}
	if _, mismatched := s.Mismatch(); mismatched {
		return s.passUsedGTID(ctx, fl)
	}
	logged, _, err := fl.LogState(ctx, s.conn.read)
	if err != nil {
		return err
	}
	a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read) // waits for a commit that is logged
	if err != nil || a.Running == 0 || a.ByPosition || a.Error.Number != 0 {
		return err
	}
	_, applied, err := fl.LogState(ctx, s.conn.read)
	if err != nil || slices.ContainsFunc(logged.Latest(), func(g gtid.DomainGTID) bool { return !applied.Has(g.Parts()) }) {
		return err
	}
	return s.conn.exec(ctx, fl.EnforceOrder(false))
}

// passUsedGTID is RelaxOrder for a replica whose applier has used up the GTID of its next transaction. If the applier has
// already refused that transaction, it is started again.
func (s *Replica) passUsedGTID(ctx context.Context, fl flavor.Privileged) error {
	if err := s.conn.exec(ctx, fl.EnforceOrder(false)); err != nil {
		return err
	}
	a, err := s.applier(ctx)
	if err != nil || a.Running > 0 || a.Error.Number == 0 {
		return err
	}
	return s.startApplier(ctx)
}

// EnforceOrder undoes RelaxOrder.
func (s *Replica) EnforceOrder(ctx context.Context) error {
	if fl, ok := s.conn.flavor().(flavor.Privileged); ok {
		return s.conn.exec(ctx, fl.EnforceOrder(true))
	}
	return nil
}

// orderBeforeStart enforces the order before a start after which the applier may meet a transaction that it has logged.
// If the log is mismatched, the applier must pass the GTIDs in it instead, because their transactions are still to come.
func (s *Replica) orderBeforeStart(ctx context.Context) error {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return nil
	}
	a, err := s.conn.flavor().ApplierStatus(ctx, s.conn.read)
	if err != nil {
		return err
	}
	if err := s.orderDomainsBeforeStart(ctx, fl, a); err != nil {
		return err
	}
	if _, mismatched := s.Mismatch(); mismatched {
		return s.conn.exec(ctx, fl.EnforceOrder(false))
	}
	if !a.ByPosition && a.Error.Number == 0 {
		return nil
	}
	return s.EnforceOrder(ctx)
}

// recordOvertaken runs checkRepeatable before the applier starts, if a transaction of this server ends its log.
func (s *Replica) recordOvertaken(ctx context.Context) error {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok {
		return nil
	}
	logged, applied, err := fl.LogState(ctx, s.conn.read)
	self, _ := gtid.ServerIDOf(s.conn.lastInfo().UUID)
	if err != nil || !slices.ContainsFunc(logged.Latest(), func(g gtid.DomainGTID) bool { return g.ServerID == self && !applied.Has(g.Parts()) }) {
		return err
	}
	if err := s.checkRepeatable(ctx, true); !errors.Is(err, binlog.ErrNotRemovable) {
		return err
	}
	return nil
}
