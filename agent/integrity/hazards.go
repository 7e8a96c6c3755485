// This file repeats the checks of `ha doctor` for what breaks replication silently, and reports the findings.

package integrity

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// hazardsEvery is the shortest interval between two searches for hazards.
	hazardsEvery = 30 * time.Second
	// hazardsRest is how many times longer than a search the pause after it is. A search reads every table's definition.
	hazardsRest = 100
)

// hazardCheck repeats the checks of `ha doctor` for the hazards that break replication without an error.
type hazardCheck struct {
	find func(ctx context.Context, codes ...string) ([]mysqlctl.Problem, error)
	log  *slog.Logger

	due     time.Time
	primary bool // the last search was made as the primary

	mu    sync.Mutex
	found []raftfsm.Problem
}

func (svc *service) hazardLoop(ctx context.Context) {
	for wait.Idle(ctx, verifyEvery) == nil {
		if svc.LastReport().Mysqld == raftfsm.MysqldRunning {
			s := svc.Cluster.CachedState()
			svc.hazards.step(ctx, s.Primary == svc.ID && s.Phase == raftfsm.PhaseSettled)
		}
	}
}

// step searches if a search is due or the node's role has changed. Only the primary searches its tables. If a
// search fails, the earlier findings for the same role remain.
func (c *hazardCheck) step(ctx context.Context, primary bool) {
	began, sameRole := time.Now(), primary == c.primary
	if sameRole && began.Before(c.due) {
		return
	}
	codes := []string{coded.CodeNotUpgraded}
	if primary {
		codes = append(codes, coded.CodeVersionedByID, coded.CodeUnloggedSequence)
	}
	found, err := c.find(ctx, codes...)
	c.primary, c.due = primary, time.Now().Add(max(hazardsEvery, hazardsRest*time.Since(began)))
	if err != nil && ctx.Err() == nil {
		c.log.Warn("cannot check the tables for hazards", "err", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil && sameRole && len(found) < len(c.found) {
		return
	}
	c.found = nil
	for _, p := range found {
		c.found = append(c.found, raftfsm.Problem{Code: p.Code, Text: p.Text})
	}
}

func (c *hazardCheck) problems() []raftfsm.Problem {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.found
}
