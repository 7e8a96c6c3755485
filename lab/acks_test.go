package lab_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/internal/wait"
	"ha/lab"
	"ha/lab/load"
)

// maxAgentDelay is how long the failure of a replica's agent may delay a commit.
const maxAgentDelay = time.Second

// agentFaults are the ways in which an agent fails and returns.
var agentFaults = map[string]func(*scene, *lab.Host){
	"frozen": func(s *scene, h *lab.Host) {
		defer s.freeze(h.Name, lab.Agent)()
		s.wait(7 * time.Second) // longer than the lease
	},
	"killed":    func(s *scene, h *lab.Host) { s.restartAgent(h, unix.SIGKILL) },
	"restarted": func(s *scene, h *lab.Host) { s.restartAgent(h, unix.SIGTERM) },
}

// While another host can acknowledge, clients do not notice the failure of a replica's agent.
func TestReplicaAgentDelaysNoCommit(t *testing.T) {
	for witnesses, name := range []string{"three data hosts", "a witness that keeps the log"} {
		t.Run(name, func(t *testing.T) {
			useLab(t, func(o *lab.Options) { o.Hosts, o.Witnesses, o.KeepLog = 3-witnesses, witnesses, true })
			strikeReplicaAgent(t, "frozen", "killed", "restarted")
		})
	}
}

// The agent of the only acker hands over to its mysqld before it stops (L3).
func TestOnlyAckerAgentRestarts(t *testing.T) {
	useLab(t, func(o *lab.Options) { o.Hosts, o.Witnesses, o.KeepLog = 2, 1, false })
	strikeReplicaAgent(t, "restarted")
}

// crashWindow is how long an agent must have run for its next crash to count as a single one. After two crashes in a row,
// it leaves the acknowledgements to mysqld for that long.
const crashWindow = 15 * time.Second

// strikeReplicaAgent injects each of these agentFaults into an agent that is the coordinator, and into one that is not.
func strikeReplicaAgent(t *testing.T, faults ...string) {
	for _, name := range faults {
		for _, role := range []string{"coordinator", "follower"} {
			t.Run(role+" "+name, func(t *testing.T) {
				var h *lab.Host
				runFault(t, "Process", fault{
					name: t.Name(),
					before: func(s *scene, _ api.Status) {
						if name == "killed" && role == "follower" { // the former coordinator may be struck again
							s.wait(crashWindow)
						}
						h = s.replicaThatCoordinates(role == "coordinator")
					},
					inject: func(s *scene, st api.Status) { s.unnoticed(st.Primary, func() { agentFaults[name](s, h) }) },
				})
			})
		}
	}
}

// replicaThatCoordinates returns a replica that is the coordinator, or one that is not. It restarts coordinators until there is one.
func (s *scene) replicaThatCoordinates(want bool) *lab.Host {
	s.Helper()
	// Any of three agents may win an election, and only one of them may fit. The chance that 30 elections miss it is 5 in a million.
	const elections = 30
	for range elections {
		st, err := s.AwaitHealthy(s.Context(), time.Minute)
		s.must(err)
		for _, name := range replicas(st) {
			if (name == st.Coordinator) == want {
				return s.host(name)
			}
		}
		s.restartAgent(s.host(st.Coordinator), unix.SIGTERM)
		s.must(s.AwaitSettings(s.Context()))
	}
	s.Fatal("restarts do not move the coordinator")
	return nil
}

// restartAgent ends an agent with a signal, and waits until the next one responds.
func (s *scene) restartAgent(h *lab.Host, sig unix.Signal) {
	s.Helper()
	old := h.PIDs(lab.Agent)
	if h.Signal(lab.Agent, sig) == 0 {
		s.Fatalf("no agent on %s", h.Name)
	}
	s.eventually(30*time.Second, "a new agent on "+h.Name, func() (bool, string) {
		if slices.Contains(h.PIDs(lab.Agent), old[0]) {
			return false, "the old one runs"
		}
		_, err := s.Self(s.Context(), h.Name)
		return err == nil, fmt.Sprint(err)
	})
}

// unnoticed checks that every commit succeeds, in time and acknowledged, from a fault until the agents acknowledge again.
func (s *scene) unnoticed(primary string, strike func()) {
	s.Helper()
	ctx, stop := context.WithCancel(s.Context())
	defer stop()
	db, async := s.root(primary), make(chan error, 1)
	go func() { async <- watchSemiSync(ctx, db) }()
	began := time.Now()
	strike()
	s.must(s.AwaitSettings(ctx))
	s.must(load.Settle(ctx, s.Load))
	stop()
	if err := <-async; err != nil {
		s.Error(err)
	}
	ended := time.Now()
	s.eventually(10*time.Second, "every writer of the primary writes", func() (bool, string) {
		n := s.Load.WroteSince(ended)
		return n == 2+len(s.Clients), fmt.Sprint(n, " do") // two connect directly
	})
	acks := s.Acks(nil)
	for _, a := range acks {
		if a.At.After(began) && a.First.Before(a.Sent) {
			s.Errorf("the writer %q got an error for a row sent at %s", a.Server, a.First.Format(time.StampMilli))
		}
	}
	slowest := load.WorstWriter(acks, began, ended).Round(time.Millisecond)
	s.seen("slowest commit %s", slowest)
	if slowest > maxAgentDelay {
		s.Errorf("a commit took %s, more than %s, after the fault at %s", slowest, maxAgentDelay, began.Format(time.StampMilli))
	}
}

// watchSemiSync returns an error if the primary commits asynchronously before ctx ends. It polls, because the
// server counts no unacknowledged commits while semi-sync is disabled.
func watchSemiSync(ctx context.Context, primary *sql.DB) error {
	read := func(name string, into any) error {
		return primary.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_"+name+"'").Scan(new(string), into)
	}
	var before, now int
	if err := read("no_tx", &before); err != nil {
		return err
	}
	for wait.For(ctx, 20*time.Millisecond) == nil {
		var status string
		switch err := errors.Join(read("status", &status), read("no_tx", &now)); {
		case ctx.Err() != nil:
		case err != nil:
			return err
		case status != "ON" || now != before:
			return fmt.Errorf("semi-sync is %s at %s, with %d unacknowledged commits", status, time.Now().Format(time.StampMilli), now-before)
		}
	}
	return nil
}
