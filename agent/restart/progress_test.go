package restart

import (
	"testing"
	"time"

	"ha/raftfsm"
)

func TestProgress(t *testing.T) {
	const up, down = raftfsm.MysqldRunning, raftfsm.MysqldDown
	type states = []raftfsm.MysqldState
	for name, c := range map[string]struct {
		stage raftfsm.RestartStage
		age   time.Duration
		seen  states
		want  raftfsm.RestartStage
	}{
		"stopping":           {raftfsm.Restarting, time.Minute, states{up, down}, raftfsm.Restarting},
		"stalled":            {raftfsm.Restarting, raftfsm.ProgressLimit, states{down}, ""},
		"a late report":      {raftfsm.Restarted, 0, states{down, up}, raftfsm.Restarted},
		"a crash afterwards": {raftfsm.Restarted, 0, states{up, down, up}, ""},
	} {
		p := progress{stage: c.stage, since: time.Now().Add(-c.age)}
		var got raftfsm.RestartStage
		for _, mysqld := range c.seen {
			got = p.observe(mysqld)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
