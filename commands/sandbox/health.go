package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wait"
)

var crashBegins = regexp.MustCompile(`(?m)^(panic: |fatal error: |SIG[A-Z]+: )`)

// crashLines is how many lines of an agent's crash report are shown: enough for the cause and the first stack.
const crashLines = 40

// exitReason returns the part of an agent's log that explains why the agent exited. After a crash
// it returns the start of the crash report, because thousands of lines of stack traces may follow.
func exitReason(log []byte) string {
	run := string(log)
	if i := strings.LastIndex(run, "\ntime="); i >= 0 { // ignore crashes of earlier runs
		run = run[i:]
	}
	at := crashBegins.FindStringIndex(run)
	if at == nil {
		return lastLines(log, 5)
	}
	lines := strings.Split(strings.TrimSpace(run[at[0]:]), "\n")
	return strings.Join(lines[:min(len(lines), crashLines)], "\n")
}

// AwaitHealthy waits until all nodes run, the cluster is healthy and every
// replica acknowledges. It fails at once if an agent has exited.
func (s *Sandbox) AwaitHealthy(ctx context.Context, progress func(string)) (api.Status, error) {
	return s.await(ctx, s.Nodes, s.Nodes, progress)
}

// await is like [Sandbox.AwaitHealthy], but waits only for the given nodes. It does not wait for those
// that turn out not to be members of the cluster, unless they are listed in joining.
func (s *Sandbox) await(ctx context.Context, nodes, joining []Node, progress func(string)) (api.Status, error) {
	if progress == nil {
		progress = func(string) {}
	}
	last := "no agent answers"
	for {
		st, err := s.Status(ctx)
		expected := withoutRemoved(nodes, joining, st)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			last = "no agent answers"
			if code := coded.ExitCode(err); code != coded.ExitUnreachable {
				last = err.Error()
			}
		default:
			if last = missing(expected, st); last == "" {
				return st, nil
			}
		}
		if ctx.Err() == nil {
			progress("waiting: " + last)
		}
		if err := s.checkExited(expected...); err != nil {
			return st, err
		}
		if !wait.Sleep(ctx, pollEvery) {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return st, coded.Timeout("the sandbox did not become healthy in time: %s", last).
					WithHint("The agents keep trying; check with ha sandbox status --dir %s; logs: %s", s.Dir, s.AgentLog("n*"))
			}
			return st, ctx.Err()
		}
	}
}

// missing describes what a cluster of the given nodes still lacks to be healthy, or returns "".
func missing(nodes []Node, st api.Status) string {
	voters := 0
	for _, n := range st.Nodes {
		if n.Raft == "leader" || n.Raft == "voter" {
			voters++
		}
	}
	want := min(len(nodes), 5)
	want -= (want + 1) % 2 // the cluster keeps an odd number of voters
	var silent, waits []string
	data := 0
	for _, n := range nodes {
		i := slices.IndexFunc(st.Nodes, func(ns api.NodeStatus) bool { return ns.Name == n.Name })
		if i < 0 || st.Nodes[i].Agent != "up" {
			silent = append(silent, n.Name)
			continue
		}
		if st.Nodes[i].Role == config.RoleFollower || st.Nodes[i].Maintenance != "" || st.Nodes[i].Spare {
			continue
		}
		if !n.Witness || n.KeepsLog {
			data++
		}
		if ns := st.Nodes[i]; (!n.Witness || n.KeepsLog) && n.Name != st.Primary && !(ns.Acker && ns.Attached) {
			waits = append(waits, waitsFor(ns, st.Issues))
		}
	}
	switch {
	case len(silent) > 0:
		return "for " + strings.Join(silent, " ") + " to join"
	case st.Primary == "" || st.Health == api.HealthNoPrimary || st.Health == api.HealthNoQuorum:
		return "for a primary"
	case len(waits) > 0:
		return fmt.Sprintf("primary %s, %d of %d replicas acknowledge; %s", st.Primary, data-1-len(waits), data-1, strings.Join(waits, ", "))
	case voters < want:
		return fmt.Sprintf("for agents to become Raft voters (%d of %d so far)", voters, want)
	case !st.HealthyApartFromBackups() && len(st.Issues) > 0:
		return st.Issues[0].Text
	case !st.HealthyApartFromBackups():
		return "health is " + string(st.Health)
	}
	return ""
}

// waitsFor describes the state of a replica that does not acknowledge.
func waitsFor(n api.NodeStatus, issues []api.Issue) string {
	text := n.Name
	if n.LagSeconds != nil && *n.LagSeconds >= 1 {
		text += fmt.Sprintf(" is %.0f s behind", *n.LagSeconds)
	}
	if n.Doing != "" {
		text += ": " + n.Doing
	}
	for _, i := range issues {
		if i.Node == n.Name {
			text += ": " + i.Text
		}
	}
	return text
}

// checkExited returns an error if the agent of one of the nodes has exited. The error quotes the
// end of that agent's log.
func (s *Sandbox) checkExited(nodes ...Node) error {
	for _, n := range nodes {
		if len(s.find(n.Name, "agent")) > 0 {
			continue
		}
		text, _ := os.ReadFile(s.AgentLog(n.Name))
		return coded.Failed("the agent of %s has exited; its log ends with:\n%s", n.Name, exitReason(text)).
			WithHint("Its log: %s", s.AgentLog(n.Name))
	}
	return nil
}
