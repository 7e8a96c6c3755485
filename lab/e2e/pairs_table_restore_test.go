package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

func TestPairTableRestore(t *testing.T) {
	pairs(t)
	a := newArchiving(t, "", sandbox.Options{Base: "127.0.176.0"})
	a.startArchive("")
	a.exec(a.healthy().Primary, "CREATE TABLE app.orders (id INT PRIMARY KEY)", "CREATE TABLE app.items (id INT PRIMARY KEY)",
		"INSERT INTO app.orders WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 299) SELECT a.i * 300 + b.i FROM n a, n b")
	a.succeeds("backup")
	until := a.archivedMoment().Format(time.RFC3339Nano)
	loading := func(a archiving, as string) *started {
		return a.prints(a.command("restore", "--until", until, "--table", "app.orders", "--as", as), "loading app.orders")
	}

	// On MariaDB, root can write to a former primary.
	a.pair("switchover during the load", func(a archiving) {
		before := a.uuid("n1")
		restore := loading(a, "switched")
		a.ha("switchover")
		a.prints(a.exits(restore, coded.ExitFailed), "run the command again")
		a.noCopyNamed("switched")
		if events := a.ha("events", "-n", "50"); a.uuid("n1") != before || strings.Contains(events, "rebuil") {
			a.Errorf("the former primary has diverged:\n%s", events)
		}
	})
	a.pair("primary lost during the load", func(a archiving) {
		restore := loading(a, "crashed")
		a.loseHost("n1")
		a.prints(a.exits(restore, coded.ExitFailed), "run the command again")
		a.start("n1")
		a.noCopyNamed("crashed")
	})
	a.pair("rebuild of the restoring host", func(a archiving) {
		restore := loading(a, "rebuilt")
		a.must(restore.cmd.Process.Signal(syscall.SIGSTOP))
		a.configured(a.archiver, "") // the new agent must leave the temporary server alone
		a.archivedMoment()
		a.healthy()
		a.succeeds("rebuild", "--node", a.archiver, "--from", "best")
		a.must(restore.cmd.Process.Signal(syscall.SIGCONT))
		a.prints(a.exits(restore, coded.ExitOK), "has 90000 rows")
	})
	a.pair("follower with a table filter", func(a archiving) {
		a.editConfig("n2", "", "role = \"follower\"\n")
		a.addOptions("n2", "--replicate-wild-do-table=app.load%", "--replicate-wild-do-table=app.items%", "--replicate-wild-do-table=ha.%")
		a.kill("n2", sandbox.KillHost)
		a.start("n2")
		a.healthy()
		a.succeeds("restore", "--until", until, "--table", "app.items")
		a.exec("n1", "CREATE TABLE app.items_later (id INT PRIMARY KEY)")
		a.eventually(time.Minute, "the follower replicates", func() (bool, string) {
			time.Sleep(time.Second)
			return a.number("n2", "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME LIKE 'items%'") == 3, fmt.Sprint(a.status().Issues)
		})
		router := a.router(1)
		router.await("n3 gets reads", func(st api.RouterStatus) bool { return slices.Contains(st.Replicas, "n3") })
		for range 6 {
			a.sessionAt(router.read).isOn("n3") // n2 lacks tables
		}
	})
	a.check()
}

// noCopyNamed checks that a failed table restore has left nothing on any server.
func (a archiving) noCopyNamed(name string) {
	a.Helper()
	for _, n := range a.healthy().Nodes {
		a.eventually(time.Minute, "no unfinished table on "+n.Name, func() (bool, string) {
			return a.number(n.Name, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_NAME RLIKE '_ha_restore_|^"+name+"$'") == 0, ""
		})
	}
}
