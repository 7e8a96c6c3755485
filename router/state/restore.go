package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// clearWarnings uses a table, because only then does MariaDB discard the warnings.
const clearWarnings = "DO (SELECT 1 FROM (SELECT 1) t)"

// Start turns the trackers on in a new session.
func (s *Session) Start(server Server) error {
	replies, err := doQuietly(server, append([][]byte{protocol.Query(enableTrackers + s.assignments())}, s.ownSettings()...)...)
	if err != nil {
		return err
	}
	s.track(&replies[0])
	if s.variables.get("sql_mode").name == "" {
		s.Pin(Untracked)
	}
	s.variables.remove(s.dialect.ReportFirst...)
	s.noteLogin(replies[1:])
	return nil
}

// ownSettings returns the commands for each new connection whose reports are not part of the session's state.
func (s *Session) ownSettings() [][]byte {
	commands := [][]byte{
		protocol.Query("SET " + carrier + "=IF(OCTET_LENGTH(@@GLOBAL.init_connect),0,1)"), protocol.Query("SET " + carrier + "=ON"),
		protocol.Query(markCounters),
	}
	if s.dialect.TracksGTIDs {
		commands = append(commands, protocol.Query(trackGTIDs))
	}
	return commands
}

// noteLogin takes the answers to ownSettings. If the server has an init_connect, that may have logged a transaction with the
// connection's ID, which must not pass for the client's first commit.
func (s *Session) noteLogin(replies []protocol.Reply) {
	reported := New(s.dialect, "").track(&replies[0]).variables
	if s.commits.last == "" && !slices.Contains(reported, variable{carrier, "ON"}) {
		s.commits.doubtful = true
	}
}

// assignments returns the session's system variables as the rest of a SET statement. In a new session it assigns to
// themselves those that drivers read only once. The trackers then report them, so that they survive a move to a server
// with other defaults.
func (s *Session) assignments() string {
	var b strings.Builder
	for _, name := range s.dialect.ReportFirst {
		b.WriteString("," + selfAssignments(name))
	}
	if len(s.variables.list) == 0 {
		b.WriteString("," + selfAssignments("autocommit", "sql_mode", "time_zone", s.dialect.Isolation, "character_set_client",
			"character_set_results", "collation_connection"))
		if s.dialect.TracksGTIDs {
			b.WriteString("," + selfAssignments(gtidTracker))
		}
	}
	// autocommit comes first, because the trackers may report all switches under the name of the first one.
	first := s.variables.get("autocommit")
	if first.name != "" {
		b.WriteString("," + first.assignment())
	}
	for _, v := range s.variables.list {
		if v != first {
			b.WriteString("," + v.assignment())
		}
	}
	return b.String()
}

// doQuietly runs commands and removes their warnings, which are not the client's.
func doQuietly(server Server, commands ...[]byte) ([]protocol.Reply, error) {
	replies, err := server.Do(commands...)
	if err == nil && slices.ContainsFunc(replies, func(r protocol.Reply) bool { return r.Warned }) {
		_, err = server.Do(protocol.Query(clearWarnings))
	}
	return replies, err
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}

// LoginSchema returns the schema to log in with before [Session.Restore]. It is "" if the schema can only be chosen later.
func (s *Session) LoginSchema() string {
	if s.setRole != "" || !isASCII(s.schema) || len(s.Statements.byID) > 0 {
		return ""
	}
	return s.schema
}

// Restore recreates the session on a server that it has just logged in to. If it fails, the state is unchanged.
func (s *Session) Restore(server Server, loginSchema string) error {
	plan, settings := s.planRestore(loginSchema), s.querySettings()
	replies, err := doQuietly(server, slices.Concat(plan.commands, [][]byte{settings.command}, s.ownSettings())...)
	values, err := onlyRow(replies, len(plan.commands), err)
	if err != nil {
		return err
	}
	restored := New(s.dialect, loginSchema)
	for i := range plan.commands {
		restored.track(&replies[i])
	}
	if restored.schema != s.schema || restored.Unfinished() != "" {
		return fmt.Errorf("%w: the schema or the transaction differs", NotRestored)
	}
	for _, v := range s.differences(settings, values) { // a server adjusts a value that is out of its range
		if !slices.Contains(s.unreported(), v.name) {
			return fmt.Errorf("%w: the new server has another value for %s", NotRestored, v.name)
		}
	}
	if err := s.resume(server, restored); err != nil {
		return err
	}
	for i, st := range plan.prepares {
		st.serverID = replies[i].Statement
		st.needsTypes = len(st.types) > 0
	}
	if len(restored.variables.list) == 0 { // MariaDB reports none if its global session_track_system_variables was empty at login
		s.Pin(Untracked)
	}
	if len(s.variables.list) == 0 { // the old server failed before Start
		s.variables = restored.variables
	}
	s.adoptSettings(settings, values)
	s.arrive(restored)
	s.noteLogin(replies[len(plan.commands)+1:])
	return nil
}

// arrive notes that the session is now on the connection that restored describes.
func (s *Session) arrive(restored *Session) {
	s.apply(s.moveEvent())
	s.transaction.forgetObjects()
	s.status = restored.status
	s.pending = s.pending || restored.pending
	s.suspect = false
	s.counts = counts{}
	s.commits = commits{}
	s.used = usage{}
	s.leftovers.moved()
}

// resume opens the session's transaction in restored.
func (s *Session) resume(server Server, restored *Session) error {
	var commands [][]byte
	for _, sql := range s.reopen() {
		commands = append(commands, protocol.Query(sql))
	}
	replies, err := server.Do(commands...)
	if err != nil {
		return err
	}
	for i := range replies {
		restored.track(&replies[i])
	}
	return nil
}

// restorePlan is a list of commands, and the settings that they leave.
type restorePlan struct {
	commands [][]byte
	prepares map[int]*Statement // by the index of their command
	context  parseContext
}

func (s *Session) planRestore(loginSchema string) *restorePlan {
	p := &restorePlan{prepares: map[int]*Statement{}, context: s.parseContext()}
	p.context.schema = loginSchema
	if s.setRole != "" { // the rest may need the roles' privileges
		p.add(s.setRole)
	}
	if l := &s.leftovers; l.insertIDChanged || l.lost.Has(sqlscan.ReadsInsertID) {
		p.add("DO LAST_INSERT_ID(0)") // one from init_connect would seem to have replaced the lost value
	} else if l.insertID != 0 {
		p.add(fmt.Sprintf("DO LAST_INSERT_ID(%d)", l.insertID)) // after a SET, MariaDB 11.8 would report last_gtid under this name
	}
	p.add(strings.Join(append([]string{enableTrackers + s.assignments()}, s.userVariables...), ",")) // sql_select_limit=0 would skip the DO
	readOnly := s.characteristics()[1]
	if readOnly.name != "" { // a write cannot even be prepared in a read-only session
		p.add("SET SESSION TRANSACTION READ WRITE")
	}
	for _, id := range slices.Sorted(maps.Keys(s.Statements.byID)) {
		st := s.Statements.byID[id]
		p.enter(st.context)
		p.prepares[len(p.commands)] = st
		p.commands = append(p.commands, st.command)
	}
	p.enter(s.parseContext())
	for _, v := range []variable{readOnly, s.variables.get("collation_database", "character_set_database"), s.variables.get("sql_big_selects")} {
		if v.name != "" { // the commands above may have changed it
			p.add("SET " + v.assignment())
		}
	}
	for _, sql := range s.unconfirmed.statements {
		p.add(sql)
	}
	return p
}

func (p *restorePlan) add(sql string) { p.commands = append(p.commands, protocol.Query(sql)) }

func (p *restorePlan) enter(c parseContext) {
	for i, v := range c.settings {
		if was := p.context.settings[i]; v.name == "" && was.name != "" {
			p.add("SET @@SESSION." + was.name + "=DEFAULT")
		} else if v != was {
			p.add("SET " + v.assignment())
		}
	}
	if c.schema != p.context.schema {
		p.commands = append(p.commands, protocol.Command(mysql.COM_INIT_DB, c.schema))
	}
	p.context = c
}
