package setup

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// A node that starts on a finished copy goes through several states in which it does not replicate.
func TestOnlyFailedCopiesEndTheWait(t *testing.T) {
	for holds, wantError := range map[string]bool{api.HoldsCopy: false, "it has its old data": true} {
		polls := 0
		rebuilds := func(context.Context, string, []string) (api.Rebuilds, error) {
			polls++
			result := api.RebuildStatus{Name: "b", Done: true, Holds: holds, Err: fmt.Sprint("reason ", polls)}
			return api.Rebuilds{Rebuilds: []api.RebuildStatus{result}}, nil
		}
		n := &node{Host: &Host{note: func(string) {}, rebuilds: rebuilds}}
		var failed failedCopies
		var err error
		for range maxFailedCopies {
			err = n.watchCopies(t.Context(), "b", &failed)
		}
		if (err != nil) != wantError {
			t.Errorf("%s: %v", holds, err)
		}
	}
}

func TestWaitEndsOnlyWithoutProgress(t *testing.T) {
	const period, attempt, copiesEnd = 30 * time.Second, 40 * time.Minute, 2 * time.Hour
	for name, tc := range map[string]struct {
		change func(m *api.NodeStatus, elapsed time.Duration)
		ends   time.Duration
	}{
		"it never replicates": {func(*api.NodeStatus, time.Duration) {}, stallTimeout},
		"mysqld keeps crashing": {func(m *api.NodeStatus, elapsed time.Duration) {
			if elapsed%period > period/2 {
				m.Mysqld = raftfsm.MysqldDown
			}
		}, stallTimeout},
		"long copies start again": {func(m *api.NodeStatus, elapsed time.Duration) {
			if elapsed < copiesEnd {
				percent := int64(elapsed % attempt * 100 / attempt)
				m.RebuildPercent = &percent
				m.Doing = fmt.Sprint("copying ", percent)
			}
		}, copiesEnd + stallTimeout},
	} {
		h := newTree(t, debian)
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			var notes []string
			h.note = func(text string) { notes = append(notes, text) }
			h.status = func(context.Context, string, []string) (api.Status, error) {
				m := api.NodeStatus{Name: "b", Agent: "up", Role: "replica", Mysqld: raftfsm.MysqldRunning}
				tc.change(&m, time.Since(start))
				return api.Status{Nodes: []api.NodeStatus{m}}, nil
			}
			h.rebuilds = func(context.Context, string, []string) (api.Rebuilds, error) {
				result := api.RebuildStatus{Name: "b", Done: true, Holds: api.HoldsCopy, Err: "it cannot connect"}
				return api.Rebuilds{Rebuilds: []api.RebuildStatus{result}}, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), tc.ends+period)
			defer cancel()
			_, err := (&node{Host: h.Host}).awaitMember(ctx)
			if took := time.Since(start); err == nil || !strings.Contains(err.Error(), "no progress") || took < tc.ends {
				t.Errorf("%s: after %v: %v", name, took, err)
			}
			if len(notes) != 1 || notes[0] != "b: it cannot connect" {
				t.Errorf("%s: the notes are %q", name, notes)
			}
		})
	}
}
