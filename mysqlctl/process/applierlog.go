// This file finds the lines of the error log about skipped and failed transactions.

package process

import (
	"bytes"
	"regexp"
	"strconv"
)

// skipLine matches the lines that MariaDB logs when the applier has used up a skip counter, and when the receiver
// starts at a file position instead of a GTID. They are too long for a client to forge in a user or schema name.
var skipLine = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\d +\d+:\d\d:\d\d \d+ \[Note\] (?:Master '.*': )?(?:` +
	`'SQL_SLAVE_SKIP_COUNTER=\d+' executed at relay_log_file=.*, relay_log_pos=.*, master_log_name=.*, master_log_pos=.* and new position at ` +
	`relay_log_file=.*, relay_log_pos=.*, master_log_name=.*, master_log_pos=.*|` +
	`Slave I/O thread: connected to master '.*', ?replication started in log '.*' at position \d+)$`)

// LastSkip returns the last line after the cursor about a used skip counter or a start by file position, or "", and
// the next cursor. With the zero cursor or with tailOnly, it searches only the end of the current log.
func LastSkip(logFile string, from LogCursor, tailOnly bool) (line string, next LogCursor) {
	return lastLine(logFile, from, tailOnly, func(line []byte) bool {
		mayMatch := bytes.Contains(line, []byte("SKIP_COUNTER")) || bytes.Contains(line, []byte("started in log"))
		return mayMatch && skipLine.Match(line)
	})
}

// applierErrorLine matches an error of the default channel's applier. The time is followed by the label in MySQL's or
// MariaDB's form. The number is missing if the message, which can quote a statement, continues on another line.
var applierErrorLine = regexp.MustCompile(`^\d{4}-\d\d-\d\d[T ]+\d+:\d\d:\d\d\S* \d+ \[ERROR\] (?:\[MY-\d+\] \[\w+\] )?` +
	`(?:Replica|Slave) SQL(?: for channel '')?: (.*?)(?:,? (?:Error_code: MY-|Internal MariaDB error code: )(\d+))?\s*$`)

// ApplierError is an error that an applier has logged. Number is 0 if it is unknown.
type ApplierError struct {
	Number int
	Text   string
}

func parseApplierError(line []byte) (e ApplierError, ok bool) {
	if !bytes.Contains(line, []byte("[ERROR]")) {
		return ApplierError{}, false
	}
	match := applierErrorLine.FindSubmatch(line)
	if match == nil {
		return ApplierError{}, false
	}
	e.Text = string(match[1])
	e.Number, _ = strconv.Atoi(string(match[2]))
	return e, true
}

// LastApplierError returns the last wanted error after the cursor, or nil, and the next cursor. With the zero cursor, it
// searches only the end of the current log.
func LastApplierError(logFile string, from LogCursor, wanted func(ApplierError) bool) (last *ApplierError, next LogCursor) {
	line, next := lastLine(logFile, from, false, func(line []byte) bool {
		e, ok := parseApplierError(line)
		return ok && wanted(e)
	})
	if e, ok := parseApplierError([]byte(line)); ok {
		return &e, next
	}
	return nil, next
}
