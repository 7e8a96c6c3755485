package process

import (
	"bytes"
	"context"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"ha/internal/platform"
	"ha/internal/wait"
)

// stopLine matches the first line that mysqld logs at shutdown, before it closes anything. It requires a full
// timestamp, which is too long for a client to forge in a user or schema name that gets logged.
var stopLine = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}\S* \d+ \[(?:System|Note)\] (?:\[MY-\d+\] \[Server\] )?Received (SHUTDOWN|RESTART) from user (.+?)\. +(?:Shutting|Restarting) `)

// shortStopLine is MariaDB's form of stopLine. It would fit in the user name of a failed login, which MariaDB
// logs, so it is believed only if mysqld then removes its socket.
var shortStopLine = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d +\d+:\d\d:\d\d 0 \[Note\] .* \(initiated by: ([^[\n]*)(\[.*)?\): Normal shutdown$`)

// startLine matches the line that mysqld logs when it starts. Lines before it come from an earlier process.
var startLine = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d(?:T| +)\S+ \d+ \[(?:System|Note)\] (?:.* starting|Starting MariaDB .*) as process (\d+)`)

const (
	// signalled is the user name that the error log shows for a shutdown caused by SIGTERM.
	signalled = "<via user signal>"
	// logTail is how many bytes at the end of the error log are searched for the running mysqld's messages.
	logTail = 1 << 20
	// logPollInterval is how often the error log is checked for changes that inotify misses, such as a rotation.
	logPollInterval = time.Second
	// socketLinger is how long mysqld may keep its socket after it has logged a shortStopLine.
	socketLinger = time.Second
)

// AwaitStop waits until the error log shows a shutdown request, and returns who sent it. It returns "" if
// mysqld exits without such a request, if ctx ends, or if the account ownUser sent SHUTDOWN.
func (p *Process) AwaitStop(ctx context.Context, logFile, socket, ownUser string) (by string) {
	l := &errorLog{path: logFile}
	defer l.close()
	l.open()
	text := loggedBy(p.PID, l.read())
	again := time.NewTicker(logPollInterval)
	defer again.Stop()
	for {
		if by := stopRequester(text); by != "" && (stopLine.Match(text) || awaitRemoved(ctx, socket)) {
			if by == "SHUTDOWN by "+ownUser {
				return ""
			}
			return by
		}
		select {
		case <-l.changed:
		case <-again.C:
			l.follow()
		case <-p.Exited:
			return stopRequester(l.read())
		case <-ctx.Done():
			return ""
		}
		text = l.read()
	}
}

// awaitRemoved reports whether mysqld removes its socket within socketLinger.
func awaitRemoved(ctx context.Context, socket string) bool {
	for began := time.Now(); time.Since(began) < socketLinger; {
		if _, err := os.Stat(socket); err != nil {
			return true
		}
		if !wait.Sleep(ctx, time.Millisecond+time.Since(began)/10) {
			break
		}
	}
	return false
}

// forcedShutdownLine matches the warning that mysqld logs when it shuts down with too few semi-sync
// replicas connected. It then reports success for all waiting commits, without acknowledgements.
var forcedShutdownLine = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}\S* \d+ \[Warning\] (?:\[MY-\d+\] \[Repl\] )?SEMISYNC: Forced shutdown`)

// lastRunLog returns what the most recent mysqld wrote to the error log.
func lastRunLog(logFile string) []byte {
	l := &errorLog{path: logFile}
	defer l.close()
	l.open()
	text := l.read()
	if starts := startLine.FindAllIndex(text, -1); len(starts) > 0 {
		text = text[starts[len(starts)-1][0]:]
	}
	return text
}

// loggedBy returns the error log from the last startup line on, or nil if process pid did not write that line.
func loggedBy(pid int, text []byte) []byte {
	starts := startLine.FindAllSubmatchIndex(text, -1)
	if len(starts) == 0 {
		return nil
	}
	last := starts[len(starts)-1]
	if string(text[last[2]:last[3]]) != strconv.Itoa(pid) {
		return nil
	}
	return text[last[0]:]
}

// stopRequester returns who requested a shutdown according to an excerpt of the error log, or "".
func stopRequester(text []byte) string {
	found, short := stopLine.FindSubmatch(text), shortStopLine.FindSubmatch(text)
	switch {
	case found == nil && short != nil && short[2] == nil: // a signal has no account
		return "SIGTERM"
	case found == nil && short != nil:
		return "SHUTDOWN by " + string(short[1])
	case found == nil:
		return ""
	case string(found[2]) == signalled:
		return "SIGTERM"
	}
	return string(found[1]) + " by " + string(found[2])
}

// errorLog follows mysqld's error log across rotations.
type errorLog struct {
	path    string
	f       *os.File
	half    []byte // an incomplete last line
	notify  *os.File
	changed chan struct{}
}

// open opens the error log and seeks to logTail bytes before its end.
func (l *errorLog) open() {
	f, err := os.Open(l.path)
	if err != nil {
		return
	}
	l.f = f
	if st, err := f.Stat(); err == nil && st.Size() > logTail {
		_, _ = f.Seek(st.Size()-logTail, io.SeekStart)
	}
	notify, err := platform.WatchWrites(l.path)
	if err != nil {
		return // fall back to polling
	}
	changed := make(chan struct{}, 1)
	l.notify, l.changed = notify, changed
	go func() { // ends when the file is closed
		buf := make([]byte, 4096)
		for {
			if _, err := notify.Read(buf); err != nil {
				return
			}
			wait.Signal(changed)
		}
	}()
}

// follow reopens the log if it was replaced or truncated.
func (l *errorLog) follow() {
	now, err := os.Stat(l.path)
	if err != nil {
		return
	}
	if l.f != nil {
		was, err := l.f.Stat()
		at, _ := l.f.Seek(0, io.SeekCurrent)
		if err == nil && os.SameFile(was, now) && now.Size() >= at {
			return
		}
	}
	l.close()
	l.open()
}

// read returns the complete lines that were appended to the error log since the last call.
func (l *errorLog) read() []byte {
	if l.f == nil {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(l.f, 2*logTail))
	text = append(l.half, text...)
	end := bytes.LastIndexByte(text, '\n') + 1
	l.half = append([]byte(nil), text[end:]...)
	return text[:end]
}

func (l *errorLog) close() {
	if l.f != nil {
		_ = l.f.Close()
	}
	if l.notify != nil {
		_ = l.notify.Close()
	}
	l.f = nil
	l.notify = nil
	l.changed = nil
	l.half = nil
}

// ForcedSemiSyncShutdown reports whether the error log shows that mysqld returned OK for unacknowledged
// commits during its last shutdown.
func ForcedSemiSyncShutdown(logFile string) bool {
	return forcedShutdownLine.Match(lastRunLog(logFile))
}

// StoppedBy returns who requested mysqld's last shutdown according to the error log, or "".
func StoppedBy(logFile string) string { return stopRequester(lastRunLog(logFile)) }

// StartLogged reports whether the last startup line in the error log has the given pid.
func StartLogged(logFile string, pid int) bool { return loggedBy(pid, lastRunLog(logFile)) != nil }

// LastErrorsSince is like [LastErrors], but reads the file at path, starting at the offset from.
func LastErrorsSince(path string, from int64) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return err.Error()
	}
	return LastErrors(f)
}

// LastErrors returns the first and the last few [ERROR] lines of an error log, or its last line if it has no errors.
func LastErrors(r io.Reader) string {
	const most, tail = 3, 1 << 20
	text, _ := io.ReadAll(io.LimitReader(r, tail))
	var found []string
	var last string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		last = line
		if _, after, ok := strings.Cut(line, "[ERROR]"); ok {
			found = append(found, strings.TrimSpace(after))
		} else if strings.HasPrefix(line, "ERROR: ") { // MariaDB's form for a statement that failed at startup
			found = append(found, line)
		}
	}
	if len(found) == 0 {
		found = []string{last}
	}
	if len(found) > most+1 { // the first error is often the cause of the others
		found = append(found[:1], found[len(found)-most:]...)
	}
	return strings.Join(found, "; ")
}

// failedStatement matches MySQL's and MariaDB's message about a statement that failed at startup.
var failedStatement = regexp.MustCompile(`\bMY-000061\b|\bERROR: \d+ `)

// StatementFailed reports whether a result of [LastErrors] includes a statement that failed at startup.
func StatementFailed(errors string) bool { return failedStatement.MatchString(errors) }
