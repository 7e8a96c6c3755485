// This file compares one routed session of the differential test with its twin.

package proxy_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/state"
)

// twinConn is one of two connections that run the same commands. Each has its own table and lock names, so that they do not
// block each other.
type twinConn struct {
	*client.Conn
	me, own  string
	ids      []string // the generated IDs that it has seen
	prepared []*client.Stmt
}

// twinAnswer is the answer to a command, without what must differ between twins.
type twinAnswer struct {
	text   string
	status uint16
	code   uint16 // of the error, if any
	closed bool
}

var generatedID = regexp.MustCompile(`\b7\d{9}\b`)

// do runs one command of a [twinScript].
func (c *twinConn) do(command string) (a twinAnswer) {
	var text strings.Builder
	note := func(r *mysql.Result, err error) {
		if refusal, ok := errors.AsType[*mysql.MyError](err); ok {
			a.code, a.closed = refusal.Code, refusal.Code == mysql.ER_ABORTING_CONNECTION
			text.WriteString(refusal.Error())
		} else if err != nil {
			a.closed = true
			text.WriteString(err.Error())
		} else if r != nil {
			a.status = r.Status & (mysql.SERVER_STATUS_IN_TRANS | mysql.SERVER_STATUS_AUTOCOMMIT)
			writeTwinResult(&text, r)
		}
	}
	command = strings.NewReplacer("{me}", c.me, "{own}", c.own).Replace(command)
	switch verb, argument, _ := strings.Cut(command, " "); verb {
	case ":ping":
		note(nil, c.Ping())
	case ":use":
		note(nil, c.UseDB(argument))
	case ":prepare", ":binary":
		st, err := c.Prepare(argument)
		if note(nil, err); err == nil && verb == ":prepare" {
			c.prepared = append(c.prepared, st)
		} else if err == nil {
			note(st.Execute())
			_ = st.Close() // the next command notices a lost connection
		}
	case ":execute":
		if n, _ := strconv.Atoi(argument); len(c.prepared) > 0 {
			note(c.prepared[n%len(c.prepared)].Execute(n))
		} else {
			note(nil, c.Ping())
		}
	default:
		_, err := c.ExecuteMultiple(command, note)
		note(nil, err)
	}
	a.text = generatedID.ReplaceAllStringFunc(strings.NewReplacer(c.me, "{me}", c.own, "{own}").Replace(text.String()), func(id string) string {
		if !slices.Contains(c.ids, id) {
			c.ids = append(c.ids, id)
		}
		return fmt.Sprintf("{ID %d}", slices.Index(c.ids, id))
	})
	return a
}

// writeTwinResult writes a line for each value.
func writeTwinResult(text *strings.Builder, r *mysql.Result) {
	if r.HasResultset() {
		for _, row := range r.Values {
			for i, value := range row {
				fmt.Fprintf(text, "%s = %s\n", r.Fields[i].Name, value.String())
			}
		}
	}
	fmt.Fprintf(text, "%d rows changed, insert ID %d, %d warnings\n", r.AffectedRows, r.InsertId, r.Warnings)
}

// twins is a routed session and its direct twin. Once they are closed, their methods do nothing.
type twins struct {
	d              *differential
	slot           int
	routed, direct *twinConn
	history        []string
	// limit restricts the scripts that are drawn, and mobility is what those so far leave of the promise.
	limit, mobility mobility
	// unsettled is the tally of the last move, until a command shows its outcome.
	unsettled *moveTally
	promised  bool
	wasMoved  bool
	// mayDeadlock is true if the last move may have lost a transaction, and the client has yet to learn of it.
	mayDeadlock bool
	// statusStale is true after an error, which has no status flags.
	statusStale bool
}

func (d *differential) open(slot int, limit mobility) *twins {
	d.totals.sessions++
	name, protocol := "old", client.Option(oldProtocol)
	if d.IntN(2) == 0 {
		name, protocol = "new", newProtocol
	}
	dial := func(address, side string) *twinConn {
		c, err := logIn(d.T, address, twinAccount(slot), password, protocol)
		must(d.T, err)
		expect(d.T, c, "SELECT 1 FROM (SELECT 1) t", "1") // FOUND_ROWS() is undefined until then, and on MariaDB the warnings too
		return &twinConn{Conn: c, me: fmt.Sprintf("me_%s%07d", side, d.totals.sessions), own: twinTable(slot, side)}
	}
	d.slots[slot] = &twins{
		d: d, slot: slot, limit: limit, routed: dial(d.router.write, "r"), direct: dial(d.router.servers.address(d.router.primary), "d"),
		history: []string{fmt.Sprintf("-- %s, %s protocol", twinAccount(slot), name)},
	}
	return d.slots[slot]
}

func (s *twins) closed() bool { return s.d.slots[s.slot] != s }

func (s *twins) close() {
	if !s.closed() {
		s.d.slots[s.slot] = nil
		s.routed.Close()
		s.direct.Close()
	}
}

func (s *twins) fail(format string, args ...any) {
	s.d.Errorf("-differential.seed=%d: %s\n%s", s.d.seed, fmt.Sprintf(format, args...), strings.Join(s.history, "\n"))
	s.close()
	if s.d.differences++; s.d.differences == maxDifferences {
		s.d.FailNow()
	}
}

func (s *twins) play(script twinScript) {
	s.mobility = max(s.mobility, script.mobility)
	for command := range strings.SplitSeq(script.commands, " | ") {
		if command == "FLUSH LOCAL STATUS" && !s.d.mariaDB { // it resets the counters of all sessions
			s.d.each(func(other *twins) { other.mobility = mayBeClosed })
		}
		if s.compare(command) == 0 {
			continue
		}
		if strings.Contains(command, "SET ") { // it may have changed some of its variables
			s.mobility = max(s.mobility, movedAtSwitchover)
		}
		if strings.Contains(script.commands, " | ") { // it may not clean up after itself
			s.mobility = mayBeClosed
		}
	}
}

// mayReadLeftovers matches the commands that can read a value of an earlier statement, including those that run programs.
var mayReadLeftovers = regexp.MustCompile(`(?i)warning|error|diagnostics|row_count|found_rows|insert_id|identity|lastval|last_gtid|CALL |EXECUTE |BEGIN NOT|FOR SET|^IF |\bp\.`)

// compare runs a command in both sessions, and returns the code of its error.
func (s *twins) compare(command string) uint16 {
	if s.closed() {
		return 0
	}
	got := s.routed.do(command)
	entry := strings.Replace(command, s.d.readVariables, "SELECT {all variables}", 1)
	if got.code != 0 {
		entry += fmt.Sprint(" -- error ", got.code)
	}
	s.history = append(s.history, entry)
	lostValue := got.closed && strings.Contains(got.text, string(state.ValueLost))
	if s.settle(!got.closed || lostValue); s.closed() {
		return got.code
	}
	switch {
	case lostValue && s.wasMoved && command != s.d.readVariables && mayReadLeftovers.MatchString(command):
		s.d.totals.lostValues++
		s.close()
	case got.closed && s.mayDeadlock && strings.Contains(command, "autocommit"):
		s.close()
	case got.code == mysql.ER_LOCK_DEADLOCK && s.mayDeadlock:
		s.d.totals.deadlocks++
		s.mayDeadlock = false
		s.compare("ROLLBACK AND NO CHAIN NO RELEASE")
		s.compare("SELECT nothing FROM d.fixed") // gives both the same diagnostics
	default:
		s.expectSame(got, s.direct.do(command))
	}
	return got.code
}

func (s *twins) expectSame(got, want twinAnswer) {
	s.d.totals.answers++
	s.statusStale = want.code != 0
	switch {
	case want.closed:
		s.fail("the server has closed the twin: %s", want.text)
		for _, n := range s.d.router.servers {
			s.d.Log(n.Rows("SELECT CONCAT_WS(' ', ID, USER, TIME, STATE, INFO) FROM information_schema.PROCESSLIST"))
		}
		s.d.FailNow()
	case got.text != want.text:
		s.fail("got %.400q, want %.400q", linesNotIn(got.text, want.text), linesNotIn(want.text, got.text))
	case got.status != want.status:
		s.fail("got the status flags %d, want %d", got.status, want.status)
	}
}

func linesNotIn(text, other string) string {
	others := strings.Split(other, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return slices.Contains(others, line) }), "; ")
}

func (s *twins) mayBeInTransaction() bool {
	return s.direct.IsInTransaction() || !s.direct.IsAutoCommit() || s.statusStale && s.mobility != alwaysMoved
}

// endImplicitTransaction keeps a session movable although it has changed autocommit or completion_type.
func (s *twins) endImplicitTransaction() {
	if s.limit != mayBeClosed && (s.direct.IsInTransaction() || !s.direct.IsAutoCommit()) {
		s.compare("COMMIT AND NO CHAIN NO RELEASE")
	} else if s.mayBeInTransaction() && s.limit == mayBeClosed {
		s.mobility = mayBeClosed
	}
}

func (s *twins) noteMove(crash bool) {
	kind := "crash"
	s.unsettled = &s.d.totals.crashes
	s.wasMoved, s.mayDeadlock = true, s.mobility == mayBeClosed && s.mayBeInTransaction()
	if !crash {
		kind, s.unsettled = "switchover", &s.d.totals.switchovers
	}
	if !crash && s.mobility == movedAtSwitchover {
		s.mobility = alwaysMoved
	}
	s.promised = s.mobility == alwaysMoved
	s.history = append(s.history, "-- "+kind)
}

// settle records the outcome of the last move, if that is still open.
func (s *twins) settle(moved bool) {
	tally := s.unsettled
	if s.unsettled = nil; tally == nil {
		return
	}
	s.promised = s.promised && (moved || !s.boundByProgram())
	if tally.all++; s.promised {
		tally.promised++
	}
	switch {
	case moved && s.promised:
		tally.promisedMoved++
		tally.moved++
	case moved:
		tally.moved++
	case s.promised:
		s.fail("a movable session was closed: %s", s.d.log.reasonFor(s.routed.LocalAddr().String()))
	default:
		s.close()
	}
}

var setsCharacteristics = regexp.MustCompile(`SESSION TRANSACTION|(tx|transaction)_(isolation|read_only)`)

// boundByProgram reports whether the session was closed because a function or trigger may have set the characteristics of
// its transactions, which router.md excepts.
func (s *twins) boundByProgram() bool {
	history, reason := strings.Join(s.history, "\n"), fmt.Sprint(s.d.log.reasonFor(s.routed.LocalAddr().String()))
	return strings.Contains(history, " p.") && strings.Contains(reason, string(state.ServerBound)) && setsCharacteristics.MatchString(history)
}

// compareVariables leaves the session as movable as it was.
func (s *twins) compareVariables() {
	if s.compare(s.d.readVariables) == mysql.ER_LOCK_DEADLOCK {
		s.compare(s.d.readVariables)
	}
	s.mayDeadlock = false
}

// finish compares the state that cannot be read without changing it, and closes the sessions.
func (s *twins) finish() {
	s.compareVariables()
	for _, probe := range s.d.probes() {
		if s.compare(probe); !s.closed() {
			s.history = s.history[:len(s.history)-1]
		}
	}
	if s.closed() {
		return
	}
	// The servers do not replicate, so a session's rows are spread over both.
	committed := func(c *twinConn) (rows int) {
		for _, n := range s.d.router.servers {
			count, _ := strconv.Atoi(n.Value("SELECT COUNT(*) FROM d.log WHERE who = '" + c.me + "'"))
			rows += count
		}
		return rows
	}
	if got, want := committed(s.routed), committed(s.direct); got != want {
		s.fail("%d rows were committed, want %d", got, want)
	}
	s.play(twinScript{commands: "SELECT LAST_INSERT_ID() | EXECUTE hidden"}) // last, because either may close the session
	s.close()
}
