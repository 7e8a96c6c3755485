package link

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/api/routing"
)

// answerQuestions connects a to an agent that reports the commits of even connections as committed.
func answerQuestions(t *testing.T, a *agent) {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = near.Close() })
	go func() { _ = a.send(t.Context(), routing.ToAgent(near)) }()
	for conn := routing.ToRouter(far); ; {
		m, err := conn.Receive()
		if err != nil {
			return
		}
		for _, q := range slices.Backward(m.Questions) {
			a.resolved(routing.FromAgent{Answers: []routing.Answer{{ID: q.ID, Outcome: routing.Outcome{Committed: q.Connection%2 == 0}}}})
		}
	}
}

func TestResolve(t *testing.T) {
	for name, c := range map[string]struct {
		protocol, gtids int
		lost, back      bool
		want            error
	}{
		"many at once":               {protocol: 1},
		"long GTID sets":             {protocol: 1, gtids: 5000},
		"a GTID set that cannot fit": {protocol: 1, gtids: 100_000},
		"an old agent":               {want: errOldAgent},
		"it reconnects":              {protocol: 1, lost: true, back: true},
		"it stays away":              {protocol: 1, lost: true, want: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newAgent(nil, "a", nil, nil)
			open := func(m *routing.FromRouter) {
				a.hangUp, a.protocol, *m = func(error) {}, c.protocol, routing.FromRouter{}
			}
			a.queue(open)
			l, before := &Link{reached: map[string]*agent{"a": a}}, strings.Repeat("a", c.gtids)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var wg sync.WaitGroup
			var wrong atomic.Int64
			for id := range uint32(1500) {
				wg.Go(func() {
					got, err := l.Resolve(ctx, "a", routing.Commit{Connection: id, Before: before})
					if !errors.Is(err, c.want) || err == nil && got.Committed != (id%2 == 0) {
						wrong.Add(1)
					}
				})
			}
			if synctest.Wait(); c.lost {
				a.closed()
			}
			if c.back {
				a.queue(open)
			}
			go answerQuestions(t, a)
			synctest.Wait()
			if wg.Wait(); wrong.Load() > 0 {
				t.Errorf("%s: %d wrong results", name, wrong.Load())
			}
		})
	}
}
