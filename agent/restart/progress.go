// This file tracks a requested restart, so that the status can distinguish it from a failure.

package restart

import (
	"sync"
	"time"

	"ha/raftfsm"
)

// progress is the stage of the last requested restart.
type progress struct {
	mu      sync.Mutex
	stage   raftfsm.RestartStage
	since   time.Time
	running bool // a report has shown the new mysqld as running
}

func (p *progress) enter(stage raftfsm.RestartStage) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stage = stage
	p.since = time.Now()
	p.running = false
}

// observe returns the stage for a report. The restart is over once a stage has lasted too long, or the new mysqld exits.
func (p *progress) observe(mysqld raftfsm.MysqldState) raftfsm.RestartStage {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Since(p.since) >= raftfsm.ProgressLimit, p.running && (mysqld == raftfsm.MysqldDown || mysqld == raftfsm.MysqldStarting):
		p.stage = ""
	case p.stage == raftfsm.Restarted && mysqld == raftfsm.MysqldRunning:
		p.running = true
	}
	return p.stage
}
