package raftfsm

// This file derives typed fields from what releases up to 05f16fe store and send. It is the only
// code that parses ha's own prose. A field that is already set is never changed.

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// Decoded fills in the typed fields of an event from its text, because earlier releases stored only that.
func (e Event) Decoded() Event {
	head, because, _ := strings.Cut(e.Text, ": ")
	switch {
	case e.Kind == CmdMember && e.Name == "":
		if name, ok := strings.CutSuffix(e.Text, textJoined); ok {
			e.Name = name
		}
	case e.Kind == CmdRemoveMember && e.Name == "":
		e.Name = strings.TrimSuffix(head, textRemoved)
	case e.Kind == CmdRevoke && e.Cause == "":
		e.Reason = cmp.Or(e.Reason, because)
		e.Cause, e.Name = DecodeCause("", e.Reason), decodeTarget(e.Reason)
	case e.Kind == CmdPromote && e.Name == "":
		e.Name, _, _ = strings.Cut(strings.TrimPrefix(e.Text, textPromoting), textForEpoch)
		_, acks, _ := strings.Cut(e.Text, ", ")
		acks, loss, _ := strings.Cut(acks, "; ")
		e.Acks = decodeAcks(acks)
		e.Loss = e.Loss || loss == textMayLose
	case e.Kind == CmdSettle && e.Name == "":
		e.Name, _, _ = strings.Cut(e.Text, textIsPrimary)
	case e.Kind == CmdAcks && e.Acks == nil:
		e.Acks = decodeAcks(head)
	case e.Kind == CmdRequest && e.Outcome == "":
		if kind, rest, ok := strings.Cut(head, textAsked); ok {
			rest, _, _ = strings.Cut(rest, ", ")
			e.Outcome, e.Request, e.Name = Asked, RequestKind(kind), strings.TrimPrefix(rest, " to ")
		} else if strings.Contains(head, textGivenUp) {
			e.Outcome = GivenUp
		}
	}
	return e
}

func decodeAcks(text string) *AckSet {
	if text == textNoAcks {
		return &AckSet{}
	}
	number, names, ok := strings.Cut(text, textAckOf)
	k, err := strconv.Atoi(strings.Replace(number, textOne, "1", 1))
	if !ok || err != nil {
		return nil
	}
	return &AckSet{K: k, Names: strings.Split(names, ", ")}
}

// Decoded fills in the typed fields of a record from its text, because earlier releases stored only that.
func (r EpochRecord) Decoded() EpochRecord {
	if r.Cause == "" {
		r.Cause, r.Target = DecodeCause("", r.Why), decodeTarget(r.Why)
	}
	return r
}

// DecodeCause returns cause or, if that is empty, the cause that the text describes.
func DecodeCause(cause Cause, why string) Cause {
	switch {
	case cause != "":
		return cause
	case strings.HasSuffix(why, textAnswered):
		return CauseAnswered
	case strings.HasPrefix(why, textMysqldOf):
		return CauseCrash
	case strings.HasPrefix(why, textDiskOf):
		return CauseDisk
	case strings.HasSuffix(why, textFenced):
		return CauseFenced
	case strings.HasSuffix(why, textNeither):
		return CauseUnreachable
	case strings.HasPrefix(why, textSilent), strings.HasSuffix(why, textLost):
		return CauseAgentLost
	case strings.HasPrefix(why, textSwitchover):
		return CauseSwitchover
	case why == textFailover:
		return CauseFailover
	}
	return ""
}

var reworded = strings.NewReplacer(
	textRemoved, " was removed",
	textSilent, "no message arrived from ",
	textNeither, ", not even at its replicas",
	textAnswered, ", and had confirmed commits that no replica acknowledged",
	textDiskFailed, " has a fault (",
)

// Reworded returns text with clearer wording for events and the reasons of a failover. The result is only for display,
// because older releases parse the stored wording.
func Reworded(text string) string { return reworded.Replace(text) }

func decodeTarget(why string) string {
	if name, ok := strings.CutPrefix(why, textSwitchover); ok {
		return name
	}
	return ""
}

// DecodeNoPrimary reads the issue HA-NO-PRIMARY of an older coordinator: why the epoch is being
// closed, and whether the advice is anything but to wait.
func DecodeNoPrimary(text, next string) (why string, needsAction bool) {
	_, why, _ = strings.Cut(text, textClosing+": ")
	why, _, _ = strings.Cut(why, ";")
	return why, !strings.HasPrefix(next, "wait")
}

var legacyPercent = regexp.MustCompile(`(\d+) %`)

// DecodeDoing reads what an older coordinator says that a node is doing: to whom it donates its
// data, or how far its own rebuild is.
func DecodeDoing(doing string) (recipient string, percent *int64) {
	if name, ok := strings.CutPrefix(doing, textDonor); ok {
		return name, nil
	}
	if m := legacyPercent.FindStringSubmatch(doing); m != nil {
		n, _ := strconv.ParseInt(m[1], 10, 64)
		return "", &n
	}
	return "", nil
}

// DecodedStartError returns why mysqld does not start. It is nil if mysqld runs or has only exited.
func (r *Report) DecodedStartError() *StartError {
	notRunning := r.Mysqld == MysqldDown || r.Mysqld == MysqldStarting
	if r.StartError != nil || r.Level >= levelTyped || !notRunning {
		return r.StartError
	}
	text := r.MysqldErr
	failed := strings.HasPrefix(text, textStart) || strings.HasPrefix(text, "initialise ") // as older agents spell it
	onlyExited := r.Mysqld == MysqldDown || text == "" || text == MysqldExitedText
	if !failed && onlyExited {
		return nil
	}
	e := &StartError{Text: ShortStartError(text)}
	e.Class, e.Subject = legacyClass(legacyStartErrors, e.Text)
	return e
}

// ShortStartError removes from the text of a failed start the fixed prefixes, and the lines that
// mysqld adds to every such error.
func ShortStartError(text string) string {
	text = strings.TrimPrefix(strings.TrimPrefix(text, textStart), MysqldExitedText+": ")
	for _, noise := range startNoise {
		text = cmp.Or(noise.ReplaceAllString(text, ""), text)
	}
	return text
}

var startNoise = []*regexp.Regexp{
	regexp.MustCompile(`(; )?\[MY-010119\] \[Server\] Aborting`),
	regexp.MustCompile(`(; )?\[MY-010946\] \[Server\] Failed to start mysqld daemon[^;]*`),
}

// Decoded returns the report with the class of each error filled in. Older agents send only numbers and texts.
func (r ReplicaReport) Decoded() ReplicaReport {
	if r.IODetail == "" && (r.IOErrno != 0 || r.IOError != "") {
		r.IOClass = r.ioClass()
		r.IODetail, _ = legacyClass(legacyReceiveErrors, strconv.Itoa(r.IOErrno)+" "+r.IOError)
	}
	if r.SQLClass == "" && r.SQLError != "" {
		r.SQLClass, _ = legacyClass(legacyApplyErrors, r.SQLError)
	}
	return r
}

// ioClass returns IOClass or, for an older agent, the class of IOErrno.
func (r ReplicaReport) ioClass() ErrorClass {
	if r.IOClass != "" {
		return r.IOClass
	}
	switch r.IOErrno {
	case 1236, 13114:
		return ClassRefused
	case 1045, 1820, 1862:
		return ClassLoginDenied
	}
	return ClassOther
}

// legacyPattern recognizes a class in the errors that older agents forward. Those agents run only
// MySQL, so the tables below are final. Errors of current agents are classified in package node.
type legacyPattern struct {
	class ErrorClass
	text  *regexp.Regexp
}

func legacyClass(patterns []legacyPattern, text string) (class ErrorClass, subject string) {
	for _, p := range patterns {
		if m := p.text.FindStringSubmatch(text); m != nil {
			return p.class, strings.Join(m[1:], "")
		}
	}
	return ClassOther, ""
}

var legacyStartErrors = []legacyPattern{
	{ClassUnknownOption, regexp.MustCompile(`(?i)unknown (?:variable|option) '(?:--)?([^'=]+)`)},
	{ClassBadOption, regexp.MustCompile(`(?i)ambiguous option|while setting value|option '[^']+' (?:requires|cannot take)|unknown suffix|wrong value`)},
	{ClassNoDefaultsFile, regexp.MustCompile(`(?i)could not open required defaults file: ?([^\s;]+)`)},
	{ClassDiskFull, regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|error number 28\b|no space left`)},
	{ClassDataInUse, regexp.MustCompile(`MY-010259|(?i)unable to lock \S*ibdata|another mysqld server running on the same InnoDB`)},
	{ClassPortInUse, regexp.MustCompile(`MY-010262|MY-010257|(?i)address already in use`)},
	{ClassSocket, regexp.MustCompile(`MY-01026[78]|MY-01027[0-9]|MY-01028[01]`)},
	{ClassPermission, regexp.MustCompile(`(?i)errcode: 13\b|errno:? 13\b|error number 13\b|permission denied`)},
	{ClassNoFile, regexp.MustCompile(`(?i)errcode: 2\b|errno:? 2\b|error number 2\b|no such file or directory`)},
	{ClassMemory, regexp.MustCompile(`MY-012956|(?i)cannot allocate memory`)},
	{ClassDataVersion, regexp.MustCompile(`MY-013171|MY-01405[89]|MY-01406[0-4]|MY-014319`)},
	{ClassKeyring, regexp.MustCompile(`(?i)keyring`)},
	{ClassNoLibrary, regexp.MustCompile(`(?i)can't open shared library|cannot open shared object`)},
	{ClassTimeout, regexp.MustCompile(`(?i)deadline exceeded`)},
}

var legacyReceiveErrors = []legacyPattern{
	{ClassPurged, regexp.MustCompile(`(?i)purged required binary logs|\b1236\b.*purged`)},
	{ClassAheadOfSource, regexp.MustCompile(`(?i)more GTIDs than the source`)},
	{ClassPasswordExpired, regexp.MustCompile(`(?i)password has expired|must reset your password|\b1862\b|\b1820\b`)},
	{ClassAccountLocked, regexp.MustCompile(`(?i)account is locked|\b3118\b`)},
	{ClassTooManyConnections, regexp.MustCompile(`(?i)max_user_connections|too many connections|\b1203\b|\b1226\b|\b1040\b`)},
	{ClassTLS, regexp.MustCompile(`(?i)SSL|TLS|certificate|requires secure connection|\b2061\b`)},
	{ClassLoginDenied, regexp.MustCompile(`(?i)access denied|\b1045\b`)},
	{ClassHostBlocked, regexp.MustCompile(`(?i)is blocked because of many connection errors|\b1129\b`)},
	{ClassPacketSize, regexp.MustCompile(`(?i)max_allowed_packet|\b1153\b`)},
	{ClassDiskFull, regexp.MustCompile(`(?i)errcode: 28|errno:? 28\b|no space left`)},
	{ClassNoFile, regexp.MustCompile(`(?i)errcode: (?:2|13)\b|errno:? (?:2|13)\b|no such file|could not (?:open|find) .*log`)},
	{ClassDuplicateID, regexp.MustCompile(`(?i)server (?:ids?|UUIDs?)\b`)},
	{ClassRefused, regexp.MustCompile(`\b(?:1236|13114)\b`)},
}

var legacyApplyErrors = []legacyPattern{
	{ClassDataDiffer, regexp.MustCompile(`\b(?:1032|1062|1146|1050|1051|1008|1007|1452|1451|1091|1060|1061)\b`)},
	{ClassDefinitionDiffers, regexp.MustCompile(`\b(?:1677|13146|1534|1535)\b|cannot be converted`)},
	{ClassDiskFull, regexp.MustCompile(`(?i)\b(?:1114|1021)\b|errcode: 28|no space left`)},
	{ClassLockWait, regexp.MustCompile(`\b(?:1205|1213)\b`)},
	{ClassNoFeature, regexp.MustCompile(`(?i)unknown (?:collation|character set|storage engine)|\b(?:1273|1115|1286|1524)\b|plugin .* is not loaded`)},
}
