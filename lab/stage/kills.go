package stage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"ha/agent/node/supervisor"
	"ha/commands/sandbox"
)

var killReason = regexp.MustCompile(` reason=(\S+) cause=\S`)

// earlyKill matches the line of the releases before 0.3.0, which gives no reason.
var earlyKill = regexp.MustCompile(`" pid=\d+\n$`)

// CheckKills returns an error for each kill of mysqld in the agents' logs that has no cause, or none of
// the listed reasons.
func CheckKills(logs []string) error { return checkKills(logs, false) }

func checkKills(logs []string, earlyAgents bool) error {
	var errs []error
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // that agent never ran
			errs = append(errs, err)
		}
		for line := range strings.Lines(string(text)) {
			isKill := strings.Contains(line, `msg="`+supervisor.KillMessage+`"`)
			if !isKill || earlyAgents && earlyKill.MatchString(line) {
				continue
			}
			if m := killReason.FindStringSubmatch(line); m == nil || !slices.Contains(supervisor.KillReasons, supervisor.KillReason(m[1])) {
				errs = append(errs, fmt.Errorf("mysqld was killed without a listed reason: %s: %s", path, strings.TrimSpace(line)))
			}
		}
	}
	return errors.Join(errs...)
}

// CheckSandboxKills checks that no agent of the sandbox has killed mysqld without a listed reason.
func CheckSandboxKills(s *sandbox.Sandbox) error { return CheckKills(agentLogs(s)) }

// CheckKills is like CheckSandboxKills, but allows for EarlyAgents.
func (s *Stage) CheckKills() error { return checkKills(agentLogs(s.Sandbox), s.EarlyAgents) }

func agentLogs(s *sandbox.Sandbox) (logs []string) {
	for _, n := range s.Nodes {
		logs = append(logs, s.AgentLog(n.Name))
	}
	return logs
}
