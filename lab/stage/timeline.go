package stage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/raftfsm"
)

// Timeline collects the timing of the steps of failovers and switchovers.
type Timeline struct {
	steps []string // in order of first appearance
	after map[string][]time.Duration
}

// Note records the cluster's last change of primary.
func (t *Timeline) Note(ctx context.Context, st *Stage) error {
	client, err := st.client()
	if err != nil {
		return err
	}
	var got api.Events
	if _, err := client.Get(ctx, api.PathEvents+"?n=10", &got); err != nil {
		return err
	}
	for _, e := range slices.Backward(got.Events) {
		if e.Kind == raftfsm.CmdSettle {
			t.add(e.Steps)
			break
		}
	}
	return nil
}

func (t *Timeline) add(steps []raftfsm.Step) {
	if t.after == nil {
		t.after = map[string][]time.Duration{}
	}
	for _, s := range steps {
		if t.after[s.What] == nil {
			t.steps = append(t.steps, s.What)
		}
		t.after[s.What] = append(t.after[s.What], time.Duration(s.After)*time.Millisecond)
	}
}

func (t *Timeline) String() string {
	var b strings.Builder
	for _, what := range t.steps {
		fmt.Fprintf(&b, "  after %3d ms (p95 %3d ms) %s\n", Percentile(t.after[what], 50).Milliseconds(), Percentile(t.after[what], 95).Milliseconds(), what)
	}
	return b.String()
}
