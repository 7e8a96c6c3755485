package proxy_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/api/routing"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/proxy"
	"ha/router/state"
)

// interrupt sends a command that the primary never answers, and promotes the other server. The old one still runs the
// command afterwards.
func (r *router) interrupt(t *testing.T, command func() string) string {
	t.Helper()
	old := r.servers[r.primary]
	old.Freeze()
	defer old.Thaw()
	result := make(chan string, 1)
	go func() { result <- command() }()
	polltest.Eventually(t, timeout, "the command is sent", r.Relaying)
	r.failOver(t)
	return <-result
}

func testRecovery(t *testing.T, servers pair) {
	const (
		insert = "INSERT INTO ledger VALUES (1)"
		rows   = "COMMIT|SELECT COUNT(*) FROM ledger"
		closed = "connection was bad"
		lost   = "ERROR 1213 (40001)"
	)
	servers.exec("CREATE TABLE a.ledger (v INT)",
		"CREATE FUNCTION a.conflict() RETURNS INT NO SQL BEGIN SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213; RETURN 1; END")
	committed, rolledBack := routing.Outcome{Committed: true}, routing.Outcome{RolledBack: true}
	thrice := strings.Repeat(lost+": "+state.ErrTransactionLost.Message+"\n", 3)
	for name, c := range map[string]struct {
		setup, interrupted, answer string
		then, want                 string
		outcome                    routing.Outcome
		unhidden                   bool
	}{
		"SET":                      {interrupted: "SET time_zone = '+01:00'", then: "SELECT @@time_zone", want: "+01:00"},
		"BEGIN":                    {interrupted: "BEGIN", then: insert + "|ROLLBACK|" + rows, want: "0"},
		"read":                     {interrupted: "SELECT v FROM name", answer: "a", then: insert + "|ROLLBACK|" + rows, want: "1"},
		"read, turned off":         {interrupted: "SELECT v FROM name", answer: closed, unhidden: true},
		"read with a count":        {interrupted: "SELECT SQL_CALC_FOUND_ROWS v FROM name, (SELECT 1 UNION SELECT 2) n LIMIT 1", answer: "a", then: "SELECT FOUND_ROWS()", want: "2"},
		"locking read":             {interrupted: "SELECT v FROM name FOR UPDATE", answer: closed},
		"first statement":          {setup: "BEGIN", interrupted: insert, then: rows, want: "1"},
		"after a savepoint":        {setup: "SET autocommit = 0|SAVEPOINT s", interrupted: insert, then: "ROLLBACK TO s|" + rows, want: "0"},
		"characteristics":          {setup: "SET TRANSACTION READ ONLY|BEGIN", interrupted: insert, answer: "ERROR 1792"},
		"snapshot":                 {setup: "START TRANSACTION WITH CONSISTENT SNAPSHOT", interrupted: insert, answer: lost},
		"second statement":         {setup: "BEGIN|" + insert, interrupted: insert, answer: lost, then: "BEGIN|" + insert + "|" + rows, want: "1"},
		"SHOW in a transaction":    {setup: "BEGIN|" + insert, interrupted: "SHOW TABLES LIKE 'x'", then: "COMMIT", want: lost},
		"ignored at a savepoint":   {setup: "SET autocommit = 0|" + insert, interrupted: "SAVEPOINT s", answer: lost, then: "DO 0|COMMIT", want: lost},
		"ignored at a read":        {setup: "BEGIN|" + insert, interrupted: "DO 0", answer: lost, then: "DO SLEEP(0.1)|" + insert, want: lost},
		"queued writes":            {setup: "BEGIN|" + insert, interrupted: insert, answer: lost, then: "DO SLEEP(0.1)|" + insert, want: lost},
		"never rolled back":        {setup: "BEGIN|" + insert, interrupted: insert, answer: lost, then: strings.Repeat(insert+"|", 10) + "DO SLEEP(2)|" + insert + "|DO 0", want: closed},
		"retry without ROLLBACK":   {setup: "SET autocommit = 0|" + insert, interrupted: insert, answer: lost, then: insert + "|" + rows, want: "1"},
		"chained ROLLBACK":         {setup: "SET completion_type = 1|BEGIN|" + insert, interrupted: "ROLLBACK", then: insert + "|" + rows, want: "1"},
		"ROLLBACK":                 {setup: "BEGIN|" + insert, interrupted: "ROLLBACK", then: insert + "|" + rows, want: "1"},
		"CALL":                     {setup: "SET autocommit = 0", interrupted: "CALL two()", answer: lost},
		"nontransactional table":   {setup: "BEGIN", interrupted: "INSERT INTO scratch VALUES (1)", answer: closed},
		"COMMIT of reads":          {setup: "BEGIN|SELECT v FROM name", interrupted: "COMMIT", then: rows, want: "0"},
		"COMMIT that took place":   {setup: insert + "|BEGIN|" + insert, interrupted: "COMMIT", outcome: committed, unhidden: true, then: rows, want: "0"},
		"COMMIT that did not":      {setup: "BEGIN|" + insert, interrupted: "COMMIT", outcome: rolledBack, answer: lost, then: "ROLLBACK|" + rows, want: "0"},
		"COMMIT that is repeated":  {setup: "BEGIN|" + insert, interrupted: "COMMIT", outcome: rolledBack, answer: lost, then: "COMMIT", want: lost},
		"repeated with an option":  {setup: "BEGIN|" + insert, interrupted: "COMMIT", outcome: rolledBack, answer: lost, then: "COMMIT AND CHAIN", want: lost},
		"committed by a SET":       {setup: "SET autocommit = 0|SAVEPOINT s|" + insert + "|SET autocommit = 1; SET autocommit = 0", interrupted: insert, answer: closed},
		"chained characteristics":  {setup: "START TRANSACTION READ ONLY|DO 0", interrupted: "SET sql_notes = 1", then: "ROLLBACK AND CHAIN|" + insert, want: "ERROR 1792"},
		"write behind a savepoint": {setup: "SET autocommit = 0|" + insert + "|SAVEPOINT s", interrupted: insert, answer: lost, then: insert, want: lost},
		"after a signalled 1213":   {setup: "BEGIN|" + insert + "|!SELECT conflict()", interrupted: "SET sql_notes = 1", then: "COMMIT", want: lost},
		"autocommit turned on":     {setup: "SET autocommit = 0|SELECT v FROM name", interrupted: "SET autocommit = 1", answer: closed},
		"BEGIN after a read":       {setup: "SET autocommit = 0|SELECT v FROM name|BEGIN", interrupted: insert, answer: lost, then: insert, want: lost},
		"queued behind a BEGIN":    {setup: "SET autocommit = 0|SELECT v FROM name", interrupted: "BEGIN", answer: lost, then: insert + "|" + insert + "|" + rows, want: thrice + "0"},
		"queued behind SAVEPOINT":  {setup: "SET autocommit = 0|" + insert, interrupted: "SAVEPOINT s", answer: lost, then: insert + "|" + insert + "|" + rows, want: thrice + "0"},
		"autocommit left on":       {setup: "BEGIN|" + insert, interrupted: insert, answer: lost, then: "SET autocommit = 1|" + insert, want: lost},
		"COMMIT without proof":     {setup: "BEGIN|" + insert, interrupted: "COMMIT", answer: closed},
		"COMMIT, then closed":      {setup: "SET @a = 1|BEGIN|" + insert, interrupted: "COMMIT", outcome: committed, then: "DO 0", want: closed},
		"COMMIT after unseen one":  {setup: "BEGIN|" + insert + "|!DROP TABLE x|BEGIN|" + insert, interrupted: "COMMIT", outcome: committed, answer: closed},
		"write that took place":    {interrupted: insert, outcome: committed, answer: closed},
		"write that did not":       {interrupted: insert, outcome: rolledBack, answer: lost, then: rows, want: "0"},
	} {
		t.Run(name, func(t *testing.T) {
			servers[1].Exec("DELETE FROM a.ledger")
			r := startRouter(t, servers, func(config *proxy.Config) {
				config.HideCrashes = !c.unhidden
				config.Resolve = func(context.Context, string, routing.Commit) (routing.Outcome, error) { return c.outcome, nil }
			})
			conn := stateCase{setup: cmp.Or(c.setup, "DO 0")}.open(t, r.write, newProtocol)
			check := func(got, want string) {
				t.Helper()
				if want == closed || strings.HasPrefix(want, "ERROR") {
					contains(t, got, want)
				} else {
					equal(t, "answer", strings.TrimSpace(got), want)
				}
			}
			if check(r.interrupt(t, func() string { return run(conn, c.interrupted) }), c.answer); c.then != "" {
				check(runAll(conn, c.then), c.want)
			}
		})
	}
	t.Run("a driver sees a lost transaction as open until its error", func(t *testing.T) {
		r := startRouter(t, servers)
		c := stateCase{setup: "BEGIN|" + insert}.open(t, r.write, oldProtocol)
		equal(t, "ping", r.interrupt(t, func() string { return fmt.Sprint(c.Ping()) }), "<nil>")
		var st *client.Stmt
		equal(t, "prepare", r.interrupt(t, func() string {
			var err error
			st, err = c.Prepare("SELECT CONCAT('x', ?)")
			return fmt.Sprint(err)
		}), "<nil>")
		_, err := c.Prepare(insert)
		must(t, err)
		equal(t, "open", c.IsInTransaction(), true)
		send(t, c, mysql.COM_STMT_SEND_LONG_DATA, 1, 0, 0, 0, 0, 0, 'y')
		contains(t, show(st.Execute("1")), lost)
		contains(t, run(c, "SHOW WARNINGS"), "1213")
		equal(t, "open after the error", c.IsInTransaction(), true)
		must(t, c.Rollback())
		equal(t, "result", r.interrupt(t, func() string { return show(st.Execute("2")) }), "x2")
		equal(t, "open", c.IsInTransaction(), false)
	})
	t.Run("a commit that was killed too gets one answer", func(t *testing.T) {
		var r *router
		r = startRouter(t, servers, func(config *proxy.Config) {
			config.Resolve = func(context.Context, string, routing.Commit) (routing.Outcome, error) {
				r.CancelAll()
				return committed, nil
			}
		})
		c := stateCase{setup: "BEGIN|" + insert}.open(t, r.write, newProtocol)
		equal(t, "answer", r.interrupt(t, func() string { return run(c, "COMMIT") }), "")
		r.onPrimary(t, c)
	})
	t.Run("a write after a deadlock in a prepare is in autocommit", func(t *testing.T) {
		r := startRouter(t, servers, func(config *proxy.Config) {
			config.Resolve = func(context.Context, string, routing.Commit) (routing.Outcome, error) { return committed, nil }
		})
		servers.exec("CREATE TABLE a.before_ledger (v INT)")
		c := stateCase{setup: "BEGIN|" + insert}.open(t, r.write, newProtocol)
		renamed := inBackground(connect(t, servers.address(0)), "RENAME TABLE before_ledger TO x, ledger TO before_ledger, x TO ledger")
		polltest.Eventually(t, timeout, "RENAME has one table and waits for the other", func() bool {
			return servers[0].Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'RENAME%' AND STATE LIKE '%metadata lock'") == "1"
		})
		_, err := c.Prepare("SELECT v FROM before_ledger")
		contains(t, err, lost)
		equal(t, "RENAME", <-renamed, "")
		contains(t, r.interrupt(t, func() string { return run(c, insert) }), closed)
	})
	t.Run("commits without a question count as unknown", func(t *testing.T) {
		for sql, want := range map[string]uint64{"COMMIT": 1, "COMMIT AND CHAIN": 1, "BEGIN": 1, insert: 0} {
			r := startRouter(t, servers, func(config *proxy.Config) { config.HideCrashes = false })
			c := stateCase{setup: "BEGIN|" + insert}.open(t, r.write, newProtocol)
			contains(t, r.interrupt(t, func() string { return run(c, sql) }), closed)
			equal(t, sql, r.Stats().Commits.Unknown, want)
		}
	})
	t.Run("a restricted variable is set to its default", func(t *testing.T) {
		if !mysqltest.OnMariaDB(t) {
			t.Skip("MySQL asks for the privilege")
		}
		r := startRouter(t, servers)
		c := connect(t, r.write)
		for _, sql := range []string{"SET @@binlog_format = DEFAULT", "SET binlog_format = DEFAULT, @@lc_time_names = 'de_DE'"} {
			expect(t, c, sql, "")
			equal(t, "closed", r.failOver(t)+r.switchOver(t), "")
		}
		expect(t, c, "SELECT @@lc_time_names", "de_DE")
	})
	t.Run("a statement's timeout is not the session's", func(t *testing.T) {
		if !mysqltest.OnMariaDB(t) {
			t.Skip("only MariaDB has SET STATEMENT")
		}
		r := startRouter(t, servers)
		c := connect(t, r.write)
		for _, next := range []string{"", "|" + insert} {
			runAll(c, "SET STATEMENT max_statement_time=9 FOR "+insert+next)
			equal(t, "closed", r.failOver(t), "")
			expect(t, c, "SELECT @@max_statement_time = 0", "1")
		}
	})
	t.Run("wait_timeout", func(t *testing.T) {
		mysqltest.SkipOnMariaDB(t, "it sends no error")
		direct, routed := connect(t, servers.address(0)), connect(t, startRouter(t, servers).write)
		expect(t, direct, "SET wait_timeout = 1", "")
		expect(t, routed, "SET wait_timeout = 1", "")
		want, _ := io.ReadAll(direct.Conn.Conn)
		got, _ := io.ReadAll(routed.Conn.Conn)
		contains(t, string(want), "inactivity")
		equal(t, "last packet", string(got), string(want))
	})
}

// testInitConnect has each login insert a row, as an audit log does.
func testInitConnect(t *testing.T, servers pair) {
	const insert, closed = "INSERT INTO orders VALUES ()", "connection was bad"
	servers.exec("CREATE TABLE a.logins (id SERIAL)", "CREATE TABLE a.orders (id SERIAL)", "SET GLOBAL init_connect = 'INSERT INTO a.logins VALUES ()'")
	defer servers.exec("SET GLOBAL init_connect = ''")
	for name, c := range map[string]struct {
		before        string
		moved, proven bool
	}{
		"first commit":              {before: "DO 0"},
		"second commit":             {before: insert, proven: true},
		"first commit after a move": {before: insert, moved: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := startRouter(t, servers, func(config *proxy.Config) {
				config.Resolve = func(context.Context, string, routing.Commit) (routing.Outcome, error) {
					return routing.Outcome{Committed: true}, nil
				}
			})
			conn := stateCase{setup: c.before}.open(t, r.write, newProtocol)
			if c.moved {
				equal(t, "closed", r.failOver(t), "")
			}
			expect(t, conn, "BEGIN", "")
			expect(t, conn, insert, "")
			if answer := r.interrupt(t, func() string { return run(conn, "COMMIT") }); c.proven {
				equal(t, "answer", answer, "")
			} else {
				contains(t, answer, closed)
			}
		})
	}
	t.Run("its insert ID does not replace a lost one", func(t *testing.T) {
		r := startRouter(t, servers)
		conn := stateCase{setup: insert}.open(t, r.write, newProtocol)
		equal(t, "closed", r.failOver(t)+r.failOver(t), "")
		expect(t, conn, "INSERT INTO orders VALUES (1000)", "")
		contains(t, run(conn, "SELECT LAST_INSERT_ID()"), string(state.ValueLost))
	})
}
