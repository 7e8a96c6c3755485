package lab_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"

	"ha/api"
	"ha/lab"
	"ha/lab/load"
)

// The steps (see [agent.Agent.Step]) at which the coordinator or the candidate crashes. With
// " host", its mysqld dies too.
var (
	coordinatorSteps = []string{"committed revoke", "answered seal", "committed promote", "answered promote", "committed settle"}
	candidateSteps   = []string{"stored promote host", "done promote host", "stored barrier host"} // writable from the second on
)

// stepTimeout limits recovery from such a crash.
const stepTimeout = 60 * time.Second

var phaseFaults = []fault{
	{name: "coordinator killed at each phase of a failover", faulty: true, moves: maybe, inject: func(s *scene, _ api.Status) {
		s.eachStep(coordinatorSteps, s.failover)
	}},
	{name: "coordinator killed at each phase of a switchover", faulty: true, moves: maybe, inject: func(s *scene, _ api.Status) {
		s.eachStep(coordinatorSteps, s.handover)
	}},
	{name: "candidate killed during its promotion, before and after it is writable", faulty: true, moves: maybe, recovery: 30 * time.Second, inject: func(s *scene, _ api.Status) {
		s.eachStep(candidateSteps, s.failover)
	}},
}

// eachStep starts an operation for each step, crashes an agent at that step, and waits until the
// others have finished the operation and the cluster is healthy.
func (s *scene) eachStep(steps []string, begin func(st api.Status) (end func())) {
	s.Helper()
	for _, step := range steps {
		before, err := s.AwaitHealthy(s.Context(), stepTimeout)
		s.must(err)
		s.arm(step)
		at := time.Now()
		end := begin(before)
		who := s.died(step, 15*time.Second)
		s.writes("writers that know all servers, after "+step, s.Direct)
		gap := load.Gap(s.Acks(s.Direct), at, time.Now())
		end()
		after, err := s.AwaitHealthy(s.Context(), stepTimeout)
		s.must(err)
		s.seen("%s: %s died, direct %d ms, epoch %d to %d", step, who, gap.Milliseconds(), before.Epoch, after.Epoch)
		if after.Epoch <= before.Epoch {
			s.Errorf("%s: epoch %d after %d", step, after.Epoch, before.Epoch)
		}
		if candidate := strings.HasSuffix(step, " host"); candidate && who == before.Primary || !candidate && who != before.Coordinator {
			s.Errorf("%s: %s died; %s was the primary, %s the coordinator", step, who, before.Primary, before.Coordinator)
		}
	}
}

// failover triggers a failover.
func (s *scene) failover(st api.Status) (end func()) {
	s.Helper()
	s.kill(st.Primary, lab.Mysqld)
	return func() {}
}

// handover requests a switchover, which may be aborted.
func (s *scene) handover(st api.Status) (end func()) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	cmd := exec.CommandContext(ctx, "sh", "-c", s.replica(st).Enter()+" -c 'ha switchover --timeout 15s'")
	s.must(cmd.Start())
	return func() {
		_ = cmd.Wait()
		cancel()
	}
}

// arm sets the step at which an agent crashes.
func (s *scene) arm(step string) {
	s.Helper()
	file := s.FaultFile()
	_ = os.Remove(file + ".taken")
	s.must(os.WriteFile(file+".new", []byte(step), 0o600))
	s.must(os.Rename(file+".new", file))
	s.Cleanup(func() { _ = os.Remove(file) })
}

// died waits until an agent has crashed and returns its name.
func (s *scene) died(step string, bound time.Duration) (who string) {
	s.Helper()
	s.eventually(bound, "the end of who is at "+step, func() (bool, string) {
		text, err := os.ReadFile(s.FaultFile() + ".taken")
		if err != nil || len(text) == 0 || strings.Contains(string(text), " ") {
			return false, string(text)
		}
		who = string(text)
		return true, ""
	})
	return who
}
