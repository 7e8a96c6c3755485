package integrity

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/raftfsm"
)

//ha:package mysql=test mariadb=long mysql-9=release

func TestHazardCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := hazardCheck{log: slog.New(slog.DiscardHandler)}
		for _, step := range []struct {
			name                     string
			after, takes             time.Duration
			primary, exists, reports bool
			err                      error
		}{
			{name: "replica", exists: true},
			{name: "promoted", primary: true, exists: true, reports: true},
			{name: "not due", primary: true, reports: true},
			{name: "failed", after: hazardsEvery, primary: true, err: errors.New("timeout"), reports: true},
			{name: "repaired", after: hazardsEvery, takes: time.Second, primary: true},
			{name: "rests after a slow search", after: hazardsEvery, primary: true, exists: true},
			{name: "rested", after: hazardsRest * time.Second, primary: true, exists: true, reports: true},
			{name: "demoted", exists: true},
		} {
			c.find = func(_ context.Context, codes ...string) ([]mysqlctl.Problem, error) {
				time.Sleep(step.takes)
				if step.exists && slices.Contains(codes, coded.CodeUnloggedSequence) {
					return []mysqlctl.Problem{{Code: coded.CodeUnloggedSequence}}, nil
				}
				return nil, step.err
			}
			time.Sleep(step.after)
			c.step(t.Context(), step.primary)
			if got := raftfsm.HasProblem(&raftfsm.Report{Problems: c.problems()}, coded.CodeUnloggedSequence); got != step.reports {
				t.Errorf("%s: reported: %t", step.name, got)
			}
		}
	})
}
