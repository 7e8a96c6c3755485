package e2e

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/lab/stage/relay"
	"ha/mysqlctl/mysqltest"
)

var ledgerCrashes = flag.Int("ledger.crashes", 3, "how often TestLedger kills the primary")

// A stall just before the kill decides which outcome is likely.
const (
	stallReplicas = "replicas stalled" // commits are sent to them, but not acknowledged
	stallPrimary  = "primary stalled"  // commits are not read
	noStall       = "no stall"
)

// silentHost is a lost host that closes no connection until the failover is over.
const silentHost = "silent host"

// The lengths of these lists have no common factor, so every combination occurs.
var (
	ledgerStalls = []string{stallReplicas, stallPrimary, noStall}
	ledgerLosses = []string{sandbox.KillMysqld, sandbox.KillMysqld, sandbox.KillHost, sandbox.KillMysqld, sandbox.KillMysqld, sandbox.KillHost, sandbox.KillMysqld, silentHost}
)

// The router's answer to a commit is true, whenever the primary dies: a transaction that got OK is on every server exactly
// once, and one that got error 1213 is on none.
//
//ha:run mysql=ci mariadb=long mariadb-11.8=long
func TestLedger(t *testing.T) {
	version := mysqltest.Version(t, mysqltest.Mysqld(t))
	e := unloaded(t, up(t, "", "127.0.251.0"))
	e.must(e.Set(t.Context(), "lease=2s"))
	e.must(e.Exec(t.Context(), "CREATE TABLE ledger (id BIGINT AUTO_INCREMENT PRIMARY KEY, entry INT NOT NULL, amount INT NOT NULL)"))
	router, err := relay.Router(t.Context(), e.Stage, 7446)
	e.must(err)
	defer router.Stop()
	book := new(ledger)
	writers := newLedgerWriters(e, book, router.Addr)

	var counted relay.Commits
	for n := range *ledgerCrashes {
		began, stall, loss := time.Now(), ledgerStalls[n%len(ledgerStalls)], ledgerLosses[n%len(ledgerLosses)]
		e.crashUnder(writers, n+1, stall, loss)
		counted, err = router.InterruptedCommits(t.Context())
		e.must(err)
		t.Logf("crash %d (%s, %s) took %.1f s; %s", n+1, loss, stall, time.Since(began).Seconds(), counted)
	}
	if lines := router.LogLines("commit is unknown"); len(lines) > 0 {
		t.Logf("the router on unknown outcomes:\n%s", strings.Join(lines[:min(len(lines), 40)], "\n"))
	}

	seen, err := book.audit(e.ledgerRows())
	t.Logf("%s, %d crashes; %s\n%s", version, *ledgerCrashes, counted, seen)
	e.must(err)
	e.must(seen.agreesWith(counted))
	onMySQL := !mysqltest.IsMariaDB(version)
	if logNamesConnections := onMySQL || mysqltest.AtLeast(version, 11, 5, 0); logNamesConnections && min(counted.Committed, counted.RolledBack) < *ledgerCrashes/3 {
		t.Error("one of the outcomes was proven too rarely to show anything")
	}
	if onMySQL && *ledgerCrashes >= 50 && counted.UnknownPercent() >= 1 {
		t.Error("1 % or more of the interrupted commits stayed unknown")
	}
}

// crashUnder kills the primary while the writers write, and restores the cluster. They rest during that, to save time.
func (e *e2e) crashUnder(writers []*ledgerWriter, number int, stall, loss string) {
	primary := e.healthy().Primary
	var stalled []string
	for _, n := range e.Nodes {
		if stall == stallReplicas && n.Name != primary || stall == stallPrimary && n.Name == primary {
			stalled = append(stalled, n.Name)
		}
	}
	pids := func(nodes ...string) (all []int) {
		for _, n := range nodes {
			all = append(append(all, e.PIDs(n, sandbox.KillAgent)...), e.PIDs(n, sandbox.KillMysqld)...)
		}
		return all
	}
	signal := func(pids []int, sig syscall.Signal) {
		for _, pid := range pids {
			_ = syscall.Kill(pid, sig) // it may have been killed
		}
	}
	frozen, victims := pids(stalled...), pids(primary)
	if loss == sandbox.KillMysqld {
		victims = e.PIDs(primary, loss)
	}

	round := &ledgerRound{number: number, imminent: make(chan struct{})}
	var writing sync.WaitGroup
	round.ready.Add(len(writers))
	for _, w := range writers {
		writing.Go(func() { w.work(round) })
	}
	round.ready.Wait()
	time.Sleep(rand.N(20 * time.Millisecond))
	signal(frozen, syscall.SIGSTOP)
	close(round.imminent)
	if stall == stallReplicas {
		time.Sleep(50 * time.Millisecond)
	}
	time.Sleep(rand.N(5 * time.Millisecond))
	if loss == silentHost {
		signal(victims, syscall.SIGSTOP)
	} else {
		signal(victims, syscall.SIGKILL)
	}
	if loss != silentHost || stall != stallPrimary {
		signal(frozen, syscall.SIGCONT)
	}
	round.crashed.Store(true)
	writing.Wait()

	e.must(e.Revive(e.Context(), primary))
	e.healthy()
}

// ledgerRows returns the amounts of each entry, once all servers have the primary's rows.
func (e *e2e) ledgerRows() map[int]string {
	read := func(node string) map[int]string {
		db, err := e.Root(node)
		e.must(err)
		defer db.Close()
		rows, err := db.QueryContext(mysqltest.Ctx(e, time.Minute), "SELECT entry, GROUP_CONCAT(amount ORDER BY amount) FROM ledger GROUP BY entry")
		e.must(err)
		defer rows.Close()
		stored := map[int]string{}
		for rows.Next() {
			var entry int
			var amounts string
			e.must(rows.Scan(&entry, &amounts))
			stored[entry] = amounts
		}
		e.must(rows.Err())
		return stored
	}
	want := read(e.healthy().Primary)
	for _, s := range e.Servers {
		e.eventually(time.Minute, s.Name+" has the primary's rows", func() (bool, string) {
			got := read(s.Name)
			return maps.Equal(got, want), fmt.Sprintf("%d entries, and %d on the primary", len(got), len(want))
		})
	}
	return want
}
