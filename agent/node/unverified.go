// This file keeps a replica from being promoted if its last transactions have made its data unverified.

package node

import (
	"context"
	"fmt"

	"ha/internal/coded"
)

// reportIfUnverified ends an order on whose answer the coordinator may promote this server. If the data are unverified,
// the coordinator learns that first.
func (e *executor) reportIfUnverified(ctx context.Context) error {
	e.readied = false
	unverified, err := e.md.Replica.CheckApplied(ctx)
	if err != nil || !unverified {
		return err
	}
	if err := e.md.Replica.EnforceOrder(ctx); err != nil { // an operator may still promote it
		return err
	}
	if err := e.obs.Deliver(ctx); err != nil {
		return fmt.Errorf("report that this server's data are unverified: %w", err)
	}
	return nil
}

// refuseUnverifiedTarget makes a switchover fail with the given code if the data of its target are unverified.
func (e *executor) refuseUnverifiedTarget(ctx context.Context, code string) error {
	unverified, err := e.md.Replica.CheckApplied(ctx)
	if err != nil || !unverified {
		return err
	}
	e.obs.ReportNow(ctx)
	return coded.Refused(code, "the switchover target may not have the primary's rows: its data must be compared first")
}
