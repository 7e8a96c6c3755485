package proxy_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/proxy"
	"ha/router/state"
)

const settings = "SELECT DATABASE(), @@sql_mode, @@time_zone, @@autocommit, @@character_set_client, @@character_set_results, " +
	"@@collation_connection, @@collation_database, @@group_concat_max_len, @@foreign_key_checks, @@long_query_time, @@lc_time_names, " +
	"@@sql_select_limit, CURRENT_ROLE() LIMIT 1; SHOW VARIABLES WHERE Variable_name LIKE 't%isolation' OR Variable_name LIKE 't%read_only'"

// stateCase is one kind of session state.
type stateCase struct {
	setup string // commands, separated by |; one that begins with ! fails
	read  string // shows the state
	// always is why the session is closed at any move, and crash why it is closed at a failover. Otherwise it must be moved.
	always, crash state.Reason
}

var stateCases = map[string]stateCase{
	"inherited defaults":      {setup: "SELECT 1"},
	"ordinary work":           {setup: "BEGIN|INSERT INTO t (v) VALUES (LOWER('x@y'))|SELECT COUNT(*) FROM t|COMMIT|SELECT v FROM name|!SELECT nothing"},
	"schema":                  {setup: "USE b"},
	"schema, not ASCII":       {setup: "USE `ä`"},
	"variables":               {setup: "SET sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES'), long_query_time = 1.5|SET lc_time_names = 'de_DE', foreign_key_checks = 0"},
	"switch, then autocommit": {setup: "SET unique_checks = OFF, sql_safe_updates = 1|SET autocommit = 0", read: "SELECT @@unique_checks, @@sql_safe_updates|SET autocommit = 1"},
	"computed switch":         {setup: "SET @off = 0|SET foreign_key_checks = @off, sql_notes = 1 - 1", read: "SELECT @@sql_notes", crash: state.NotClean},
	"empty variable":          {setup: "SET sql_mode = ''"},
	"select limit":            {setup: "SET sql_select_limit = 0"},
	"isolation":               {setup: "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY"},
	"no autocommit":           {setup: "SET autocommit = 0|SELECT v FROM name|COMMIT"},
	"names":                   {setup: "SET NAMES latin1"},
	"names with a warning":    {setup: "SET NAMES utf8|SELECT v FROM name", read: "SHOW WARNINGS"},
	"names and collation":     {setup: "SET NAMES utf8mb4 COLLATE 'utf8mb4_bin'"},
	"collation, then names":   {setup: "SET collation_connection = latin1_bin|SET NAMES latin1"},
	"names, then collation":   {setup: "SET NAMES latin1, collation_connection = ascii_bin"},
	"both in one statement":   {setup: "SET collation_connection = ascii_bin, NAMES latin1"},
	"character set":           {setup: "USE b|SET CHARACTER SET ascii", crash: state.NotClean},
	"unconverted results":     {setup: "SET character_set_results = NULL"},
	"trackers of a driver":    {setup: "SET time_zone = '+01:00', session_track_system_variables = CONCAT('time_zone', ',autocommit'), @@session_track_schema = 0|USE b|SET sql_mode = ''"},
	"role":                    {setup: "SET ROLE reader|USE c", read: "SELECT v FROM name", crash: state.NotClean},
	"numbers":                 {setup: "SET @a = -1, @b = 18446744073709551615, @c = 1.50, @d = 0.1e0 + 0.2e0, @e = CAST(7 AS DECIMAL), @f = -0e0", read: "SELECT @a, @b, @c, @d, @e, @a/3, @c/7, @d/3, @e/3, @f", crash: state.NotClean},
	"strings":                 {setup: "SET @a = _latin1 X'e4' COLLATE latin1_bin, @`b``` = X'00ff', @c = '', @d = NULL", read: "SELECT HEX(@a), COLLATION(@a), HEX(@`b```), CHARSET(@`b```), @c, @d", crash: state.NotClean},
	"untracked variables":     {setup: "SELECT @a := 1|SELECT 2 INTO @b|SET @c = 3, time_zone = '+02:00'", read: "SELECT @a, @b, @c", crash: state.NotClean},
	"huge variable":           {setup: "SET @a = REPEAT('x', 2000000)", always: state.UserVariables, crash: state.NotClean},
	"insert ID":               {setup: "DO LAST_INSERT_ID(41)|REPLACE INTO t VALUES (-5, '')", read: "SELECT LAST_INSERT_ID()", crash: state.ValueLost},
	"insert ID and limit":     {setup: "DO LAST_INSERT_ID(41)|SET sql_select_limit = 0", read: "SELECT LAST_INSERT_ID() LIMIT 1", crash: state.ValueLost},
	"insert ID replaced":      {setup: "INSERT INTO t (v) VALUES ('')", read: "DO LAST_INSERT_ID(1000000)|SELECT LAST_INSERT_ID()"},
	"warnings":                {setup: "SELECT 1 + 'x'", read: "SHOW WARNINGS", always: state.ValueLost},
	"found rows":              {setup: "SELECT SQL_CALC_FOUND_ROWS * FROM t LIMIT 0", read: "SELECT FOUND_ROWS()", always: state.ValueLost},
	"row count":               {setup: "INSERT INTO t (v) VALUES ('')", read: "SELECT ROW_COUNT()", always: state.ValueLost},
	"status counter":          {setup: "SELECT v FROM name", read: "SHOW STATUS LIKE 'Handler_read%'", always: state.ValueLost},
	"status, not a counter":   {setup: "SELECT v FROM name", read: "SHOW STATUS LIKE 'Compression'"},
	"counts replaced":         {setup: "SELECT 1 + 'x'", read: "SELECT v FROM name|SELECT FOUND_ROWS(), ROW_COUNT()|SHOW WARNINGS"},
	"transaction":             {setup: "BEGIN", always: state.OpenTransaction},
	"failed first statement":  {setup: "SET autocommit = 0|!INSERT INTO t VALUES ('x', 1/0)", always: state.OpenTransaction},
	"next transaction":        {setup: "SET TRANSACTION READ ONLY", always: state.OpenTransaction},
	"last transaction":        {setup: "SET TRANSACTION READ ONLY|BEGIN|COMMIT"},
	"table lock":              {setup: "LOCK TABLES b.name READ", always: state.TableLock},
	"table unlocked":          {setup: "LOCK TABLES b.name READ|UNLOCK TABLES"},
	"named lock":              {setup: "DO GET_LOCK(HEX(CONNECTION_ID()), 0)", always: state.NamedLock},
	"named lock released":     {setup: "DO GET_LOCK(HEX(CONNECTION_ID()), 0)|DO RELEASE_LOCK(HEX(CONNECTION_ID()))", crash: state.NotClean},
	"other lock released":     {setup: "DO GET_LOCK(HEX(CONNECTION_ID()), 0)|DO RELEASE_LOCK('other')", always: state.NamedLock, crash: state.NotClean},
	"temporary table":         {setup: "CREATE TEMPORARY TABLE x (v INT)|DROP TABLE IF EXISTS b.x", always: state.TemporaryTable},
	"temporary table gone":    {setup: "CREATE TEMPORARY TABLE x (v INT)|DROP TABLE a.x", crash: state.NotClean},
	"temporary table moved":   {setup: "CREATE TEMPORARY TABLE x (v INT)|ALTER TABLE x RENAME y|DROP TABLE IF EXISTS x", always: state.TemporaryTable},
	"PREPARE":                 {setup: "PREPARE s FROM 'SELECT 1'", always: state.SQLPrepare},
	"DEALLOCATE":              {setup: "PREPARE s FROM 'SELECT 1'|DEALLOCATE PREPARE S", crash: state.NotClean},
	"handler":                 {setup: "HANDLER name OPEN", always: state.ServerBound},
	"timestamp":               {setup: "SET timestamp = 1000", always: state.ServerBound},
	"next insert ID":          {setup: "SET insert_id = 1000", always: state.ServerBound},
	"procedure":               {setup: "CALL two()|CALL zone()|CALL variable()", read: "SELECT @hidden", crash: state.NotClean},
	"procedure fails":         {setup: "!CALL zone_then_fail()", crash: state.NotClean},
	"procedure begins":        {setup: "!CALL begin_then_fail()", always: state.OpenTransaction, crash: state.NotClean},
	"procedure's table":       {setup: "CALL temp()", always: state.TemporaryTable, crash: state.NotClean},
	"procedure's PREPARE":     {setup: "CALL prep()", always: state.SQLPrepare, crash: state.NotClean},
	"procedure untracks":      {setup: "CALL untrack()", always: state.Untracked, crash: state.NotClean},
	"failed DEALLOCATE":       {setup: "!DEALLOCATE PREPARE s|CALL prep()", always: state.SQLPrepare, crash: state.NotClean},
	"procedure's found rows":  {setup: "SELECT SQL_CALC_FOUND_ROWS * FROM t LIMIT 0", read: "CALL found()", always: state.ValueLost},
	"trigger's insert ID":     {setup: "INSERT INTO t (v) VALUES ('')", read: "INSERT INTO audited VALUES (3)|SELECT @parent > 0", crash: state.ValueLost},
	"trigger, then error":     {setup: "!INSERT INTO audited VALUES (4), ((SELECT 1 UNION SELECT 2))|SET lc_time_names = 'de_DE'", read: "SELECT @audited", crash: state.NotClean},
	"function's lock":         {setup: "SELECT take()", always: state.NamedLock, crash: state.NotClean},
	"view's lock":             {setup: "SELECT v FROM taking", always: state.NamedLock, crash: state.NotClean},
	"trigger's assignment":    {setup: "INSERT INTO quiet VALUES (3)", read: "SELECT @quiet", crash: state.NotClean},
	"definition":              {setup: "DO 0", read: "CREATE PROCEDURE brief() BEGIN DO 0; SELECT FOUND_ROWS(); END|DROP PROCEDURE brief"},
	"harmless procedure":      {setup: "CALL two()|SELECT COUNT(*) FROM quiet"},
	"lock, then TRUNCATE":     {setup: "LOCK TABLES scratch WRITE|TRUNCATE scratch", always: state.TableLock},
	"literal lock released":   {setup: "DO GET_LOCK('a', 0)|SELECT RELEASE_LOCK('a')"},
	"lock with an answer":     {setup: "SELECT GET_LOCK(HEX(CONNECTION_ID()), 0)|SELECT RELEASE_LOCK(HEX(CONNECTION_ID()))"},
	"switch by expression":    {setup: "SET foreign_key_checks = ABS(0)"},
	"setting that warns":      {setup: "SET NAMES utf8 COLLATE utf8_bin, group_concat_max_len = 1"},
	"trigger's variable":      {setup: "INSERT INTO audited VALUES (3)", read: "SELECT @audited", crash: state.NotClean},
}

func runAll(c *client.Conn, commands string) (out string) {
	for sql := range strings.SplitSeq(commands, "|") {
		out += run(c, sql) + "\n"
	}
	return out
}

func (c stateCase) open(t *testing.T, address string, protocol client.Option) *client.Conn {
	t.Helper()
	conn := connectFrom(t, ownAddress(), address, protocol)
	for sql := range strings.SplitSeq(c.setup, "|") {
		sql, fails := strings.CutPrefix(sql, "!")
		if got := run(conn, sql); strings.HasPrefix(got, "ERROR") != fails {
			t.Fatalf("%s: %q", sql, got)
		}
	}
	return conn
}

// After a move, each kind of state is the same as in a direct session, or the session is closed for the right reason.
func testState(t *testing.T, servers pair) {
	for name, protocol := range map[string]client.Option{"old protocol": oldProtocol, "new protocol": newProtocol} {
		t.Run(name+", switchover", func(t *testing.T) { moveAllCases(t, servers, protocol, false) })
		t.Run(name+", failover", func(t *testing.T) { moveAllCases(t, servers, protocol, true) })
	}
}

func moveAllCases(t *testing.T, servers pair, protocol client.Option, crash bool) {
	r := startRouter(t, servers, func(c *proxy.Config) { c.HideCrashes = false })
	conns, results := map[string]*client.Conn{}, map[string]<-chan string{}
	for name, c := range stateCases {
		conns[name] = c.open(t, r.write, protocol)
	}
	if crash {
		r.HoldWithoutInspection()
	} else {
		r.HoldWithoutDrain(mysqltest.Ctx(t, timeout))
	}
	for name, c := range stateCases { // a waiting client learns why it is closed
		result := make(chan string, 1)
		results[name] = result
		go func() { result <- runAll(conns[name], cmp.Or(c.read, "DO 0")+"|"+settings) }()
	}
	polltest.Eventually(t, timeout, "all sessions wait", func() bool { s := r.Stats(); return s.Waiting == s.Sessions["write"] })
	r.failOver(t)
	for name, c := range stateCases {
		t.Run(name, func(t *testing.T) {
			got, closed := <-results[name], c.always
			if crash {
				closed = cmp.Or(c.crash, c.always)
			}
			switch {
			case closed == state.NamedLock && mysqltest.OnMariaDB(t): // the inspection may have closed it
				contains(t, conns[name].Ping(), "connection was bad")
			case closed != "":
				contains(t, got, "could not be moved ("+string(closed)+")")
			default:
				equal(t, "state", got, runAll(c.open(t, servers.address(0), protocol), cmp.Or(c.read, "DO 0")+"|"+settings))
				if run(conns[name], "SET sql_select_limit = 1"); strings.Contains(got, "ERROR ") {
					t.Error(got)
				}
				r.onPrimary(t, conns[name])
			}
		})
	}
}

func testPreparedStatements(t *testing.T, servers pair) {
	prepare := func(t *testing.T, c *client.Conn, sql string) *client.Stmt {
		st, err := c.Prepare(sql)
		must(t, err)
		return st
	}
	packets := func(t *testing.T, c *client.Conn, n int) (all []string) {
		for range n {
			packet, err := c.ReadPacket()
			must(t, err)
			all = append(all, string(packet))
		}
		return all
	}
	t.Run("they keep their IDs, schema and SQL mode", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		must(t, prepare(t, c, "SELECT 0").Close())
		first := prepare(t, c, "SELECT v, ? || 1 FROM name")
		expect(t, c, "USE b; SET sql_mode = 'PIPES_AS_CONCAT'", "")
		second := prepare(t, c, "SELECT v, ? || 1 FROM name")
		for _, move := range []func(*testing.T) string{r.failOver, r.switchOver, r.switchOver} {
			equal(t, "closed", move(t), "")
			equal(t, "results", show(first.Execute(5))+", "+show(second.Execute("5")), "a 1, b 51")
			expect(t, c, "SELECT v || 1 FROM name", "b1")
		}
	})
	t.Run("parameter types are sent only once", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write, oldProtocol)
		equal(t, "result", show(prepare(t, c, "SELECT CONCAT('x', ?)").Execute(int8(1))), "x1")
		r.failOver(t)
		send(t, c, mysql.COM_STMT_EXECUTE, 1, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 42)
		contains(t, packets(t, c, 5)[3], "x42")
	})
	for name, protocol := range map[string]client.Option{"old": oldProtocol, "new": newProtocol} {
		t.Run("cursors in the "+name+" protocol", func(t *testing.T) {
			r := startRouter(t, servers)
			open, finished := connect(t, r.write, protocol), connect(t, r.write, protocol)
			for _, c := range []*client.Conn{open, finished} {
				prepare(t, c, "SELECT v FROM name")
				send(t, c, mysql.COM_STMT_EXECUTE, 1, 0, 0, 0, 1, 1, 0, 0, 0)
				packets(t, c, 3)
			}
			send(t, finished, mysql.COM_STMT_FETCH, 1, 0, 0, 0, 9, 0, 0, 0)
			contains(t, packets(t, finished, 2)[0], "\x01a")
			equal(t, "closed", r.failOver(t), string(state.OpenCursor))
			r.onPrimary(t, finished)
		})
	}
	t.Run("an unfinished parameter", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		prepare(t, c, "SELECT ?")
		send(t, c, mysql.COM_STMT_SEND_LONG_DATA, 1, 0, 0, 0, 0, 0, 'x')
		must(t, c.Ping())
		equal(t, "closed", r.failOver(t), string(state.LongData))
	})
	t.Run("a reset forgets everything", func(t *testing.T) {
		r := startRouter(t, servers)
		c := connect(t, r.write)
		st := prepare(t, c, "SELECT 1")
		expect(t, c, "SET @a = 1, foreign_key_checks = 0; CREATE TEMPORARY TABLE x (v INT); USE b", "")
		send(t, c, mysql.COM_RESET_CONNECTION)
		packets(t, c, 1)
		expect(t, c, "USE b; SET lc_time_names = 'de_DE'", "")
		before := run(c, settings)
		equal(t, "closed", r.switchOver(t), "")
		expect(t, c, settings, before)
		contains(t, show(st.Execute()), "Unknown prepared statement")
	})
}

// MariaDB reports no variables to a session that began while the global session_track_system_variables was empty.
func testUntrackedServer(t *testing.T, servers pair) {
	const tracked = "@@GLOBAL.session_track_system_variables"
	defer servers[1].Exec("SET " + tracked + " = '" + servers[1].Value("SELECT "+tracked) + "'")
	servers[1].Exec("SET " + tracked + " = ''")
	r := startRouter(t, servers)
	c := connect(t, r.write)
	r.onPrimary(t, c)
	equal(t, "closed", r.failOver(t), "")
	expect(t, c, "SET NAMES latin1", "")
	r.onPrimary(t, c)
	if closed := r.failOver(t); closed != string(state.Untracked) || !mysqltest.OnMariaDB(t) {
		expect(t, c, "SELECT @@character_set_client", "latin1")
	}
}
