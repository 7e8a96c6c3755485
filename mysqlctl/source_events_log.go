package mysqlctl

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ha/internal/sqllex"
	"ha/mysqlctl/binlog"
)

const (
	// eventSearchTime limits how long the binary logs are searched for CREATE EVENT and ALTER EVENT statements.
	eventSearchTime = 5 * time.Second
	// eventSearchSkew extends the search to older binary logs, in case the source's clock is ahead of this host's.
	eventSearchSkew = time.Hour
)

// eventStatement is a CREATE EVENT or ALTER EVENT statement in a binary log.
type eventStatement struct {
	at          int64 // when the statement ran, in Unix seconds; this becomes the event's LAST_ALTERED
	event       eventName
	renamed     eventName // the event's name after the statement
	ifNotExists bool
	// sets is true if the statement enables or disables the event. enabled is then the event's new state.
	sets, enabled bool
}

// loggedEventStates searches the binary logs to find out whether each of the given scheduled events was
// enabled. It omits an event if the relevant log is encrypted or purged, or if the search times out.
func (s *Events) loggedEventStates(ctx context.Context, events []scheduledEvent) (map[eventName]bool, error) {
	if len(events) == 0 {
		return nil, nil
	}
	var ignoreCase bool
	if err := s.conn.readOne(ctx, []any{&ignoreCase}, "SELECT @@lower_case_table_names <> 0"); err != nil {
		return nil, err
	}
	oldest := events[0].altered
	for _, e := range events {
		oldest = min(oldest, e.altered)
	}
	search, cancel := context.WithTimeout(ctx, eventSearchTime)
	defer cancel()
	files, err := s.files.binlogFiles()
	var statements []eventStatement
	var states map[eventName]bool
	for _, file := range slices.Backward(files) {
		var earlier []eventStatement
		var written time.Time
		written, err = binlog.ReadStatements(search, file, func(schema, query string, at int64) {
			if st, ok := parseEventStatement(schema, query); ok {
				st.at = at
				earlier = append(earlier, st)
			}
		})
		if err != nil {
			break
		}
		statements = append(earlier, statements...)
		states = replayEventStatements(statements, events, ignoreCase)
		if len(states) == len(events) || written.Add(eventSearchSkew).Unix() < oldest {
			break
		}
	}
	if err != nil {
		s.log.Warn("cannot search the binary log to find out which scheduled events were enabled", "err", err)
	}
	return states, ctx.Err()
}

// replayEventStatements works out from CREATE EVENT and ALTER EVENT statements whether each event is enabled.
// It omits an event whose LAST_ALTERED differs from the time of its last statement. The caller must pass
// every such statement from some point up to the end of the binary log.
func replayEventStatements(statements []eventStatement, events []scheduledEvent, ignoreCase bool) map[eventName]bool {
	key := func(n eventName) eventName {
		if ignoreCase {
			n.db = strings.ToLower(n.db)
		}
		return eventName{n.db, strings.ToLower(n.name)}
	}
	created := make(map[eventName]int64)
	for _, e := range events {
		created[key(e.eventName)] = e.created
	}
	last := make(map[eventName]eventStatement)
	for _, st := range statements {
		before := last[key(st.event)]
		switch {
		case st.ifNotExists && st.at != created[key(st.event)]:
			continue // CREATE EVENT IF NOT EXISTS is logged even if it does nothing
		case st.ifNotExists && before.at == st.at:
			st.sets, st.enabled = before.sets, before.enabled && st.enabled
		case !st.sets:
			st.sets, st.enabled = before.sets, before.enabled
		}
		delete(last, key(st.event))
		last[key(st.renamed)] = st
	}
	states := make(map[eventName]bool)
	for _, e := range events {
		if st := last[key(e.eventName)]; st.sets && st.at == e.altered {
			states[e.eventName] = st.enabled
		}
	}
	return states
}

// parseEventStatement parses CREATE EVENT or ALTER EVENT up to the event's comment or body. schema is the
// default schema of the session that ran it.
func parseEventStatement(schema, query string) (st eventStatement, ok bool) {
	l := sqllex.New([]byte(query), sqllex.Mode{})
	create := l.Accept("CREATE")
	if !create && !l.Accept("ALTER") {
		return st, false
	}
	if create && l.Accept("OR") {
		l.Accept("REPLACE")
	}
	if l.Accept("DEFINER") && l.Accept("=") {
		l.Next() // skip the definer's user name
		if l.Accept("(") {
			l.Accept(")")
		} else if l.Accept("@") {
			for l.Next(); l.Accept("."); {
				l.Next()
			}
		}
	}
	if !l.Accept("EVENT") {
		return st, false
	}
	st.ifNotExists = l.Accept("IF") && l.Accept("NOT") && l.Accept("EXISTS")
	st.event = readEventName(&l, schema)
	st.renamed = st.event
	st.sets = create
	st.enabled = create
	for l.Peek().Kind != sqllex.End && !l.Accept("DO") && !l.Accept("COMMENT") {
		switch {
		case l.Accept("RENAME") && l.Accept("TO"):
			st.renamed = readEventName(&l, schema)
		case l.Accept("ENABLE"):
			st.sets, st.enabled = true, true
		case l.Accept("DISABLE"): // including DISABLE ON REPLICA
			st.sets, st.enabled = true, false
		default:
			l.Next()
		}
	}
	return st, true
}

func readEventName(l *sqllex.Lexer, schema string) eventName {
	n := eventName{schema, readIdentifier(l)}
	if l.Accept(".") {
		n = eventName{n.name, readIdentifier(l)}
	}
	return n
}

// readIdentifier consumes and returns the next token. A token that is not valid UTF-8 is read as Latin-1.
func readIdentifier(l *sqllex.Lexer) string {
	text := l.Name(l.Next())
	if utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for _, c := range []byte(text) {
		b.WriteRune(rune(c))
	}
	return b.String()
}
