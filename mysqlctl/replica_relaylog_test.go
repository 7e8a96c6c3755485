package mysqlctl_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// An acker is the only holder of acknowledged rows that it has not applied, and restarts. Whichever operation
// starts a replication thread first, the rows must survive it.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestRestartedAckerKeepsItsRelayLog(t *testing.T) {
	nodes := mysqltest.Start(t, 3, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-relay-log-size=8192") })
	p, empty, r := mysqltest.Primary(t, 1, nodes...), nodes[1], nodes[2]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	_, err := empty.Replica.SealReplica(ctx)
	must(t, err)
	nowhere := p.Source()
	nowhere.Port = 1
	for _, first := range []struct {
		name string
		do   func()
	}{
		{"drain", func() {}},
		{"follow another source", func() { mustBe(t, r.Replica.Follow(ctx, nowhere, true), mysqlctl.ErrNotConnected) }},
		{"follow the same source, which is frozen", func() {
			p.Freeze()
			defer p.Thaw()
			_ = r.Replica.Follow(mysqltest.Ctx(t, 2*time.Second), p.Source(), true)
			_, err := r.Replica.Drain(ctx)
			must(t, err)
		}},
	} {
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		must(t, r.Replica.StopApplier(ctx))
		for i := range 40 {
			must(t, p.Insert(ctx, fmt.Sprint(first.name, i)))
		}
		want := p.MustStatus().Executed
		must(t, r.Kill(ctx))
		must(t, r.Start(ctx))
		if st := r.MustStatus(); st.Executed.Contains(want) || !st.Executed.Union(st.Received).Contains(want) {
			t.Errorf("%s: after the restart it has executed %s and received %s, want %s received", first.name, st.Executed, st.Received, want)
		}
		first.do()
		executed, err := r.Replica.Drain(ctx)
		must(t, err)
		if !executed.Contains(want) || r.Rows(allRows) != p.Rows(allRows) {
			t.Fatalf("%s: acknowledged transactions are gone: %s", first.name, want.Beyond(executed))
		}
	}
}

// The primary must tell its replicas apart, because only those in the ack set may acknowledge.
func TestDumpThreadsNameTheirReplicas(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p := mysqltest.Primary(t, 0, nodes...)
	ctx := mysqltest.Ctx(t, time.Minute)
	for round := range 4 {
		acker, other := nodes[1+round%2], nodes[2-round%2]
		must(t, acker.Replica.SetReplicaAck(ctx, true))
		must(t, other.Replica.SetReplicaAck(ctx, false))
		want := []string{acker.MustStatus().ServerUUID + " true", other.MustStatus().ServerUUID + " false"}
		slices.Sort(want)
		polltest.Eventually(t, enough, strings.Join(want, ", "), func() bool {
			var got []string
			for _, d := range p.MustStatus().DumpThreads {
				got = append(got, fmt.Sprint(d.ReplicaUUID, " ", d.SemiSync))
			}
			slices.Sort(got)
			return slices.Equal(got, want)
		})
	}
	gone := nodes[1].MustStatus().ServerUUID
	must(t, p.Accounts.LockAccount(ctx, mysqltest.ReplUser, true))
	must(t, p.Primary.KillDump(ctx, gone, ""))
	if left := p.MustStatus().DumpThreads; len(left) != 1 || left[0].ReplicaUUID == gone {
		t.Errorf("after killing the thread of %s: %+v", gone, left)
	}
}

// A server keeps its identity across restarts, and gets a new one when auto.cnf is removed.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestIdentityIsKeptAndRenewed(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	first := n.MustStatus().ServerUUID
	must(t, n.Kill(ctx))
	must(t, n.Start(ctx))
	if now := n.MustStatus().ServerUUID; now != first {
		t.Errorf("a restart changed the identity from %s to %s", first, now)
	}
	must(t, n.Kill(ctx))
	must(t, os.Remove(filepath.Join(n.Config.DataDir, "auto.cnf")))
	must(t, n.Start(ctx))
	onDisk, err := n.Files.ServerUUIDOnDisk()
	if now := n.MustStatus().ServerUUID; now == first || now != onDisk || err != nil {
		t.Errorf("the identity was %s, and is %s with %s on disk: %v", first, now, onDisk, err)
	}
}

// A receiver whose source is frozen may take a second to stop, and a seal may be cancelled meanwhile. The receiver
// still shows as running, but it no longer keeps the relay log when the applier starts.
func TestStoppingReceiverDoesNotKeepTheRelayLog(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Replica.StopApplier(ctx))
	must(t, p.Insert(ctx, "acknowledged"))
	want := p.MustStatus().Executed
	p.Freeze()
	_, _ = r.Replica.SealReplica(mysqltest.Ctx(t, 100*time.Millisecond))
	if executed, err := r.Replica.Drain(mysqltest.Ctx(t, 10*time.Second)); err != nil {
		t.Fatalf("acknowledged transactions are gone: %s: %v", want.Beyond(executed), err)
	}
}

// A dump of a MariaDB server may set gtid_slave_pos, to GTIDs that no replica of the importing primary will ever get.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestImportedPositionIsNotExecuted(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("SET GLOBAL gtid_slave_pos = '0-7-5000,3-7-20'")
	must(t, p.Insert(ctx, "imported"))
	polltest.Eventually(t, enough, "the replica has the row", func() bool { return r.Rows(allRows) == p.Rows(allRows) })
	if lacks := p.MustStatus().Executed.Beyond(r.MustStatus().Executed); !lacks.IsEmpty() {
		t.Fatalf("a replica that has every row lacks %s", lacks)
	}

	must(t, p.Primary.Fence(ctx))
	must(t, r.Replica.ResetReplica(ctx))
	must(t, r.Primary.OpenWrites(ctx))
	must(t, p.Replica.Follow(ctx, r.Source(), false))
	must(t, r.Insert(ctx, "after the switchover"))
	mysqltest.CaughtUp(t, r, p)
	if errant := p.MustStatus().Executed.Beyond(r.MustStatus().Executed); !errant.IsEmpty() {
		t.Errorf("the former primary has the errant transactions %s", errant)
	}
}

// A poll that meets the agent's own change of the channel must not report the relay log as damaged.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestStatusDuringChangesOfTheChannel(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("the status of MySQL does not read the relay log")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	polling, stop := context.WithCancel(ctx)
	var polls sync.WaitGroup
	defer polls.Wait()
	defer stop()
	polls.Go(func() {
		for polling.Err() == nil {
			if err := r.ScanRelayLog(); errors.Is(err, os.ErrNotExist) {
				t.Error(err)
				return
			}
		}
	})
	for range 8 {
		must(t, r.Replica.DiscardReceived(ctx))
		must(t, r.Replica.Follow(ctx, p.Source(), false))
	}
}

// A server that was loaded from a dump, or was once a replica, has a position but no binary log.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestPositionWithoutBinaryLogIsKept(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos")
	}
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, time.Minute)
	n.Exec("SET GLOBAL gtid_slave_pos = '0-7-500'")
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	floor := n.MustStatus().Executed
	if now := mysqltest.Primary(t, 0, n).MustStatus().Executed; floor.IsEmpty() || !now.Contains(floor) {
		t.Errorf("it had executed %s, and after its first commits %s", floor, now)
	}
}

// A parallel applier commits domains out of order, so the relay log can hold executed transactions behind one
// that is not.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRelayLogWithTwoDomainsIsApplied(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no domains")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	// ha's own applier keeps the order of all domains, but that of a user may not.
	r.Exec("STOP SLAVE", "SET GLOBAL slave_parallel_threads = 4", "SET GLOBAL slave_parallel_mode = conservative", "START SLAVE")
	p.Exec("CREATE TABLE app.other (id INT PRIMARY KEY)")
	mysqltest.CaughtUp(t, p, r)
	lock, err := r.Root.Conn(ctx)
	must(t, err)
	defer lock.Close()
	_, err = lock.ExecContext(ctx, "LOCK TABLES app.t READ")
	must(t, err)
	for i := range 2 {
		must(t, p.Insert(ctx, "held back"))
		p.Exec(fmt.Sprintf("SET STATEMENT gtid_domain_id = 1 FOR INSERT INTO app.other VALUES (%d)", i))
	}
	must(t, p.Insert(ctx, "last"))
	polltest.Eventually(t, enough, "the other domain is applied", func() bool { return r.Value("SELECT COUNT(*) FROM app.other") == "2" })
	must(t, r.Kill(ctx))
	must(t, r.Start(ctx))
	_, err = r.Replica.Drain(ctx)
	must(t, err)
	if got, want := r.Rows(allRows), p.Rows(allRows); got != want {
		t.Errorf("rows after the drain:\n%swant:\n%s", got, want)
	}
}

// mysqld deletes its relay logs before it updates their index, so a crash can leave an index of files that are gone.
// An acker then stays as it is. Any other replica can discard its channel, and fetches the rest again.
//
//ha:run mysql=long mariadb=test mariadb-11.8=long
func TestIndexOfDeletedRelayLogs(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	for _, deleted := range []string{"the oldest", "all"} {
		t.Log("deleted:", deleted)
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		must(t, p.Insert(ctx, "before"))
		mysqltest.CaughtUp(t, p, r)
		logs, err := r.Replica.RelayPaths()
		must(t, err)
		must(t, r.Kill(ctx))
		if deleted == "the oldest" {
			logs = logs[:1]
		}
		for _, name := range logs {
			must(t, os.Remove(name))
		}
		must(t, r.Server.Start(ctx))
		if deleted == "all" && r.Replica.Follow(ctx, p.Source(), true) == nil {
			t.Fatal("an acker follows without its relay logs")
		}
		must(t, r.Replica.DiscardReceived(ctx))
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		must(t, p.Insert(ctx, "after"))
		mysqltest.CaughtUp(t, p, r)
	}
}
