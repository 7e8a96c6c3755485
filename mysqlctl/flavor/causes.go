// This file recognizes the cause of a failed start, a receiver error or an applier error.

package flavor

import (
	"regexp"
	"strconv"
	"strings"
)

// Cause is the reason for an error, as an agent reports it to the cluster. Its values are those of
// raftfsm.ErrorClass, which this package may not import.
type Cause string

// StartCause returns why mysqld did not start, given the errors that it logged. subject is the option or file
// that they name, if any.
func StartCause(text string) (cause Cause, subject string) { return matchError(startErrors, text) }

// ReceiveCause classifies a receiver thread's error. cause is derived from the error number alone, and is "refused",
// "login_denied" or "other". detail is a more specific cause that is also derived from the error's text.
func ReceiveCause(e ReplicaError) (cause, detail Cause) {
	detail, _ = matchError(receiveErrors, strconv.Itoa(e.Number)+" "+e.Text)
	switch class := e.Class(); {
	case e.SourceRefused():
		return "refused", detail
	case class == AccessDenied, class == PasswordExpired, class == PasswordMustChange: // but not a locked account
		return "login_denied", detail
	}
	return "other", detail
}

// ApplyCause returns why an applier failed. The number comes first: MySQL leaves it out of the message of a
// failed statement, and the statement may contain any number.
func ApplyCause(e ReplicaError) Cause {
	if cause, _ := matchError(applyErrors, strconv.Itoa(e.Number)); cause != "other" {
		return cause
	}
	cause, _ := matchError(applyErrors, logPosition.ReplaceAllString(e.Text, ""))
	return cause
}

// logPosition matches the GTIDs and positions in an applier's message, which may look like error numbers.
var logPosition = regexp.MustCompile(`transaction '[^']*'|end_log_pos \d+|Gtid \d+-\d+-\d+`)

// errorPattern recognizes the errors that have one cause. It matches error numbers where possible, because
// lc_messages changes the language of the text. A capture group holds the option or file that the error names.
type errorPattern struct {
	cause Cause
	text  *regexp.Regexp
}

// matchError returns the cause of the first pattern that matches.
func matchError(patterns []errorPattern, text string) (cause Cause, subject string) {
	for _, p := range patterns {
		if m := p.text.FindStringSubmatch(text); m != nil {
			return p.cause, strings.Join(m[1:], "")
		}
	}
	return "other", ""
}

var startErrors = []errorPattern{
	{"unknown_option", regexp.MustCompile(`(?i)unknown (?:variable|option) '(?:--)?([^'=]+)`)},
	{"bad_option", regexp.MustCompile(`(?i)ambiguous option|while setting value|option '[^']+' (?:requires|cannot take)|unknown suffix|wrong value`)},
	{"no_defaults_file", regexp.MustCompile(`(?i)could not open required defaults file: ?([^\s;]+)`)},
	{"disk_full", regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|error number 28\b|no space left`)},
	{"data_in_use", regexp.MustCompile(`MY-010259|(?i)unable to lock \S*ibdata|another mysqld server running on the same InnoDB|can't lock aria control file`)},
	{"port_in_use", regexp.MustCompile(`MY-010262|MY-010257|(?i)address already in use`)},
	{"socket", regexp.MustCompile(`MY-01026[78]|MY-01027[0-9]|MY-01028[01]`)},
	{"permission", regexp.MustCompile(`(?i)errcode: 13\b|errno:? 13\b|error number 13\b|permission denied`)},
	{"no_file", regexp.MustCompile(`(?i)errcode: 2\b|errno:? 2\b|error number 2\b|no such file or directory`)},
	{"memory", regexp.MustCompile(`MY-012956|(?i)cannot allocate memory`)},
	{"data_version", regexp.MustCompile(`MY-013171|MY-01405[89]|MY-01406[0-4]|MY-014319`)},
	{"keyring", regexp.MustCompile(`(?i)keyring`)},
	{"no_library", regexp.MustCompile(`(?i)can't open shared library|cannot open shared object`)},
	{"timeout", regexp.MustCompile(`(?i)deadline exceeded`)},
}

var receiveErrors = []errorPattern{
	{"purged", regexp.MustCompile(`(?i)purged required binary logs|could not find GTID state requested|\b1236\b.*purged`)},
	{"ahead_of_source", regexp.MustCompile(`(?i)more GTIDs than the source|` + sourceBehind)},
	{"password_expired", regexp.MustCompile(`(?i)password has expired|must reset your password|\b1862\b|\b1820\b`)},
	{"account_locked", regexp.MustCompile(`(?i)account is locked|\b3118\b|\b4151\b`)},
	{"too_many_connections", regexp.MustCompile(`(?i)max_user_connections|too many connections|\b1203\b|\b1226\b|\b1040\b`)},
	{"tls", regexp.MustCompile(`(?i)SSL|TLS|certificate|requires secure connection|\b2061\b`)},
	{"login_denied", regexp.MustCompile(`(?i)access denied|\b1045\b`)},
	{"host_blocked", regexp.MustCompile(`(?i)is blocked because of many connection errors|\b1129\b`)},
	{"packet_size", regexp.MustCompile(`(?i)max_allowed_packet|\b1153\b`)},
	{"disk_full", regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|no space left`)},
	{"no_file", regexp.MustCompile(`(?i)errcode: (?:2|13)\b|errno:? (?:2|13)\b|no such file|could not (?:open|find) .*log`)},
	{"duplicate_id", regexp.MustCompile(`(?i)server (?:ids?|UUIDs?)\b`)},
	{"refused", regexp.MustCompile(`\b(?:1236|13114)\b`)},
}

var applyErrors = []errorPattern{
	{"data_differ", regexp.MustCompile(`\b(?:1032|1062|1146|1050|1051|1008|1007|1452|1451|1091|1060|1061|1396|1950)\b`)},
	{"definition_differs", regexp.MustCompile(`\b(?:1677|13146|1534|1535)\b|cannot be converted`)},
	{"disk_full", regexp.MustCompile(`(?i)\b(?:1114|1021)\b|errcode: 28|no space left`)},
	{"lock_wait", regexp.MustCompile(`\b(?:1205|1213)\b`)},
	{"no_feature", regexp.MustCompile(`(?i)unknown (?:collation|character set|storage engine)|\b(?:1273|1115|1286|1524)\b|plugin .* is not loaded`)},
}
