package mysqlctl_test

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// moment is what MariaDB reports after one transaction of a history.
type moment struct {
	state, position string // gtid_binlog_state and gtid_binlog_pos
	set             gtid.Set
	file            string
	offset          int64
	events          int // GTID events in the binary logs so far
}

// history commits random transactions in several domains and under several server IDs, and records the
// server's answers after each. With gaps, it sometimes skips sequence numbers.
func history(t *testing.T, n *mysqltest.Node, r *rand.Rand, gaps bool) []moment {
	t.Helper()
	c, err := n.Root.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	run := func(format string, args ...any) {
		t.Helper()
		if _, err := c.ExecContext(t.Context(), fmt.Sprintf(format, args...)); err != nil {
			t.Fatal(err)
		}
	}
	domains, servers := []uint32{0, 2, 10, 1<<32 - 1}, []uint32{1, 9, 10, 200, 1<<32 - 1}
	last := map[uint32]uint64{}
	run("RESET MASTER")
	all := []moment{observe(t, n, c)}
	for range 40 {
		domain := domains[r.IntN(len(domains))]
		run("SET gtid_domain_id = %d, server_id = %d", domain, servers[r.IntN(len(servers))])
		if last[domain]++; gaps && r.IntN(4) == 0 {
			last[domain] += r.Uint64N(1 << r.IntN(55))
			run("SET gtid_seq_no = %d", last[domain])
		}
		run("INSERT INTO app.t (v) VALUES ('x')")
		if r.IntN(15) == 0 {
			run("FLUSH BINARY LOGS")
		}
		all = append(all, observe(t, n, c))
	}
	return all
}

func observe(t *testing.T, n *mysqltest.Node, c *sql.Conn) (m moment) {
	t.Helper()
	err := c.QueryRowContext(t.Context(), "SELECT @@gtid_binlog_state, @@gtid_binlog_pos").Scan(&m.state, &m.position)
	if err == nil {
		err = c.QueryRowContext(t.Context(), "SHOW MASTER STATUS").Scan(&m.file, &m.offset, new(string), new(string))
	}
	if err == nil {
		m.set, err = gtid.Parse(m.state)
	}
	if err != nil {
		t.Fatal(err)
	}
	logs, err := n.Binlogs.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range logs {
		m.events += strings.Count(n.Rows("SHOW BINLOG EVENTS IN '"+l.Name+"'"), "BEGIN GTID")
	}
	return m
}

// sorted puts a list of GTIDs into one order, because MariaDB lists some in the order of a hash table.
func sorted(list string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(list, ",")), ",")
}

//ha:run mariadb=ci mariadb-11.8=release
func TestDomainsAgainstServer(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB has domain GTIDs")
	}
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for _, gaps := range []bool{false, true} {
		all := history(t, n, r, gaps)
		for _, m := range all {
			checkMoment(t, n, m)
		}
		for range 150 {
			checkPair(t, n, all[r.IntN(len(all))], all[r.IntN(len(all))], gaps)
		}
		for _, m := range all[1:6] { // the server accepts the text, and finds the same latest GTIDs in it
			n.Exec("RESET MASTER", "SET GLOBAL gtid_binlog_state = '"+m.set.String()+"'")
			if state, position := n.Value("SELECT @@gtid_binlog_state"), n.Value("SELECT @@gtid_binlog_pos"); sorted(state) != sorted(m.state) || position != m.position {
				t.Errorf("%q became the state %q and the position %q, want %q", m.set, state, position, m.position)
			}
		}
		n.Exec("SET GLOBAL gtid_strict_mode = OFF", "SET GLOBAL gtid_slave_pos = ''")
	}
}

func checkMoment(t *testing.T, n *mysqltest.Node, m moment) {
	t.Helper()
	latest := sorted(gtid.List(m.set.Latest()))
	if sorted(m.set.String()) != sorted(m.state) || latest != sorted(m.position) {
		t.Errorf("the state %q at %q is printed as %q at %q", m.state, m.position, m.set, latest)
	}
	if at := n.Value("SELECT BINLOG_GTID_POS(?, ?)", m.file, m.offset); sorted(at) != latest {
		t.Errorf("BINLOG_GTID_POS is %q, Latest is %q", at, latest)
	}
	if read, err := binlog.SetAt(filepath.Join(n.Config.DataDir, m.file), m.offset); err != nil || !read.Equal(m.set) {
		t.Errorf("the log holds %q at the state %q: %v", read, m.state, err)
	}
}

func checkPair(t *testing.T, n *mysqltest.Node, a, b moment, gaps bool) {
	t.Helper()
	n.Exec("SET GLOBAL gtid_strict_mode = OFF", "SET GLOBAL gtid_slave_pos = '"+a.position+"'")
	reached := n.Value("SELECT MASTER_GTID_WAIT(?, 0)", gtid.List(b.set.Latest())) == "0"
	if a.set.Contains(b.set) != reached || reached != (a.events >= b.events) {
		t.Errorf("%q contains %q: %v; MASTER_GTID_WAIT: %v", a.set, b.set, a.set.Contains(b.set), reached)
	}
	later, earlier := a, b
	if !reached {
		later, earlier = b, a
	}
	if !a.set.Union(b.set).Equal(later.set) || !a.set.Intersect(b.set).Equal(earlier.set) {
		t.Errorf("%q and %q: union %q, intersection %q", a.set, b.set, a.set.Union(b.set), a.set.Intersect(b.set))
	}
	beyond, between := a.set.Beyond(b.set), uint64(max(0, a.events-b.events))
	if count := beyond.Count(); count < between || count > between && (!gaps || between == 0) { // skipped numbers count too
		t.Errorf("%q beyond %q is %q, which counts %d; the log has %d GTID events", a.set, b.set, beyond, count, between)
	}
	if parsed, err := gtid.Parse(beyond.String()); err != nil || !parsed.Equal(beyond) {
		t.Errorf("%q is parsed as %q: %v", beyond, parsed, err)
	}
}
