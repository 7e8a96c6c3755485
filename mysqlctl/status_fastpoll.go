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
	// cacheMaxAge is how long a cached status is used; replicaCacheMaxAge applies on a replica, where
	// staleness matters less.
	cacheMaxAge        = 1500 * time.Millisecond
	replicaCacheMaxAge = 3 * time.Second
	// fullPollPeriod is how long every poll reads the full status after a change.
	fullPollPeriod = 5 * time.Second
	// maxSourceSilence is how long the source may be silent before the full status is read: it may be
	// sending a large event, or be dead.
	maxSourceSilence = 400 * time.Millisecond
)

// statusCache implements the fast poll. A full Status reads some two hundred values. A fast poll reads
// only a summary, the GTID sets and the server's state, and reuses the cached status if that allows.
type statusCache struct {
	mu      sync.Mutex
	status  Status
	at      time.Time      // when status was read in full; zero if invalidated
	summary flavor.Summary // from the last poll
	flows   bool           // transactions arrived between the last two polls
	changed time.Time      // when anything other than the GTID sets last changed

	replicas []DumpThread // from the last full status
}

// invalidate drops the cache after a change that the summary may not show.
func (g *statusCache) invalidate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at, g.changed = time.Time{}, time.Now()
}

// observeReplicas invalidates the cache if the attached replicas have changed. The summary does not show
// them, and a replica that has just left often returns a moment later.
func (g *statusCache) observeReplicas(now []DumpThread) {
	g.mu.Lock()
	same := slices.Equal(now, g.replicas)
	g.replicas = slices.Clone(now)
	g.mu.Unlock()
	if !same {
		g.invalidate()
	}
}

type fastPollKey struct{}

// WithFastPoll lets [Server.Status] use a fast poll, for frequent callers. A change that this agent did not
// make and that involves no transaction may be seen up to two seconds late.
func WithFastPoll(ctx context.Context) context.Context {
	return context.WithValue(ctx, fastPollKey{}, true)
}

// IsFastPoll reports whether ctx comes from [WithFastPoll].
func IsFastPoll(ctx context.Context) bool { return ctx.Value(fastPollKey{}) != nil }

func (s *statusMonitor) fastPoll(ctx context.Context) (Status, error) {
	g := &s.cache
	g.mu.Lock()
	restless := time.Since(g.changed) < fullPollPeriod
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
		return s.readStatus(ctx) // the full query reports the error
	}
	if st, ok := g.update(now, s.progress.currentAge); ok {
		return st, nil
	}
	began := time.Now()
	st, err := s.readStatus(ctx)
	if err != nil {
		return st, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.changed.Before(began) {
		g.status, g.summary, g.at = st, now, began
	}
	return st, nil
}

// update returns the cached status updated from a summary, and whether it may be used.
func (g *statusCache) update(now flavor.Summary, again func(flavor.Arrival) time.Duration) (Status, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now.State != g.summary.State {
		if g.summary.State != "" {
			g.changed = time.Now()
		}
		return Status{}, false
	}
	flowed, flows := g.flows, now.Executed != g.summary.Executed || now.Received != g.summary.Received
	g.summary, g.flows = now, flows
	st, lasts := g.status, cacheMaxAge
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
		if lasts = replicaCacheMaxAge; c.HeartbeatAge > maxSourceSilence {
			return st, false
		}
		st.Replica = &c
	}
	// The summary does not show waiting commits, which may be why no transactions arrive.
	return st, time.Since(g.at) <= lasts && (flows || !flowed && st.Waiting == 0)
}
