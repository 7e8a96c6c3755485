package lab_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab"
	"ha/mysqlctl/process"
	"ha/raftfsm"
)

//ha:run mysql=ci suite=lab-fast alone
//ha:run mariadb=long alone
//ha:run mysql=release alone -all
func TestProcess(t *testing.T) { strikeAll(t, "Process") }

func init() {
	groups["Process"] = append([]fault{
		// The agent restarts mysqld within 2 s.
		{name: "mysqld of the primary killed", quick: true, moves: moved, direct: 2 * time.Second, vip: 2 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		// That server commits unacknowledged transactions, so it may have to be rebuilt.
		{name: "mysqld of the primary killed and started without the agent", moves: moved, direct: 3 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			argv := s.commandLine(st.Primary)
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.must(s.host(st.Primary).Start(argv...))
			s.takenOver(st.Primary, at, 20*time.Second)
			s.endLoser(st.Primary, argv)
		}},
		{name: "mysqld of the primary dies again and again", moves: moved, direct: 4 * time.Second, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			for time.Since(at) < 10*time.Second {
				s.host(st.Primary).Signal(lab.Mysqld, unix.SIGKILL)
				s.wait(200 * time.Millisecond)
			}
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
		{name: "agent of the primary killed, systemd starts it", direct: time.Second, vip: time.Second, inject: func(s *scene, st api.Status) {
			s.kill(st.Primary, lab.Agent)
			s.wait(7 * time.Second)
		}},
		{name: "agent of the primary killed for good", quick: true, moves: moved, direct: 4 * time.Second, inject: func(s *scene, st api.Status) {
			h := s.host(st.Primary)
			at := time.Now()
			s.must(h.HoldAgent())
			s.kill(st.Primary, lab.Agent)
			s.noVIP(st.Primary, at)
			s.takenOver(st.Primary, at, 20*time.Second)
			s.must(s.Grow(100, 20*time.Second))
			s.must(h.StartAgent())
		}},
		{name: "agent of the primary frozen for good", moves: moved, direct: 4 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			thaw := s.freeze(st.Primary, lab.Agent)
			s.noVIP(st.Primary, at)
			s.takenOver(st.Primary, at, 20*time.Second)
			s.must(s.Grow(100, 20*time.Second))
			thaw()
		}},
		// TestBubbleDeadlines in package agent limits the outage.
		{name: "agents of all killed at once", inject: func(s *scene, _ api.Status) {
			for _, h := range s.Hosts {
				h.Signal(lab.Agent, unix.SIGKILL)
			}
			s.wait(8 * time.Second)
		}},
		{name: "mysqld of the primary frozen", moves: moved, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			thaw := s.freeze(st.Primary, lab.Mysqld)
			s.takenOver(st.Primary, at, 20*time.Second)
			thaw()
		}},
		{name: "host of the primary frozen", moves: moved, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			thaw := s.freeze(st.Primary, lab.Mysqld, lab.Agent)
			s.takenOver(st.Primary, at, 20*time.Second)
			s.noVIP(st.Primary, at)
			thaw()
		}},
		{name: "host of the primary loses power", quick: true, moves: moved, direct: 5 * time.Second, vip: 5 * time.Second, inject: func(s *scene, st api.Status) {
			waits := s.blockedClient(s.Clients[1].Name)
			s.wait(3 * time.Second) // let the other agents learn of that client
			at := time.Now()
			s.must(s.host(st.Primary).PowerOff())
			s.takenOver(st.Primary, at, 20*time.Second)
			s.awaitDisconnect(waits, at)
			s.must(s.Grow(100, 20*time.Second))
		}},
		{name: "host of the primary loses power for a moment", moves: moved, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			s.must(s.host(st.Primary).PowerOff())
			s.must(s.host(st.Primary).On())
		}},
		{name: "host of a replica loses power", direct: 3 * time.Second, vip: 3 * time.Second, inject: func(s *scene, st api.Status) {
			s.must(s.replica(st).PowerOff())
			s.wait(5 * time.Second)
		}},
		{name: "all hosts lose power", moves: maybe, recovery: 60 * time.Second, inject: func(s *scene, _ api.Status) {
			s.must(s.PowerOff(s.Hosts...))
			for _, h := range s.Hosts {
				s.must(h.On())
			}
		}},
		// The primary has every row on its disk. Only while it stays off do the rows depend on the ackers' syncs.
		{name: "all hosts lose power, and the primary stays off", quick: true, moves: moved, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			s.must(s.PowerOff(s.Hosts...))
			s.resumeWithout(st.Primary)
		}},
		{name: "the primary and its only acker lose power, and the primary stays off", moves: moved, recovery: 60 * time.Second, inject: func(s *scene, st api.Status) {
			others := s.others(st.Primary)
			acker, rest := others[len(others)-1], others[:len(others)-1]
			s.must(s.Lose(both(st.Primary, rest, mysqlPort)...))
			s.must(s.Grow(50, 10*time.Second))
			s.must(s.PowerOff(s.host(st.Primary), s.host(acker)))
			s.resumeWithout(st.Primary)
		}},
		{name: "coordinator's host loses power while the epoch is being closed", moves: maybe, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
			s.kill(st.Primary, lab.Mysqld)
			s.must(s.host(st.Coordinator).PowerOff())
			s.wait(5 * time.Second)
		}},
		{name: "candidate's host loses power while it is promoted", moves: maybe, direct: 10 * time.Second, inject: func(s *scene, st api.Status) {
			ask := st.Primary // the primary's agent survives
			s.kill(st.Primary, lab.Mysqld)
			candidate := s.phase(raftfsm.PhasePromote, ask)
			s.must(s.host(candidate).PowerOff())
			s.seen("%s was being promoted", candidate)
			s.wait(5 * time.Second)
		}},
		{name: "a replica's agent restarted in the middle of a failover", moves: moved, direct: 8 * time.Second, inject: func(s *scene, st api.Status) {
			at := time.Now()
			s.kill(st.Primary, lab.Mysqld)
			s.kill(s.replica(st).Name, lab.Agent)
			s.takenOver(st.Primary, at, 20*time.Second)
		}},
	}, phaseFaults...)
}

// resumeWithout switches all hosts on but the old primary, and waits until one of them has taken over.
func (s *scene) resumeWithout(old string) {
	s.Helper()
	at := time.Now()
	for _, name := range s.others(old) {
		s.must(s.host(name).On())
	}
	s.takenOver(old, at, time.Minute)
}

// endLoser kills the second of two mysqlds started at once: the one that is not in the PID file
// and waits for the other's locks.
func (s *scene) endLoser(host string, argv []string) {
	s.Helper()
	h, path := s.host(host), ""
	for _, arg := range argv {
		if v, ok := strings.CutPrefix(arg, "--pid-file="); ok {
			path = v
		}
	}
	s.eventually(20*time.Second, "one mysqld on "+host, func() (bool, string) {
		text, err := os.ReadFile(h.Path(path))
		winner := regexp.MustCompile(`(?m)^NSpid:.*\t` + strings.TrimSpace(string(text)) + "$")
		var rest []int
		pids := h.PIDs(lab.Mysqld)
		for _, pid := range pids {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			if !winner.Match(status) {
				rest = append(rest, pid)
			}
		}
		if err != nil || len(text) == 0 || len(rest) == len(pids) {
			return false, fmt.Sprint("none of ", pids, " is ready; ", err)
		}
		for _, pid := range rest {
			s.must(unix.Kill(pid, unix.SIGKILL))
			s.seen("a second server waited for the locks of the first")
		}
		return len(rest) == 0, fmt.Sprint(pids)
	})
}

// commandLine returns the command line of a host's mysqld, without the init file, which the agent has removed by now.
func (s *scene) commandLine(host string) []string {
	s.Helper()
	pids := s.host(host).PIDs(lab.Mysqld)
	if len(pids) != 1 {
		s.Fatalf("%d servers on %s", len(pids), host)
	}
	argv, err := process.CommandLine(pids[0])
	s.must(err)
	return slices.DeleteFunc(argv, func(arg string) bool { return strings.HasPrefix(arg, "--init-file=") })
}
