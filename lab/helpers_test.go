package lab_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/internal/polltest"
	"ha/lab"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// others returns the data hosts other than name.
func (s *scene) others(name string) (out []string) {
	for _, h := range s.Hosts {
		if h.Name != name && (!h.Witness || *keeps) {
			out = append(out, h.Name)
		}
	}
	return out
}

// replica returns a replica, preferably not the coordinator.
func (s *scene) replica(st api.Status) *lab.Host {
	s.Helper()
	name := ""
	for _, n := range st.Nodes {
		if n.Role == "replica" && (name == "" || n.Name != st.Coordinator) {
			name = n.Name
		}
	}
	return s.host(name)
}

// wait sleeps for the duration of a fault.
func (s *scene) wait(d time.Duration) {
	s.Helper()
	select {
	case <-time.After(d):
	case <-s.Context().Done():
		s.Fatal(s.Context().Err())
	}
}

// root connects to a server as root until the test ends.
func (s *scene) root(host string) *sql.DB {
	s.Helper()
	db, err := s.Root(host)
	s.must(err)
	s.Cleanup(func() { db.Close() })
	return db
}

func (s *scene) exec(host string, stmts ...string) {
	s.Helper()
	db := s.root(host)
	for _, stmt := range stmts {
		if _, err := db.ExecContext(s.Context(), stmt); err != nil {
			s.Fatalf("%s on %s: %v", stmt, host, err)
		}
	}
}

// kill sends SIGKILL to a host's processes of a kind.
func (s *scene) kill(host, kind string) {
	s.Helper()
	if s.host(host).Signal(kind, unix.SIGKILL) == 0 {
		s.Fatalf("no %s on %s", kind, host)
	}
}

// freeze suspends processes until thaw or the end of the test, and waits until they are stopped.
func (s *scene) freeze(host string, kinds ...string) (thaw func()) {
	s.Helper()
	h := s.host(host)
	for _, kind := range kinds {
		if h.Signal(kind, unix.SIGSTOP) == 0 {
			s.Fatalf("no %s on %s", kind, host)
		}
	}
	thaw = sync.OnceFunc(func() {
		for _, kind := range kinds {
			h.Signal(kind, unix.SIGCONT)
		}
	})
	s.Cleanup(thaw)
	for _, kind := range kinds {
		polltest.Eventually(s.T, 10*time.Second, kind+" of "+host+" is stopped", func() bool { return mysqltest.AllStopped(h.PIDs(kind)...) })
	}
	return thaw
}

// acking returns the kinds of processes that must hang for a replica to receive and acknowledge nothing.
func acking() []string {
	if *byMysqld {
		return []string{lab.Mysqld}
	}
	return []string{lab.Mysqld, lab.Agent}
}

// count returns how often what occurs in the agents' logs.
func (s *scene) count(what string) (n int) {
	s.Helper()
	for _, h := range s.Hosts {
		text, err := os.ReadFile(h.AgentLog())
		s.must(err)
		n += strings.Count(string(text), what)
	}
	return n
}

// both returns packet losses in both directions between one host and others.
func both(one string, others []string, port int) (out []lab.Loss) {
	for _, o := range others {
		out = append(out, lab.Loss{From: one, To: o, Port: port}, lab.Loss{From: o, To: one, Port: port})
	}
	return out
}

// replicas returns the names of all replicas.
func replicas(st api.Status) (out []string) {
	for _, n := range st.Nodes {
		if n.Role == "replica" {
			out = append(out, n.Name)
		}
	}
	return out
}

// noVIP waits until a host has dropped the virtual IP by itself.
func (s *scene) noVIP(name string, since time.Time) {
	s.Helper()
	s.eventually(time.Until(since.Add(leaseOver)), name+" without virtual IP", func() (bool, string) {
		has, err := s.host(name).Addresses()
		return err == nil && !slices.Contains(has, lab.VIP), fmt.Sprint(has, err)
	})
	s.seen("virtual IP released after %s", time.Since(since).Round(100*time.Millisecond))
}

// phase waits until an agent sees the given phase, and returns the primary or the candidate.
func (s *scene) phase(want raftfsm.Phase, ask string) string {
	s.Helper()
	name := ""
	s.eventually(10*time.Second, "phase "+fmt.Sprint(want), func() (bool, string) {
		self, err := s.Self(s.Context(), ask)
		m, _ := self.State.Member(self.State.Primary)
		name = m.Name
		return err == nil && self.State.Phase == want, fmt.Sprint(self.State.Phase, err)
	})
	return name
}

// status returns the cluster's status as text, if available.
func (s *scene) status() string {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Second)
	defer cancel()
	st, err := s.Status(ctx)
	return fmt.Sprint(st.Health, " ", st.Doing, " ", st.Issues, " ", err)
}

// codes returns the codes of the issues in the status.
func (s *scene) codes() string {
	s.Helper()
	st, err := s.Status(s.Context())
	s.must(err)
	var codes []string
	for _, i := range st.Issues {
		codes = append(codes, i.Code)
	}
	slices.Sort(codes)
	return strings.Join(slices.Compact(codes), " ")
}
