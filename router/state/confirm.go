// This file checks with the server what the trackers and a statement's text have only suggested.
//
// The client must not notice. A SELECT would change FOUND_ROWS(), and so would DO on MySQL. Each question is therefore a
// condition that is assigned to one of the trackers' own boolean variables, and the answer is the report of that.

package state

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// carrier is the variable whose report answers a question.
const carrier = "session_track_schema"

// maxReplayed limits the statements that a session keeps in order to run them again.
const maxReplayed = 8

// unconfirmed describes the settings that the server has not confirmed yet.
type unconfirmed struct {
	due bool
	// statements are the SETs since the last confirmation, unless computed is true. Being constant, they can also be
	// confirmed by running them on the next server.
	statements []string
	computed   bool
	// unreported are the variables that were set without a report.
	unreported []string
	// warns is true if asking for those reports could leave a warning for the client to read.
	warns bool
}

// recordSettings notes a statement that may have set system variables.
func (s *Session) recordSettings(e *sqlscan.Effects, r *protocol.Reply, reported []variable) {
	u := &s.unconfirmed
	switch {
	case len(reported) == 0 && len(e.Assigns) == 0:
		return
	case !u.due && len(e.Assigns) == 1 && e.Has(sqlscan.SetsAutocommit) && slices.Equal(reported, []variable{{"autocommit", onOff(s.autocommit())}}):
		return // the status confirms it
	}
	u.due = true
	if e.Text == "" || r.Err != nil || e.Has(sqlscan.SetsNextTransaction) || len(u.statements) == maxReplayed {
		u.computed = true
	} else {
		u.statements = append(u.statements, e.Text)
	}
	for _, name := range e.Assigns {
		name = s.canonical(name)
		_, bound := serverBound[name]
		switch {
		case restricted[name] && slices.Contains(e.Defaults, name) && r.Err == nil && !e.Has(sqlscan.Conditional|sqlscan.Opaque):
			s.variables.remove(name) // as if it had never been set
			u.unreported = slices.DeleteFunc(u.unreported, func(other string) bool { return other == name })
		case slices.ContainsFunc(reported, func(v variable) bool { return v.name == name }), trackerSettings[name] != "":
		case e.Has(sqlscan.SetsNextTransaction) && len(e.Assigns) == 1:
		case name == "last_insert_id" || name == "identity":
			s.leftovers.insertIDChanged = true
		case r.Err != nil && len(e.Assigns) == 1 && !e.Has(sqlscan.Conditional), slices.Contains(u.unreported, name):
		case bound && !s.isSwitch(name) && !e.Has(sqlscan.Versioned):
			s.Pin(ServerBound)
		case r.Err != nil || e.Has(sqlscan.Versioned|sqlscan.Opaque|sqlscan.SetsNextTransaction): // it may not exist, or not be set
			s.ranUnseenCode()
		default:
			u.unreported = append(u.unreported, name)
			keepsWarning := r.Warned && s.dialect.KeepsWarnings && !s.isSwitch(name)
			u.warns = u.warns || keepsWarning
		}
	}
}

// sideEffects lists pairs of variables. Setting the first also changes the second, but the server reports only the first.
var sideEffects = [][2]string{
	{"character_set_database", "collation_database"}, {"character_set_server", "collation_server"}, {"max_join_size", "sql_big_selects"},
}

// unreported returns the variables whose values are still to be read.
func (s *Session) unreported() []string {
	names := slices.Clone(s.unconfirmed.unreported)
	for _, pair := range sideEffects {
		if s.variables.get(pair[0]).name != "" || slices.Contains(names, pair[0]) {
			names = append(names, pair[1])
		}
	}
	// Assigning a character set to itself would reset its collation, which is read in its place.
	return slices.DeleteFunc(names, func(name string) bool {
		return name == "character_set_database" || name == "character_set_server" || name == "character_set_connection"
	})
}

// NeedsConfirmation reports whether [Session.Confirm] has anything to ask, and can do so unnoticed after the given answer.
func (s *Session) NeedsConfirmation(e *sqlscan.Effects, last *protocol.Reply) bool {
	variablesAreDue := s.unconfirmed.due && !s.unconfirmed.warns
	if !variablesAreDue && !s.locks.unconfirmed {
		return false
	}
	keepsWarnings := !s.leftovers.warned || s.dialect.KeepsWarnings
	unnoticed := !e.Has(sqlscan.ReadsWarnings) && last.Err == nil && last.RowCount <= 0 && keepsWarnings
	return unnoticed && s.pinned != Untracked && s.variables.obstacle() == "" // some of those variables last for one statement
}

// Confirm checks the session's settings and named locks. After an error, the connection must not be used any more.
func (s *Session) Confirm(server Server, last *protocol.Reply) error {
	var after []string
	if last.RowCount < 0 {
		after = []string{"SHOW WARNINGS LIMIT 0"} // puts ROW_COUNT() back, and changes nothing else
	}
	err := s.confirmLocks(server, after)
	if err == nil && s.unconfirmed.due && !s.unconfirmed.warns {
		err = s.confirmSettings(server, after)
	}
	if _, refused := errors.AsType[*protocol.Error](err); refused || errors.Is(err, Untracked) {
		s.Pin(Untracked)
		if refused {
			s.leftovers.lost |= sqlscan.ReadsWarnings
		}
		return nil
	}
	return err
}

func (s *Session) confirmLocks(server Server, after []string) error {
	l := &s.locks
	if !l.unconfirmed {
		return nil
	}
	var conditions, held []string
	for _, name := range l.names {
		conditions = append(conditions, "IS_USED_LOCK(_ascii'"+name+"')<=>CONNECTION_ID()")
	}
	answers, err := s.ask(server, conditions, after)
	if err != nil {
		return err
	}
	for i, name := range l.names {
		if answers[i] {
			held = append(held, name)
		}
	}
	l.names = held
	l.unconfirmed = false
	return nil
}

func (s *Session) confirmSettings(server Server, after []string) error {
	if err := s.requestReports(server); err != nil {
		return err
	}
	variables, switches := []string{"1"}, []string{"1"}
	var empty, isNull []string
	for _, v := range s.variables.list {
		if v.value == "" || v.value == null { // the trackers report both alike
			empty, isNull = append(empty, v.name), append(isNull, "@@SESSION."+v.name+" IS NULL")
		}
		if s.checkable(v.name) {
			variables = append(variables, v.condition())
		}
	}
	names := s.dialect.SwitchNames
	for _, name := range names {
		switches = append(switches, "@@SESSION."+name+"="+cmp.Or(asNumber(s.variables.get(name).value), s.dialect.Switches[name]))
	}
	answers, err := s.ask(server, append([]string{strings.Join(variables, " AND "), strings.Join(switches, " AND ")}, isNull...), after)
	if err != nil {
		return err
	}
	for i, name := range empty {
		s.variables.set(name, "")
		if answers[2+i] {
			s.variables.set(name, null)
		}
	}
	if !answers[1] || slices.ContainsFunc(s.unreported(), s.isSwitch) {
		err = s.askSwitches(server, names, after)
	}
	if err == nil {
		unread := slices.DeleteFunc(s.unconfirmed.unreported, func(name string) bool { return s.variables.get(name, counterpart(name)).name != "" })
		s.unconfirmed, s.unclean = unconfirmed{unreported: unread}, s.unclean || !answers[0]
	}
	return err
}

// requestReports assigns the unreported variables to themselves, in the form that the trackers do report.
func (s *Session) requestReports(server Server) error {
	names := s.unreported()
	if !slices.ContainsFunc(names, s.checkable) {
		return nil
	}
	replies, err := server.Do(protocol.Query("SET " + selfAssignments(names...))) // all values are read before any is set
	if err != nil {
		return err
	}
	reported := s.track(&replies[0]).variables
	for _, name := range names {
		if i := slices.IndexFunc(reported, func(v variable) bool { return v.name == name }); i >= 0 {
			s.variables.set(name, reported[i].value) // the reports have no order
		} else if s.checkable(name) {
			s.unclean = true
		}
	}
	return nil
}

func (s *Session) isSwitch(name string) bool { return s.dialect.Switches[name] != "" }

// checkable reports whether the server must show a variable with the value that the session has noted for it.
func (s *Session) checkable(name string) bool {
	return name != "collation_connection" && name != gtidTracker && !s.isSwitch(name) // a collation has several names
}

func (s *Session) askSwitches(server Server, names, after []string) error {
	var conditions []string
	for _, name := range names {
		conditions = append(conditions, "@@SESSION."+name+"=1", s.dialect.Switches[name]+"=1")
	}
	answers, err := s.ask(server, conditions, after)
	if err != nil {
		return err
	}
	for i, name := range names {
		s.noteSwitch(name, answers[2*i], answers[2*i+1])
	}
	return nil
}

// noteSwitch notes the value of a switch, if the session has changed it.
func (s *Session) noteSwitch(name string, on, initially bool) {
	if on != initially || s.variables.get(name).name != "" || slices.Contains(s.unreported(), name) {
		s.variables.set(name, onOff(on))
	}
}

// ask evaluates conditions in one round trip. It also has the collation reported, which SET NAMES does not.
func (s *Session) ask(server Server, conditions, after []string) (answers []bool, err error) {
	var commands [][]byte
	for _, condition := range conditions {
		commands = append(commands, protocol.Query("SET "+carrier+"=IF("+condition+",1,0),"+selfAssignments("collation_connection")))
	}
	for _, sql := range append([]string{"SET " + carrier + "=ON"}, after...) { // on MySQL, this also clears their warnings
		commands = append(commands, protocol.Query(sql))
	}
	replies, err := server.Do(commands...)
	for i := range replies {
		for _, v := range s.track(&replies[i]).variables {
			if v.name == carrier && i < len(conditions) {
				answers = append(answers, v.value == "ON")
			}
		}
	}
	if err == nil && len(answers) != len(conditions) {
		err = Untracked
	}
	return answers, err
}

func selfAssignments(names ...string) string {
	var list []string
	for _, name := range names {
		list = append(list, "@@SESSION."+name+"=@@SESSION."+name)
	}
	return strings.Join(list, ",")
}
