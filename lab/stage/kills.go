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

// CheckKills returns an error for each kill of mysqld in the agents' logs that has no cause, or none of
// the listed reasons.
func CheckKills(logs []string) error {
	var errs []error
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // that agent never ran
			errs = append(errs, err)
		}
		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, `msg="`+supervisor.KillMessage+`"`) {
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
func CheckSandboxKills(s *sandbox.Sandbox) error {
	var logs []string
	for _, n := range s.Nodes {
		logs = append(logs, s.AgentLog(n.Name))
	}
	return CheckKills(logs)
}
