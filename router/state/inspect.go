package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"ha/router/protocol"
)

// Survey is what an administrator has seen of a session.
type Survey struct {
	Locks     bool
	Variables []string
}

// Executed counts the statements that the session has run on its server. A survey is valid while the count stays the same.
func (s *Session) Executed() uint64 { return s.executed }

// NeedsSurvey reports whether an inspection is incomplete without a [Survey].
func (s *Session) NeedsSurvey() bool { return s.dialect.ListUserVariables == "" }

// NeedsInspection reports whether an inspection could change how the session is moved.
func (s *Session) NeedsInspection() bool {
	why := cmp.Or(s.pinned, s.variables.obstacle(), s.Unfinished())
	mayHaveChanged := s.executed != s.inspectedAt || s.unclean
	onlyDoubtfulLock := why == NamedLock && !s.Lock().Certain
	return mayHaveChanged && (why == "" || onlyDoubtfulLock)
}

// NoteSurvey keeps a session from passing as clean if a survey has found state in it, in case no inspection follows.
func (s *Session) NoteSurvey(survey *Survey) {
	s.unclean = s.unclean || survey.Locks || len(survey.Variables) > 0
}

// NoteNoLocks notes that a survey, which is still valid, has found no lock.
func (s *Session) NoteNoLocks() { s.locks.releaseNamed() }

// Inspect reads from the server what the trackers do not report. survey is nil if there is none; a session that needs
// one then remains as clean as it was. After an error, the connection must not be used any more.
func (s *Session) Inspect(server Server, survey *Survey) error {
	s.leftovers.overwritten()
	err := s.inspect(server, survey)
	if _, refused := errors.AsType[*protocol.Error](err); refused {
		s.unclean = true
		return nil
	}
	return err
}

func (s *Session) inspect(server Server, survey *Survey) (err error) {
	if err := s.readSettings(server); err != nil {
		return err
	}
	if err := s.confirmLocks(server, nil); err != nil {
		return err
	}
	if s.inTransaction() || s.locks.tables || s.Lock().Certain {
		return nil
	}
	if !s.NeedsSurvey() {
		if survey, err = s.surveySelf(server); err != nil {
			return err
		}
	}
	if survey == nil {
		return nil
	}
	s.locks.surveyed(survey.Locks)
	if survey.Locks {
		return nil
	}
	var found Reason
	if s.suspect || !s.Explained() {
		found, err = s.findObjects(server)
	}
	if err == nil && found == "" {
		s.userVariables, found, err = readUserVariables(server, survey.Variables)
	}
	if err == nil {
		s.found = found
		s.unclean = false
		s.used = usage{}
		s.inspectedAt = s.executed
	}
	return err
}

func (s *Session) readSettings(server Server) error {
	replies, err := server.Do(protocol.Query("DO 0")) // its OK packet has the reports for which an error or an EOF packet had no room
	if err != nil {
		return err
	}
	if s.track(&replies[0]).changed {
		s.ranUnseenCode()
	}
	if s.begun() { // a stored program has begun it and then failed
		s.apply(onOther)
	}
	if err := s.findChangedVariables(server); err != nil {
		return err
	}
	settings, context := s.querySettings(), s.parseContext()
	replies, err = doQuietly(server, settings.command,
		selectBinary("LAST_INSERT_ID()", "CURRENT_ROLE()", "@@session_track_system_variables",
			"@@session_track_schema AND @@session_track_state_change", "@@session_track_transaction_info", "DATABASE()"))
	values, err := onlyRow(replies, 0, err)
	row, err := onlyRow(replies, 1, err)
	if err != nil {
		return err
	}
	s.adoptSettings(settings, values)
	if s.preparedUnseen && len(s.Statements.byID) > 0 && context != s.parseContext() {
		s.Pin(Untracked)
	}
	if s.beforeFunction != nil && *s.beforeFunction != s.characteristics() {
		s.Pin(ServerBound)
	}
	s.unseen = false
	s.preparedUnseen = false
	s.beforeFunction = nil
	if row[5] == nil { // it was dropped
		s.schema = ""
	}
	s.leftovers.setInsertID(string(row[0]))
	s.setRole = s.dialect.SetRole(string(row[1]))
	if s.setRole == "" && s.roleChanged {
		s.setRole = "SET ROLE NONE"
	}
	if string(row[2]) != "*" || string(row[3]) != "1" || string(row[4]) != trackerSettings["session_track_transaction_info"] {
		s.Pin(Untracked)
	}
	return nil
}

// findChangedVariables lists the system variables that unseen code may have set without a report.
func (s *Session) findChangedVariables(server Server) error {
	if !s.unseen || s.dialect.ListChangedVariables == "" {
		return nil
	}
	replies, err := doQuietly(server, protocol.Query(s.dialect.ListChangedVariables))
	if err != nil {
		return err
	}
	slices.SortFunc(replies[0].Rows, func(a, b [][]byte) int { return bytes.Compare(a[0], b[0]) }) // sort_buffer_size may be tiny
	for _, row := range replies[0].Rows {
		s.unconfirmed.unreported = append(s.unconfirmed.unreported, s.canonical(string(row[0])))
	}
	return nil
}

// surveySelf replaces the administrator on a server that shows no one the named locks. The only way to count them is to
// release them, so it returns [NamedLock] as an error if there were any.
func (s *Session) surveySelf(server Server) (*Survey, error) {
	replies, err := server.Do(selectBinary("RELEASE_ALL_LOCKS()"), protocol.Query(s.dialect.ListUserVariables))
	if len(replies) > 0 && len(replies[0].Rows) > 0 && string(replies[0].Rows[0][0]) != "0" {
		return nil, NamedLock
	}
	if err != nil {
		return nil, err
	}
	var survey Survey
	for _, row := range replies[1].Rows {
		survey.Variables = append(survey.Variables, string(row[0]))
	}
	return &survey, nil
}

// markCounters is run once on each connection, so that a reset of its counters shows.
const markCounters = "/* ha router */"

const showCounters = "SHOW SESSION STATUS WHERE Variable_name IN ('Questions','Com_empty_query','Com_create_table','Com_create_temporary_table'," +
	"'Com_create_sequence','Com_prepare_sql','Com_dealloc_sql','Com_ha_open','Com_flush','Com_lock_instance','Com_backup'," +
	"'Com_backup_lock','Com_set_resource_group')"

// findObjects looks for objects that stored programs have created. No server lists them all, but the session's statement
// counters include the statements of stored programs.
func (s *Session) findObjects(server Server) (Reason, error) {
	commands := [][]byte{protocol.Query(showCounters)}
	for _, lifted := range []variable{{"sql_select_limit", "100"}, {"sql_big_selects", "ON"}} {
		if own := s.variables.get(lifted.name); own.name != "" {
			commands = append(slices.Insert(commands, 0, protocol.Query("SET "+lifted.assignment())), protocol.Query("SET "+own.assignment()))
		}
	}
	replies, err := server.Do(commands...)
	if err != nil {
		return "", err
	}
	n := make(map[string]uint64)
	for _, row := range replies[len(replies)/2].Rows {
		n[strings.TrimPrefix(string(row[0]), "Com_")], _ = strconv.ParseUint(string(row[len(row)-1]), 10, 64)
	}
	switch {
	case n["Questions"] <= s.executed, n["empty_query"] == 0: // FLUSH STATUS has reset the counters
		return NotClean, nil
	case n["create_table"]+n["create_temporary_table"]+n["create_sequence"] > s.tablesCreated:
		return TemporaryTable, nil
	case n["prepare_sql"]+s.doubtfulDeallocations > n["dealloc_sql"]:
		return SQLPrepare, nil
	case n["ha_open"]+n["flush"]+n["lock_instance"]+n["backup"]+n["backup_lock"]+n["set_resource_group"] > 0:
		return ServerBound, nil
	}
	return "", nil
}

// selectBinary returns a query whose result depends neither on the session's character sets nor on sql_select_limit.
func selectBinary(expressions ...string) []byte {
	return protocol.Query("SELECT " + asBinary(expressions...) + " LIMIT 1")
}

func asBinary(expressions ...string) string {
	const before, after = "CAST(CONVERT(", " USING utf8mb4) AS BINARY)"
	return before + strings.Join(expressions, after+","+before) + after
}

// onlyRow returns the row of the ith reply of a call that has returned err.
func onlyRow(replies []protocol.Reply, i int, err error) ([][]byte, error) {
	switch {
	case err != nil:
		return nil, err
	case len(replies[i].Rows) != 1:
		return nil, protocol.ErrMalformed
	}
	return replies[i].Rows[0], nil
}
