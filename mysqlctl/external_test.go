package mysqlctl_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/external"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// asExternal creates an administrator on a writable server, and logs in as a cutover does.
func asExternal(t *testing.T, n *mysqltest.Node) *external.Server {
	t.Helper()
	n.Exec("CREATE USER admin IDENTIFIED BY 'admin'", "GRANT ALL ON *.* TO admin")
	f, err := external.Connect(t.Context(), mysqlctl.Source{Host: n.Config.Host, Port: n.Config.Port, User: "admin", Password: "admin", NoTLS: true})
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func TestExternalSource(t *testing.T) {
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	f := asExternal(t, n)

	t.Run("MaxScale", func(t *testing.T) {
		signIs := func(want string) {
			t.Helper()
			if sign, err := f.MaxScale(ctx); err != nil || (sign == "") != (want == "") || !strings.Contains(sign, want) {
				t.Errorf("got %q, %v; want %q", sign, err, want)
			}
		}
		signIs("")
		monitor, err := n.App.Conn(ctx)
		must(t, err)
		defer monitor.Close()
		for _, lock := range []string{"maxscale_mariadbmonitor", "maxscale_mariadbmonitor_master"} {
			_, err = monitor.ExecContext(ctx, "DO GET_LOCK('"+lock+"', 0)")
			must(t, err)
			signIs(lock)
			_, err = monitor.ExecContext(ctx, "DO RELEASE_LOCK('"+lock+"')")
			must(t, err)
		}
		logIn := func(user string) {
			t.Helper()
			n.Exec("CREATE USER " + user)
			db, err := mysqltest.OpenDB(user + "@unix(" + n.Config.Socket + ")/")
			must(t, err)
			t.Cleanup(func() { _ = db.Close() })
			must(t, db.PingContext(ctx))
		}
		logIn("mxshop")
		signIs("")
		logIn("maxscale_monitor")
		signIs("as maxscale_monitor")
	})

	t.Run("accounts that ignore read_only", func(t *testing.T) {
		var want []string
		if mysqltest.OnMariaDB(t) {
			n.Exec("CREATE ROLE writer, staff", "GRANT READ_ONLY ADMIN ON *.* TO writer", "GRANT writer TO staff", "CREATE USER by_role", "GRANT staff TO by_role")
			want = []string{"'by_role'@'%'", "'shop'@'%'"}
		}
		n.Exec("CREATE USER shop, only_super", "CREATE USER retired ACCOUNT LOCK", "GRANT ALL ON *.* TO shop, retired", "GRANT SUPER ON *.* TO only_super")
		if got, err := f.ExemptAccounts(ctx); !slices.Equal(got, want) || err != nil {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	})

	t.Run("closed to all writers", func(t *testing.T) {
		const insert = "INSERT INTO app.t (v) VALUES ('x')"
		n.Exec("CREATE PROCEDURE app.p() "+insert, "GRANT EXECUTE ON app.* TO "+mysqltest.AppUser,
			"CREATE EVENT app.e ON SCHEDULE EVERY 1 SECOND DO "+insert, "SET GLOBAL event_scheduler = ON")
		older, err := n.Root.Conn(ctx)
		must(t, err)
		defer older.Close()
		writes := map[string]func() error{
			"a client":                   func() error { return n.Insert(ctx, "x") },
			"an administrator":           func() error { _, err := n.Root.ExecContext(ctx, insert); return err },
			"an administrator's routine": func() error { _, err := n.App.ExecContext(ctx, "CALL app.p()"); return err },
		}
		must(t, f.CloseWrites(ctx))
		last, err := f.Executed(ctx)
		must(t, err)
		if _, err := older.ExecContext(ctx, insert); err == nil {
			t.Error("an administrator's older session has written")
		}
		time.Sleep(1500 * time.Millisecond) // the event is due
		for who, write := range writes {
			if err := write(); mysqltest.ErrorNumber(err) == 0 {
				t.Errorf("%s is not refused: %v", who, err)
			}
		}
		if now, err := f.Executed(ctx); err != nil || !last.Contains(now) {
			t.Errorf("the position has moved from %s to %s: %v", last, now, err)
		}
		must(t, f.OpenWrites(ctx))
		for who, write := range writes {
			polltest.Eventually(t, 10*time.Second, who+" writes again", func() bool { return write() == nil })
		}
	})

	t.Run("no Galera", func(t *testing.T) { must(t, f.CheckAlone(ctx)) })
}

// A replica that began as a copy has not logged the transactions of its source's predecessors.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestRepairGTIDs(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	mysqltest.Primary(t, 0, nodes...)
	f := asExternal(t, p)
	mysqltest.CaughtUp(t, p, r)
	if plan, err := r.Replica.PlanGTIDRepair(ctx, f); plan.Needed || err != nil {
		t.Fatalf("a complete replica: %+v, %v", plan, err)
	}
	if !mysqltest.OnMariaDB(t) {
		return // MySQL records the GTIDs of a copy itself
	}
	p.Exec("SET STATEMENT server_id = 7 FOR INSERT INTO app.t (v) VALUES ('by a former primary')")
	must(t, p.Insert(ctx, "a"))
	mysqltest.CaughtUp(t, p, r)
	r.Exec("STOP SLAVE", "RESET MASTER", "CHANGE MASTER TO MASTER_USE_GTID = no", "START SLAVE")
	must(t, p.Insert(ctx, "b"))
	copied := p.MustStatus().Executed
	polltest.Eventually(t, enough, "the row arrives", func() bool { return r.Value("SELECT COUNT(*) FROM app.t") == "3" })
	r.Exec("STOP SLAVE", "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	must(t, p.Insert(ctx, "not replicated yet"))
	if plan, err := r.Replica.PlanGTIDRepair(ctx, f); !plan.Needed || !plan.DropsLog || err != nil {
		t.Fatalf("a copy: %+v, %v", plan, err)
	}
	source := mysqlctl.Source{Host: p.Config.Host, Port: p.Config.Port, User: "admin", Password: "admin", NoTLS: true}
	if err := r.Replica.CheckGTIDs(ctx, source); !errors.Is(err, mysqlctl.ErrIncompleteGTIDs) {
		t.Errorf("before the repair: %v", err)
	}
	must(t, r.Replica.RepairGTIDs(ctx, f))
	must(t, r.Replica.CheckGTIDs(ctx, source))
	must(t, r.Stop(ctx))
	must(t, r.Start(ctx))
	if got := gtid.MustParse(r.Value("SELECT @@gtid_binlog_state")); got.String() != copied.String() {
		t.Errorf("the replica lists %s, want %s", got, copied)
	}
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	if got, want := r.Rows("SELECT * FROM app.t"), p.Rows("SELECT * FROM app.t"); got != want {
		t.Errorf("the replica has\n%swant\n%s", got, want)
	}

	p.Exec(createInvoices, createNumbers, addNumber)
	awaitApplied(t, p, r)
	r.Exec("STOP SLAVE")
	must(t, p.Insert(ctx, "under a GTID that the replica has used up"))
	mustBe(t, r.Replica.RepairGTIDs(ctx, f), mysqlctl.ErrOwnTransactions)

	r.Exec("CREATE DATABASE own")
	if _, err := r.Replica.PlanGTIDRepair(ctx, f); !errors.Is(err, mysqlctl.ErrOwnTransactions) {
		t.Errorf("after a write on the replica: %v", err)
	}
	r.Exec("CHANGE MASTER 'second' TO MASTER_HOST = '127.0.3.251'")
	if _, err := r.Replica.PlanGTIDRepair(ctx, nil); !errors.Is(err, mysqlctl.ErrNamedChannels) {
		t.Errorf("with a named connection: %v", err)
	}
}

// galeraNode starts a node of a Galera cluster without ha, and returns its process.
func galeraNode(t *testing.T, n *mysqltest.Node, provider, peers string) *exec.Cmd {
	t.Helper()
	c := n.Config
	mysqld := exec.Command(c.Mysqld, append([]string{"--no-defaults", "--user=root", "--datadir=" + c.DataDir, "--tmpdir=" + c.DataDir, "--socket=" + c.Socket,
		"--log-error=" + c.LogFile, "--bind-address=" + c.Host, fmt.Sprint("--port=", c.Port), "--binlog-format=ROW",
		"--wsrep-on=ON", "--wsrep-provider=" + provider, "--wsrep-cluster-address=gcomm://" + peers, "--wsrep-node-address=" + c.Host, "--wsrep-sst-method=skip",
		"--wsrep-provider-options=gcache.size=4M;gmcast.listen_addr=tcp://" + c.Host + ":4567;ist.recv_bind=" + c.Host}, c.Options...)...)
	mysqld.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, mysqld.Start())
	t.Cleanup(func() {
		_, _ = mysqld.Process.Kill(), mysqld.Wait()
		if t.Failed() {
			t.Log(n.Log())
		}
	})
	polltest.Eventually(t, time.Minute, "the node answers", func() bool { return n.Root.Ping() == nil })
	return mysqld
}

//ha:run mariadb=ci mariadb-11.8=release
func TestGalera(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no Galera")
	}
	first, second := mysqltest.New(t), mysqltest.New(t)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	provider := filepath.Join(filepath.Dir(first.Config.Mysqld), "../usr/lib/galera/libgalera_smm.so")
	managed := mysqltest.Wrap(t, first.Config.WithOptions("--wsrep-on=ON", "--wsrep-provider="+provider))
	if err := managed.Start(ctx); !errors.Is(err, mysqlctl.ErrGalera) {
		t.Fatalf("the start of a managed Galera node: %v", err)
	}
	if _, err := os.Stat(provider); err != nil {
		t.Skip("this server comes without Galera's library")
	}
	galeraNode(t, first, provider, "")
	peer := galeraNode(t, second, provider, first.Config.Host)
	f := asExternal(t, first)
	refused := func(why string) func() bool {
		return func() bool {
			err := f.CheckAlone(ctx)
			return errors.Is(err, external.ErrGaleraPeers) && strings.Contains(err.Error(), why)
		}
	}
	polltest.Eventually(t, enough, "two nodes are refused", refused("wsrep_cluster_size is 2"))

	must(t, peer.Process.Signal(syscall.SIGSTOP))
	polltest.Eventually(t, time.Minute, "a node that is cut off is refused", refused("wsrep_cluster_status is non-Primary"))
	must(t, peer.Process.Signal(syscall.SIGCONT))
	polltest.Eventually(t, time.Minute, "the peer is back", refused("wsrep_cluster_size is 2"))

	must(t, peer.Process.Signal(syscall.SIGTERM))
	polltest.Eventually(t, time.Minute, "the last node is accepted", func() bool { return f.CheckAlone(ctx) == nil })
	must(t, f.CloseWrites(ctx))
	if err := first.Insert(ctx, "x"); err == nil {
		t.Error("the closed node accepts a write")
	}
}
