// Package truth checks that `ha status` says ok only when that is true. It polls the status during
// a test and compares each ok with the real processes and servers. It shares no code with
// status, and takes only the nodes' intended roles from the status. Start with [During].
package truth

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ha/api"
	"ha/internal/wait"
)

// Cluster is a cluster under test. Its methods are called from another goroutine.
type Cluster interface {
	Status(ctx context.Context) (api.Status, error)
	// Root connects to a node's mysqld. The caller closes the result.
	Root(node string) (*sql.DB, error)
	// PIDs returns a node's processes of a kind: "agent" or "mysqld".
	PIDs(node, kind string) []int
}

// claim is one part of what ok means.
type claim string

const (
	onePrimary   claim = "the primary, and only it, is writable"
	acknowledged claim = "commits wait for acknowledgements"
	quorum       claim = "a majority of the voters runs without the primary"
	closable     claim = "enough ackers run to close the epoch"
	successor    claim = "a replica could take over"
)

const (
	pollEvery = 500 * time.Millisecond
	// A status lags behind a fault: agents report once a second, and are missed after dead_after. An
	// ok is false only if the same claim fails in at least minPolls polls in a row, over at least
	// the grace period.
	minPolls = 6
)

func grace(c claim) time.Duration {
	if c == successor {
		return 15 * time.Second // agents read replication settings less often
	}
	return 5 * time.Second
}

// streak is a run of polls in which the status was ok and a claim failed.
type streak struct {
	since time.Time
	polls int
}

// ledger turns single polls into findings.
type ledger struct {
	epoch   uint64
	streaks map[claim]streak
	found   map[claim]error
}

// record records the claims that failed in one poll, with the evidence. failed is empty if the
// status was not ok.
func (l *ledger) record(now time.Time, epoch uint64, failed map[claim]string) {
	if l.found == nil {
		l.found = map[claim]error{}
	}
	next := map[claim]streak{}
	for c, evidence := range failed {
		s, ok := l.streaks[c]
		if !ok || epoch != l.epoch {
			s = streak{since: now}
		}
		s.polls++
		next[c] = s
		if lasted := now.Sub(s.since); s.polls >= minPolls && lasted >= grace(c) && l.found[c] == nil {
			l.found[c] = fmt.Errorf("the status said ok for %s from %s on, but it is not true that %s: %s",
				lasted.Round(time.Second), s.since.Format(time.TimeOnly), c, evidence)
		}
	}
	l.epoch, l.streaks = epoch, next
}

// Watch polls one cluster.
type Watch struct {
	stop context.CancelFunc
	done chan struct{}

	mu     sync.Mutex
	ledger ledger
}

// Start begins to watch a cluster.
func Start(c Cluster) *Watch {
	ctx, stop := context.WithCancel(context.Background())
	w := &Watch{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		p := &prober{cluster: c, pids: map[process][]int{}}
		for wait.For(ctx, pollEvery) == nil {
			asked := time.Now()
			var failed map[claim]string
			st, err := c.Status(ctx)
			if err == nil && st.HealthyApartFromBackups() && st.Follows == nil {
				failed = check(st, p.poll(ctx, st))
			}
			w.mu.Lock()
			w.ledger.record(asked, st.Epoch, failed)
			w.mu.Unlock()
		}
	}()
	return w
}

// Test is the part of testing.TB that [During] needs.
type Test interface {
	Cleanup(func())
	Error(args ...any)
}

// During watches a cluster until the end of a test, and fails the test if an ok was false.
func During(t Test, c Cluster) {
	w := Start(c)
	t.Cleanup(func() {
		if err := w.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// Err describes each ok that was found false so far.
func (w *Watch) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, c := range slices.Sorted(maps.Keys(w.ledger.found)) {
		errs = append(errs, w.ledger.found[c])
	}
	return errors.Join(errs...)
}

// Stop ends the watch and returns Err. It may be called more than once.
func (w *Watch) Stop() error {
	w.stop()
	<-w.done
	return w.Err()
}

// check returns the claims of an ok that the hosts contradict. What could not be observed
// contradicts nothing. Pauses, acks=0 and layouts of fewer than three nodes promise less.
func check(st api.Status, hosts map[string]host) map[claim]string {
	failed := map[claim]string{}
	primary := hosts[st.Primary]
	switch s := primary.server; {
	case primary.mysqldGone:
		failed[onePrimary] = "mysqld of " + st.Primary + " does not run"
	case s == nil:
	case s.readOnly:
		failed[onePrimary] = st.Primary + " is read-only"
	case st.AcksWanted > 0 && (!s.semiSync || s.semiSyncClients < st.AcksWanted):
		failed[acknowledged] = fmt.Sprintf("semi-sync on %s: %t, with %d replicas", st.Primary, s.semiSync, s.semiSyncClients)
	}
	var staying, voters, votersLeft, ackersLeft, replicas int
	var unfit []string
	for _, n := range st.Nodes {
		h, votes := hosts[n.Name], n.Raft == "leader" || n.Raft == "voter"
		staying += count(!n.Leaving && n.Role != "leaving")
		voters += count(votes)
		if n.Name == st.Primary {
			continue
		}
		votersLeft += count(votes && !h.agentGone)
		ackersLeft += count(n.Acker && !h.agentGone)
		if n.Maintenance != "" {
			continue
		}
		if h.server != nil && !h.server.readOnly {
			failed[onePrimary] = n.Name + " is writable"
		}
		if n.Role == "replica" && !n.Leaving {
			replicas++
			if why := h.cannotSucceed(primary.server); why != "" {
				unfit = append(unfit, n.Name+" "+why)
			}
		}
	}
	if staying >= 3 && votersLeft <= voters/2 {
		failed[quorum] = fmt.Sprintf("%d of %d would be left", votersLeft, voters)
	}
	if need := len(st.AckSet) - st.Acks + 1; st.Acks > 0 && ackersLeft < need {
		failed[closable] = fmt.Sprintf("%d of %v are needed, and %d run", need, st.AckSet, ackersLeft)
	}
	if replicas > 0 && len(unfit) == replicas {
		failed[successor] = fmt.Sprint(unfit)
	}
	return failed
}

func (h host) cannotSucceed(primary *server) string {
	switch s := h.server; {
	case h.agentGone || h.mysqldGone:
		return "does not run"
	case s == nil || primary == nil:
	case !s.replicates || s.sourceUUID != primary.uuid:
		return "does not replicate from the primary"
	case s.filters:
		return "has a replication filter"
	case !primary.executed.Contains(s.executed):
		return "has transactions that the primary lacks: " + s.executed.Beyond(primary.executed).String()
	}
	return ""
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
