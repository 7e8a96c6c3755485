package lab_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/lab"
)

var starve = flag.Duration("starve", 0, "how long to starve all hosts of CPU time")

// TestStarvation checks that ha kills no server for being slow, and that the cluster recovers by itself. Where the
// agents are starved too, a primary may lose its lease and be fenced.
//
//ha:run mysql=release alone -starve=3m
func TestStarvation(t *testing.T) {
	if *starve == 0 {
		t.Skip("not asked for: make suite NAME=starvation")
	}
	for _, tt := range []struct {
		name, kind    string
		quota, period time.Duration
		busy          int // other processes that compete for each host's quota
	}{
		{"servers", lab.Mysqld, 5 * time.Millisecond, time.Second, 0},
		{"hosts", "", 10 * time.Millisecond, 100 * time.Millisecond, 80},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScene(t)
			t.Cleanup(endShared)
			before, err := s.AwaitHealthy(t.Context(), time.Minute)
			s.must(err)
			changes, rows := s.count("ack set changed"), s.Load.Count()
			var ends []func() error
			for _, h := range s.Hosts {
				if tt.busy > 0 { // they begin to spin once they are limited, and end with the starvation
					spin := fmt.Sprintf("sleep 3; for i in $(seq %d); do (while :; do :; done) & done; wait", tt.busy)
					s.must(h.Start("timeout", "-s", "KILL", fmt.Sprint(starve.Seconds()), "sh", "-c", spin))
					s.wait(time.Second)
				}
				end, err := h.Starve(tt.kind, tt.quota, tt.period)
				s.must(err)
				t.Cleanup(func() { _ = end() })
				ends = append(ends, end)
			}
			median := s.medianStatement(before.Primary, *starve)
			changes, rows = s.count("ack set changed")-changes, s.Load.Count()-rows
			for _, end := range ends {
				s.must(end())
			}
			ended := time.Now()
			_, err = s.AwaitHealthy(t.Context(), time.Minute)
			recovery := time.Since(ended)
			if err != nil {
				t.Error(err)
			}
			s.awaitAgentsAcknowledge()
			v, err := s.Check(context.WithoutCancel(t.Context()), time.Minute)
			if err != nil {
				t.Error(err)
			}
			epochs, slowKills := v.Status.Epoch-before.Epoch, s.count("reason=hung")+s.count("reason=not-sealed")
			t.Logf("for %s, a login and a statement took %s; %d rows were written; %d new epochs, %d changes of the ack set, %d kills as hung or unsealed, %d to fence; ok %s later; %s",
				*starve, median.Round(time.Millisecond), rows, epochs, changes, slowKills, s.count("reason=not-fenced"), recovery.Round(time.Second), v.Rows)
			switch {
			case slowKills > 0:
				t.Error("a slow server was killed")
			case tt.kind == lab.Mysqld && epochs > 0:
				t.Error("a slow primary was replaced")
			case changes > 4+int(*starve/(30*time.Second)):
				t.Error("the ack set kept changing")
			case median < time.Second: // last, because a server that was killed starts without the limit
				t.Error("the hosts were not slow enough to prove anything")
			}
			if t.Failed() {
				for _, h := range s.Hosts {
					text, _ := os.ReadFile(h.AgentLog())
					t.Logf("%s:\n%s", h.Name, strings.TrimSpace(string(text)))
				}
			}
		})
	}
}

// awaitAgentsAcknowledge waits for the next attempt of agents that could not log in to the starved primary, and have
// left the acknowledgements to mysqld. They pause for up to a minute.
func (s *scene) awaitAgentsAcknowledge() {
	s.eventually(time.Minute+5*time.Second, "the agents acknowledge again", func() (bool, string) {
		codes := s.codes()
		return !strings.Contains(codes, coded.CodeAgentAcks), codes
	})
}

// medianStatement logs in to a server and runs a simple statement, again and again for d, and returns the median time.
func (s *scene) medianStatement(host string, d time.Duration) time.Duration {
	db := s.root(host)
	db.SetMaxIdleConns(0)
	var times []time.Duration
	for end := time.Now().Add(d); time.Now().Before(end); s.wait(time.Second) {
		ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
		began := time.Now()
		if _, err := db.ExecContext(ctx, "SHOW GLOBAL STATUS"); err == nil || ctx.Err() != nil {
			times = append(times, time.Since(began))
		}
		cancel()
	}
	if len(times) == 0 {
		s.Fatalf("%s never answered", host)
	}
	slices.Sort(times)
	return times[len(times)/2]
}
