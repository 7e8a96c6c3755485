package mysqlctl_test

import (
	"io"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// linkTo returns a proxy to a server. there copies what is sent to the server, and back its replies.
func linkTo(t *testing.T, to mysqlctl.Source, there, back func(to, from net.Conn)) mysqlctl.Source {
	t.Helper()
	return linkToCurrent(t, func() mysqlctl.Source { return to }, there, back)
}

// linkToCurrent is like linkTo, and asks for the server at each connection.
func linkToCurrent(t *testing.T, current func() mysqlctl.Source, there, back func(to, from net.Conn)) mysqlctl.Source {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.3.251:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				to := current()
				server, err := net.Dial("tcp", net.JoinHostPort(to.Host, strconv.Itoa(to.Port)))
				if err != nil {
					return
				}
				defer server.Close()
				go func() { there(server, client); _ = server.Close() }()
				back(client, server)
			}()
		}
	}()
	to := current()
	to.Host, to.Port = "127.0.3.251", l.Addr().(*net.TCPAddr).Port
	return to
}

func copyAll(to, from net.Conn) { _, _ = io.Copy(to, from) }

// The primary's address led to a replica at first, as with outdated DNS.
func TestFollowLeavesTheWrongServer(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, r := mysqltest.Primary(t, 0, nodes[:2]...), nodes[2]
	var reached atomic.Pointer[mysqltest.Node]
	reached.Store(nodes[1])
	src := linkToCurrent(t, func() mysqlctl.Source { return reached.Load().Source() }, copyAll, copyAll)
	src.UUID = p.MustStatus().ServerUUID
	for _, n := range []*mysqltest.Node{nodes[1], p} {
		reached.Store(n)
		must(t, r.Replica.Follow(mysqltest.Ctx(t, time.Minute), src, false))
		polltest.Eventually(t, 20*time.Second, "the replica receives from "+n.Config.Host, func() bool {
			return r.MustStatus().Replica.SourceUUID == n.MustStatus().ServerUUID
		})
	}
}

// A replica that takes in one large event over a slow link is not silent.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestLargeEventIsNotSilence(t *testing.T) {
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-allowed-packet=1G") })
	a, b := nodes[0], nodes[1]
	mysqltest.Primary(t, 0, a)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	a.Exec("CREATE TABLE app.large (v LONGBLOB) ENGINE=" + mysqltest.ByFlavor(t, "BLACKHOLE", "MyISAM"))
	const tick, rate = 20 * time.Millisecond, 20 << 20
	slow := linkTo(t, a.Source(), copyAll, func(client, server net.Conn) {
		for {
			if _, err := io.CopyN(client, server, rate/int64(time.Second/tick)); err != nil {
				return
			}
			time.Sleep(tick)
		}
	})
	must(t, b.Replica.Follow(ctx, slow, false))
	mysqltest.CaughtUp(t, a, b)
	a.Exec("INSERT INTO app.large VALUES (REPEAT('x', 100000000))") // 5 s on this link
	end := a.MustStatus().Executed
	var silence time.Duration
	seen := 0
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(100 * time.Millisecond) {
		st := b.MustStatus()
		if st.Received.Union(st.Executed).Contains(end) {
			break
		}
		if st.Replica.QueueingGTID != "" || mysqltest.OnMariaDB(t) { // MariaDB does not show a partial transaction
			seen++
			if st.Replica.HeartbeatAge > silence {
				silence = st.Replica.HeartbeatAge
			}
		}
	}
	t.Logf("%d looks, %s of silence at most", seen, silence)
	if seen < 10 || silence > time.Second {
		t.Errorf("%d polls, %s of silence at most", seen, silence)
	}
}

// A source sends nothing while it scans its binary logs. Its replica waits longer than for a dead source.
func TestReplicaWaitsWhileSourceScansLogs(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	mysqltest.Primary(t, 0, a)
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, a.Insert(ctx, "row"))
	a.Exec("CREATE USER plain IDENTIFIED BY 'plain'", "GRANT REPLICATION SLAVE ON *.* TO plain")
	src := a.Source()
	src.User, src.Password, src.NoTLS = "plain", "plain", true
	const looking = 9 * time.Second
	link := linkTo(t, src, func(server, client net.Conn) {
		for b := make([]byte, 64<<10); ; {
			n, err := client.Read(b)
			// Only a command has the sequence number 0. The encrypted password of the login can begin with any byte.
			isCommand := n > 4 && b[3] == 0
			if isCommand && (b[4] == 0x1e || b[4] == 0x12) { // COM_BINLOG_DUMP_GTID, or MariaDB's COM_BINLOG_DUMP
				time.Sleep(looking)
			}
			if _, bad := server.Write(b[:n]); bad != nil || err != nil {
				return
			}
		}
	}, copyAll)
	defer watch(t, b)()
	must(t, b.Replica.Follow(ctx, link, false))
	end := a.MustStatus().Executed
	polltest.Eventually(t, 30*time.Second, "the replica attaches", func() bool {
		time.Sleep(100 * time.Millisecond)
		return b.MustStatus().Executed.Contains(end)
	})
	polltest.Eventually(t, 5*time.Second, "a dead source is noticed as soon as ever", func() bool {
		return b.MustStatus().Replica != nil && b.Value("SELECT @@global.replica_net_timeout") == "4"
	})
}
