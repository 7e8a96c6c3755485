package proxy_test

import (
	"database/sql"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	driver "github.com/go-sql-driver/mysql"

	"ha/internal/polltest"
	"ha/router/proxy"
)

//ha:package mysql=test mariadb=ci mysql-8.0=long mysql-9=long mariadb-11.8=long

func testPackets(t *testing.T, servers pair) {
	r := startRouter(t, servers)
	db, err := sql.Open("mysql", fmt.Sprintf("u:%s@tcp(%s)/a", password, r.write))
	must(t, err)
	defer db.Close()
	const frame = 1<<24 - 1
	for _, size := range []int{frame - len("\x03SELECT '' v"), frame - 4, frame + 1} { // an exact command, an exact row, a row like EOF
		var got string
		want := strings.Repeat("x", size)
		must(t, db.QueryRow("SELECT '"+want+"' v").Scan(&got))
		equal(t, "the value came back", got == want, true)
	}
	expect(t, connect(t, r.write), "SELECT 0; CALL two(); DO 0; SELECT 3", "0 1 2   3")

	driver.RegisterReaderHandler("rows", func() io.Reader { return strings.NewReader(strings.Repeat("loaded by the client\n", 5000)) })
	_, err = db.Exec("LOAD DATA LOCAL INFILE 'Reader::rows' INTO TABLE t (v)")
	must(t, err)
	equal(t, "rows", servers[0].Value("SELECT COUNT(*) FROM a.t WHERE v LIKE 'loaded%'"), "5000")
	equal(t, "closed", r.switchOver(t), "")
}

func testKill(t *testing.T, servers pair) {
	const sleep = "SELECT v FROM name WHERE SLEEP(60)"
	r := startRouter(t, servers)
	killer, victim := connect(t, r.write), connect(t, r.write)
	interrupt := func(victim *client.Conn, server int, id any) {
		t.Helper()
		result := inBackground(victim, sleep)
		awaitRunning(t, servers[server], sleep)
		expect(t, killer, fmt.Sprint("KILL QUERY ", id), "")
		<-result
		must(t, victim.Ping())
	}
	greeted, selected := victim.GetConnectionID(), run(victim, "SELECT CONNECTION_ID()")
	interrupt(victim, 0, greeted)
	interrupt(victim, 0, selected)
	for id := 0; fmt.Sprintf("%10d", id) <= fmt.Sprintf("%10s", selected); { // so that the killer cannot get the same ID
		c := connect(t, servers.address(1))
		id = int(c.GetConnectionID())
		_ = c.Quit()
	}
	equal(t, "closed", r.switchOver(t), "")
	interrupt(victim, 1, greeted)
	interrupt(victim, 1, run(victim, "SELECT CONNECTION_ID()"))
	interrupt(victim, 1, selected)

	r.SetRoutes(proxy.Routes{Epoch: r.epoch, Primary: new(r.server(1)), Replicas: []proxy.Server{r.server(0)}})
	reader := connect(t, r.read)
	interrupt(reader, 0, reader.GetConnectionID())

	// A reader and a direct client of the primary get the same ID.
	other, direct := connect(t, r.read), connect(t, servers.address(1))
	for range 5000 {
		id, _ := strconv.Atoi(run(other, "SELECT CONNECTION_ID()"))
		if uint32(id) == direct.GetConnectionID() {
			break
		} else if uint32(id) < direct.GetConnectionID() {
			_ = other.Quit()
			other = connect(t, r.read)
		} else {
			_ = direct.Quit()
			direct = connect(t, servers.address(1))
		}
	}
	contains(t, run(killer, fmt.Sprint("KILL ", direct.GetConnectionID())), "ambiguous")
	must(t, other.Quit())

	// Sessions that the server ends on purpose must not come back.
	expect(t, killer, fmt.Sprint("KILL ", greeted), "")
	expect(t, reader, "SET wait_timeout = 1", "")
	polltest.Eventually(t, timeout, "both clients are disconnected", func() bool {
		sessions := r.Stats().Sessions
		return sessions[proxy.Write] == 1 && sessions[proxy.Read] == 0
	})
	equal(t, "sessions counted as not moved", len(r.Stats().Closed), 0)
}
