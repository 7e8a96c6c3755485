package sandbox

import (
	"regexp"
	"strings"
)

var crashBegins = regexp.MustCompile(`(?m)^(panic: |fatal error: |SIG[A-Z]+: )`)

// crashLines is enough lines for the cause of a crash and the crashing goroutine's stack.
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
