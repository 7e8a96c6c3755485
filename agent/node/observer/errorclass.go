package observer

import (
	"regexp"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/raftfsm"
)

// classifyErrors sets the classes of the errors in a report from MySQL's numbers and messages.
func classifyErrors(r *raftfsm.Report) {
	if e := r.StartError; e != nil {
		e.Class, e.Subject = matchError(startErrors, e.Text)
	}
	c := r.Replica
	if c == nil {
		return
	}
	if c.IOErrno != 0 || c.IOError != "" {
		switch class := flavor.ClassifyNumber(c.IOErrno); {
		case c.IOErrno == 1236, c.IOErrno == 13114: // fatal error reading the source's binary log
			c.IOClass = raftfsm.ClassRefused
		case class == flavor.AccessDenied, class == flavor.PasswordExpired, class == flavor.PasswordMustChange: // but not a locked account
			c.IOClass = raftfsm.ClassLoginDenied
		default:
			c.IOClass = raftfsm.ClassOther
		}
		c.IODetail, _ = matchError(receiveErrors, strconv.Itoa(c.IOErrno)+" "+c.IOError)
	}
	if c.SQLError != "" {
		c.SQLClass, _ = matchError(applyErrors, c.SQLError)
	}
}

// errorPattern recognizes a class of MySQL errors. It matches error numbers where possible, because
// lc_messages changes the language of the text. A capture group holds the option or file that the error names.
type errorPattern struct {
	class raftfsm.ErrorClass
	text  *regexp.Regexp
}

// matchError returns the class of the first pattern that matches.
func matchError(patterns []errorPattern, text string) (class raftfsm.ErrorClass, subject string) {
	for _, p := range patterns {
		if m := p.text.FindStringSubmatch(text); m != nil {
			return p.class, strings.Join(m[1:], "")
		}
	}
	return raftfsm.ClassOther, ""
}

var startErrors = []errorPattern{
	{raftfsm.ClassUnknownOption, regexp.MustCompile(`(?i)unknown (?:variable|option) '(?:--)?([^'=]+)`)},
	{raftfsm.ClassBadOption, regexp.MustCompile(`(?i)ambiguous option|while setting value|option '[^']+' (?:requires|cannot take)|unknown suffix|wrong value`)},
	{raftfsm.ClassNoDefaultsFile, regexp.MustCompile(`(?i)could not open required defaults file: ?([^\s;]+)`)},
	{raftfsm.ClassDiskFull, regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|error number 28\b|no space left`)},
	{raftfsm.ClassDataInUse, regexp.MustCompile(`MY-010259|(?i)unable to lock \S*ibdata|another mysqld server running on the same InnoDB`)},
	{raftfsm.ClassPortInUse, regexp.MustCompile(`MY-010262|MY-010257|(?i)address already in use`)},
	{raftfsm.ClassSocket, regexp.MustCompile(`MY-01026[78]|MY-01027[0-9]|MY-01028[01]`)},
	{raftfsm.ClassPermission, regexp.MustCompile(`(?i)errcode: 13\b|errno:? 13\b|error number 13\b|permission denied`)},
	{raftfsm.ClassNoFile, regexp.MustCompile(`(?i)errcode: 2\b|errno:? 2\b|error number 2\b|no such file or directory`)},
	{raftfsm.ClassMemory, regexp.MustCompile(`MY-012956|(?i)cannot allocate memory`)},
	{raftfsm.ClassDataVersion, regexp.MustCompile(`MY-013171|MY-01405[89]|MY-01406[0-4]|MY-014319`)},
	{raftfsm.ClassKeyring, regexp.MustCompile(`(?i)keyring`)},
	{raftfsm.ClassNoLibrary, regexp.MustCompile(`(?i)can't open shared library|cannot open shared object`)},
	{raftfsm.ClassTimeout, regexp.MustCompile(`(?i)deadline exceeded`)},
}

var receiveErrors = []errorPattern{
	{raftfsm.ClassPurged, regexp.MustCompile(`(?i)purged required binary logs|\b1236\b.*purged`)},
	{raftfsm.ClassAheadOfSource, regexp.MustCompile(`(?i)more GTIDs than the source`)},
	{raftfsm.ClassPasswordExpired, regexp.MustCompile(`(?i)password has expired|must reset your password|\b1862\b|\b1820\b`)},
	{raftfsm.ClassAccountLocked, regexp.MustCompile(`(?i)account is locked|\b3118\b`)},
	{raftfsm.ClassTooManyConnections, regexp.MustCompile(`(?i)max_user_connections|too many connections|\b1203\b|\b1226\b|\b1040\b`)},
	{raftfsm.ClassTLS, regexp.MustCompile(`(?i)SSL|TLS|certificate|requires secure connection|\b2061\b`)},
	{raftfsm.ClassLoginDenied, regexp.MustCompile(`(?i)access denied|\b1045\b`)},
	{raftfsm.ClassHostBlocked, regexp.MustCompile(`(?i)is blocked because of many connection errors|\b1129\b`)},
	{raftfsm.ClassPacketSize, regexp.MustCompile(`(?i)max_allowed_packet|\b1153\b`)},
	{raftfsm.ClassDiskFull, regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|no space left`)},
	{raftfsm.ClassNoFile, regexp.MustCompile(`(?i)errcode: (?:2|13)\b|errno:? (?:2|13)\b|no such file|could not (?:open|find) .*log`)},
	{raftfsm.ClassDuplicateID, regexp.MustCompile(`(?i)server (?:ids?|UUIDs?)\b`)},
	{raftfsm.ClassRefused, regexp.MustCompile(`\b(?:1236|13114)\b`)},
}

var applyErrors = []errorPattern{
	{raftfsm.ClassDataDiffer, regexp.MustCompile(`\b(?:1032|1062|1146|1050|1051|1008|1007|1452|1451|1091|1060|1061)\b`)},
	{raftfsm.ClassDefinitionDiffers, regexp.MustCompile(`\b(?:1677|13146|1534|1535)\b|cannot be converted`)},
	{raftfsm.ClassDiskFull, regexp.MustCompile(`(?i)\b(?:1114|1021)\b|errcode: 28|no space left`)},
	{raftfsm.ClassLockWait, regexp.MustCompile(`\b(?:1205|1213)\b`)},
	{raftfsm.ClassNoFeature, regexp.MustCompile(`(?i)unknown (?:collation|character set|storage engine)|\b(?:1273|1115|1286|1524)\b|plugin .* is not loaded`)},
}
