package sandbox

import (
	"regexp"
	"strings"
)

var crashBegins = regexp.MustCompile(`(?m)^(panic: |fatal error: |SIG[A-Z]+: )`)

// crashLines holds the cause and the goroutine that it happened in.
const crashLines = 40

// lastWords is what the log of an agent says about its end. The cause of a crash stands before the
// stacks, which may be thousands of lines.
func lastWords(log []byte) string {
	run := string(log)
	if i := strings.LastIndex(run, "\ntime="); i >= 0 { // else it may be the crash of an earlier start
		run = run[i:]
	}
	at := crashBegins.FindStringIndex(run)
	if at == nil {
		return lastLines(log, 5)
	}
	lines := strings.Split(strings.TrimSpace(run[at[0]:]), "\n")
	return strings.Join(lines[:min(len(lines), crashLines)], "\n")
}
