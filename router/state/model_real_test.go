package state

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/router/protocol"
)

var realSequences = flag.Int("sequences.real", 150, "how many random sequences TestModelMatchesServer adds")

// The model gives the errors, status flags, characteristics and committed rows of a real server.
func TestModelMatchesServer(t *testing.T) {
	server := startRealServer(t)
	random := rand.New(rand.NewPCG(*sequenceSeed, 0))
	for _, start := range starts {
		for _, c := range commands {
			server.compare(append(slices.Clip(start), c), random.IntN(2) == 0)
		}
	}
	for range *realSequences {
		server.compare(randomSequence(random, 4), random.IntN(2) == 0)
	}
}

var gist = regexp.MustCompile("ISOLATION|START")

type realServer struct {
	t       *testing.T
	node    *mysqltest.Node
	mariaDB bool
	// rival causes the deadlocks of conn.
	conn, rival *protocol.Conn
}

func startRealServer(t *testing.T) *realServer {
	node := mysqltest.Start(t, 1)[0]
	if !mysqltest.OnMariaDB(t) { // MariaDB's sessions keep their transaction after XA PREPARE, which is the harder case
		node.Exec("SET GLOBAL xa_detach_on_prepare = OFF")
	}
	mysqltest.Primary(t, 0, node)
	node.Exec("CREATE DATABASE m", "CREATE USER m", "GRANT ALL ON m.* TO m",
		"CREATE TABLE m.t (v INT NOT NULL)", "CREATE TABLE m.myisam (v INT) ENGINE=MyISAM",
		"CREATE TABLE m.pair (id INT PRIMARY KEY, v INT)", "INSERT INTO m.pair VALUES (1, 0), (2, 0)",
		"CREATE TABLE m.ballast (v INT)", "CREATE TABLE m.anchor (v INT) ENGINE=MyISAM",
		"CREATE FUNCTION m.writer() RETURNS INT DETERMINISTIC BEGIN "+insertRow+"; RETURN 1; END",
		"CREATE PROCEDURE m.inserts() BEGIN "+insertRow+"; "+insertRow+"; END",
		"CREATE PROCEDURE m.commits() BEGIN "+insertRow+"; COMMIT; "+insertRow+"; END",
		"CREATE PROCEDURE m.begins_and_fails() BEGIN START TRANSACTION; "+insertRow+"; "+badInsert+"; END",
		"CREATE PROCEDURE m.survives_deadlock() BEGIN DECLARE CONTINUE HANDLER FOR 1213 BEGIN END; "+lockPair+"; "+insertRow+"; END")
	s := &realServer{t: t, node: node, mariaDB: mysqltest.OnMariaDB(t)}
	s.conn, s.rival = s.connect(), s.connect()
	return s
}

func (s *realServer) connect() *protocol.Conn {
	address := fmt.Sprintf("%s:%d", s.node.Config.Host, s.node.Config.Port)
	c, err := client.Connect(address, "m", "", "m", func(c *client.Conn) error {
		c.UnsetCapability(mysql.CLIENT_QUERY_ATTRIBUTES)
		_ = c.SetCapability(mysql.CLIENT_MULTI_STATEMENTS)
		_ = c.SetCapability(mysql.CLIENT_MULTI_RESULTS)
		_ = c.SetCapability(mysql.CLIENT_SESSION_TRACK)
		return c.SetCollation("utf8mb4_general_ci")
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	conn := protocol.NewConn(c.Conn.Conn)
	conn.Capabilities = mysql.CLIENT_DEPRECATE_EOF | mysql.CLIENT_SESSION_TRACK
	return conn
}

func (s *realServer) send(conn *protocol.Conn, packet []byte) protocol.Reply {
	replies, err := conn.Do(packet)
	if len(replies) == 0 {
		s.t.Errorf("%q: %v", packet, err)
		return protocol.Reply{}
	}
	return replies[0]
}

func (s *realServer) exec(conn *protocol.Conn, sql string) protocol.Reply {
	r := s.send(conn, protocol.Query(sql))
	if r.Err != nil {
		s.t.Fatalf("%s: %v", sql, r.Err)
	}
	return r
}

// run runs a command. If prepared is true, it uses a prepared statement where the server accepts one.
func (s *realServer) run(c *command, prepared bool) protocol.Reply {
	if c.sql == ":ping" {
		return s.send(s.conn, []byte{mysql.COM_PING})
	}
	sql, onlyPrepares := strings.CutPrefix(c.sql, ":prepare ")
	if prepared || onlyPrepares {
		r := s.send(s.conn, protocol.Command(mysql.COM_STMT_PREPARE, sql))
		if onlyPrepares {
			return r
		}
		returnsRows := strings.HasPrefix(sql, "SELECT") || strings.HasPrefix(sql, "SHOW") // Do cannot read binary rows
		if r.Err == nil && !returnsRows {
			execute := binary.LittleEndian.AppendUint32([]byte{mysql.COM_STMT_EXECUTE}, r.Statement)
			return s.send(s.conn, append(execute, 0, 1, 0, 0, 0))
		}
	}
	return s.send(s.conn, protocol.Query(sql))
}

// runAsVictim makes a command that locks both rows of the pair lose a deadlock against a larger transaction.
func (s *realServer) runAsVictim(c *command, prepared bool) protocol.Reply {
	s.exec(s.rival, "BEGIN; INSERT INTO anchor VALUES (0)") // InnoDB spares a transaction that has written to MyISAM
	s.exec(s.rival, "UPDATE pair SET v = 1 WHERE id = 2; INSERT INTO ballast VALUES (0)"+strings.Repeat(",(0)", 50))
	done := make(chan protocol.Reply, 1)
	go func() { done <- s.run(c, prepared) }()
	polltest.Eventually(s.t, time.Minute, "the victim waits or fails", func() bool {
		waits := s.exec(s.rival, "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'")
		return len(done) > 0 || string(waits.Rows[0][1]) != "0"
	})
	s.exec(s.rival, "UPDATE pair SET v = 1 WHERE id = 1; ROLLBACK")
	return <-done
}

// compare runs a sequence on the model and on the server.
func (s *realServer) compare(sequence []*command, prepared bool) {
	s.exec(s.conn, "SET session_track_transaction_info = CHARACTERISTICS")
	sequence = slices.Concat(sequence, parseSequence(":ping"))
	model := modelServer{mariaDB: s.mariaDB}
	var characteristics string
	var dropped bool
	for i, c := range sequence {
		run := s.run
		if c.deadlocks() {
			run = s.runAsVictim
		}
		r := run(c, prepared)
		_ = r.EachChange(func(tracker protocol.Tracker, _, value []byte) {
			if tracker == protocol.TrackCharacteristics {
				characteristics = gist.FindString(string(value))
			}
		})
		got := modelAnswer{failed: r.Err != nil, hasStatus: r.HasStatus,
			status: r.Status & (mysql.SERVER_STATUS_IN_TRANS | mysql.SERVER_STATUS_AUTOCOMMIT)}
		want := model.answer(c, firstRowOf(i), maxActions)
		want.gtid = 0
		dropped = dropped || s.mariaDB && want.failed
		if dropped { // the model only approximates when MariaDB makes up for a dropped report
			want.characteristics = ""
		} else if r.HasStatus {
			got.characteristics = characteristics
		}
		if got != want {
			s.t.Errorf("%s (prepared: %t): got %+v (%v), but the model has %+v", describe(sequence[:i+1]), prepared, got, r.Err, want)
			s.reset()
			return
		}
	}
	if got, want := s.reset(), bits.OnesCount64(uint64(model.durable)); got != want {
		s.t.Errorf("%s: %d rows are committed, but the model has %d", describe(sequence), got, want)
	}
}

// reset rolls back what is open, and counts and deletes the committed rows.
func (s *realServer) reset() int {
	s.send(s.conn, protocol.Query("XA END 'x'"))
	s.send(s.conn, protocol.Query("XA ROLLBACK 'x'"))
	s.exec(s.conn, "ROLLBACK AND NO CHAIN; UNLOCK TABLES")
	s.send(s.conn, []byte{mysql.COM_RESET_CONNECTION})
	return int(s.exec(s.conn, "DELETE FROM t").RowCount + s.exec(s.conn, "DELETE FROM myisam").RowCount)
}
