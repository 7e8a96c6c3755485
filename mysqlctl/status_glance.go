package mysqlctl

import (
	"context"
	"slices"
	"sync"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

const (
	// glanceLasts is how old what a glance does not read may be; replicaLasts is that of a replica, where
	// less of it matters.
	glanceLasts  = 1500 * time.Millisecond
	replicaLasts = 3 * time.Second
	// stirredFor is for how long after a change everything is read again and again.
	stirredFor = 5 * time.Second
	// soundless is for how long nothing may come from the source: a large event may be on its way, or it
	// is dead.
	soundless = 400 * time.Millisecond
)

// A Status reads some two hundred values. A glance reads the few that change whenever anything does: which
// transactions there are, and in what state the server is. Only if that changes everything is read.
type glance struct {
	mu      sync.Mutex
	status  Status
	at      time.Time      // when all of status was read; zero: not since something changed
	signs   flavor.Summary // as they were before that, or at the last glance
	flows   bool           // transactions came between the last two glances
	stirred time.Time      // when something but transactions last changed

	replicas []DumpThread // as last read, by whomever
}

// stir says that something is changing which the signs may not show.
func (g *glance) stir() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at, g.stirred = time.Time{}, time.Now()
}

// sawReplicas takes who replicates from the server, whenever that was read. It is in none of the signs, and
// one that has just left is often back in a moment.
func (g *glance) sawReplicas(now []DumpThread) {
	g.mu.Lock()
	same := slices.Equal(now, g.replicas)
	g.replicas = slices.Clone(now)
	g.mu.Unlock()
	if !same {
		g.stir()
	}
}

type glancing struct{}

// Glancing has [Server.Status] make do with a glance, for those who ask again and again: what this agent
// did not change, and comes with no transaction, may be up to two seconds old.
func Glancing(ctx context.Context) context.Context { return context.WithValue(ctx, glancing{}, true) }

// Glances says that it was asked for with [Glancing].
func Glances(ctx context.Context) bool { return ctx.Value(glancing{}) != nil }

func (s *statusMonitor) glanceAt(ctx context.Context) (Status, error) {
	g := &s.glance
	g.mu.Lock()
	restless := time.Since(g.stirred) < stirredFor
	g.mu.Unlock()
	if restless {
		return s.readStatus(ctx)
	}
	fl, err := s.conn.flavor()
	if err != nil {
		return Status{}, err
	}
	now, err := fl.Summary(ctx, s.conn.read)
	if err != nil {
		return s.readStatus(ctx) // which says what is wrong
	}
	if st, ok := g.with(now, s.progress.again); ok {
		return st, nil
	}
	began := time.Now()
	st, err := s.readStatus(ctx)
	if err != nil {
		return st, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stirred.Before(began) {
		g.status, g.signs, g.at = st, now, began
	}
	return st, nil
}

// with gives the last status with what a glance has seen since, and whether that is all that there is to say.
func (g *glance) with(now flavor.Summary, again func(flavor.Arrival) time.Duration) (Status, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now.State != g.signs.State {
		if g.signs.State != "" {
			g.stirred = time.Now()
		}
		return Status{}, false
	}
	flowed, flows := g.flows, now.Executed != g.signs.Executed || now.Received != g.signs.Received
	g.signs, g.flows = now, flows
	st, lasts := g.status, glanceLasts
	if flows {
		var errs [2]error
		st.Executed, errs[0] = gtid.Parse(now.Executed)
		st.Received, errs[1] = gtid.Parse(now.Received)
		if errs != [2]error{} {
			return st, false
		}
		st.Waiting, st.WaitingFor = 0, 0 // what is executed is acknowledged
		g.status = st
	}
	if st.Replica != nil {
		c := *st.Replica
		c.HeartbeatAge = again(now.Arrival)
		if lasts = replicaLasts; c.HeartbeatAge > soundless {
			return st, false
		}
		st.Replica = &c
	}
	// Commits that wait are in none of the signs: they may be what stops others from coming.
	return st, time.Since(g.at) <= lasts && (flows || !flowed && st.Waiting == 0)
}
