package mysqlctl_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

const (
	createInvoices = "CREATE OR REPLACE TABLE app.invoices (id INT PRIMARY KEY) SELECT 1 AS id"
	createNumbers  = "CREATE OR REPLACE SEQUENCE app.numbers"
	// A replica logs addNumber as two transactions.
	addNumber = "ALTER TABLE app.invoices ADD number BIGINT DEFAULT NEXTVAL(app.numbers)"
)

func needsMariaDBApplier(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL logs each transaction under its own GTID, and has no domains")
	}
}

func awaitApplied(t *testing.T, p, r *mysqltest.Node) {
	t.Helper()
	if r.Value("SELECT MASTER_GTID_WAIT(?, 60)", p.Value("SELECT @@gtid_binlog_pos")) != "0" {
		t.Fatalf("the replica has not caught up: %+v", r.MustStatus().Replica)
	}
}

func checkApplied(t *testing.T, r *mysqltest.Node) bool {
	t.Helper()
	doubted, err := r.Replica.CheckApplied(t.Context())
	must(t, err)
	return doubted
}

//ha:run mariadb=ci mariadb-11.8=release
func TestUsedUpGTIDLosesNoCommit(t *testing.T) {
	needsMariaDBApplier(t)
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 10*time.Minute)
	follow := func() { must(t, r.Replica.Follow(ctx, p.Source(), false)) }
	for _, c := range []struct {
		name string
		play func(commit func())
	}{
		{"the applier goes on", func(commit func()) { commit() }},
		{"nothing follows", func(commit func()) {
			if !checkApplied(t, r) {
				t.Error("an idle replica notices nothing")
			}
			if r.Binlogs.PurgeMismatched(ctx) == nil {
				t.Error("the replica is trusted while its log ends with a used-up GTID")
			}
			commit()
		}},
		{"a failover drains it", func(commit func()) {
			must(t, r.Replica.EnforceOrder(ctx))
			commit()
			r.AwaitApplierError()
			_, err := r.Replica.SealReplica(ctx)
			must(t, err)
			_, err = r.Replica.Drain(ctx)
			must(t, err)
			awaitApplied(t, p, r)
			follow()
		}},
		{"a switchover is given up", func(commit func()) {
			must(t, r.Replica.EnforceOrder(ctx))
			commit()
			r.AwaitApplierError()
			must(t, r.Replica.RelaxOrder(ctx))
		}},
		{"it crashes", func(commit func()) {
			must(t, r.Kill(ctx))
			commit()
			must(t, r.Start(ctx))
			follow()
		}},
		{"its channel is replaced", func(commit func()) {
			must(t, r.Replica.DiscardReceived(ctx))
			commit()
			follow()
		}},
	} {
		t.Log(c.name)
		p.Exec(createInvoices, createNumbers)
		awaitApplied(t, p, r)
		must(t, r.Replica.RelaxOrder(ctx))
		if checkApplied(t, r) {
			t.Fatalf("ordinary statements are doubted: %s", takeDoubt(t, r))
		}
		p.Exec(addNumber)
		awaitApplied(t, p, r)
		wantSet(t, "executed", r.MustStatus().Executed, p.MustStatus().Executed)

		c.play(func() { must(t, p.Insert(ctx, c.name)) })
		awaitApplied(t, p, r)
		if rows := r.Value("SELECT COUNT(*) FROM app.t WHERE v = ?", c.name); rows != "1" {
			t.Errorf("%s: the next commit is there %s times", c.name, rows)
		}
		if !checkApplied(t, r) {
			t.Errorf("%s: the data are trusted", c.name)
		}
		must(t, r.Binlogs.PurgeMismatched(ctx))
		takeDoubt(t, r)
	}
}

// Neither an archive nor a restore may take the replica's version of the statement for the primary's.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestUsedUpGTIDIsNotRestored(t *testing.T) {
	needsMariaDBApplier(t)
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	p.Exec(createInvoices, createNumbers)
	awaitApplied(t, p, r)
	have := p.MustStatus().Executed
	copies := make([]mysqlctl.Config, 3)
	for i := range copies {
		copies[i] = mysqltest.Config(t, t.TempDir())
		p.Snapshot(ctx, copies[i].DataDir)
		copies[i].ServerID = replay.ServerID
		copies[i].InspectOnly = true // like the temporary server of a restore
		copies[i].Options = append(copies[i].Options, "--skip-networking", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index")
	}
	p.Exec(addNumber)
	alter := p.Value("SELECT @@gtid_binlog_pos")
	awaitApplied(t, p, r)

	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := r.Binlogs.Dump(limited, have, func(e binlog.Event) error {
		if e.Begins != nil && e.Begins.String() == alter {
			t.Error("the replica streams a part of the statement")
			cancel()
		}
		return nil
	})
	if _, mismatched := r.Replica.Mismatch(); !mismatched {
		t.Errorf("the stream has ended with %v", err)
	}

	// The first replay ends with the statement. The last has a MEMORY table, and so does not enforce the order of GTIDs.
	for i, c := range copies {
		logs, err := filepath.Glob(filepath.Join(p.Config.DataDir, "binlog.0?????"))
		must(t, err)
		n := mysqltest.Wrap(t, c)
		plan, err := replay.New(n.Server).Prepare(ctx, have, logs, binlog.Until{})
		must(t, err)
		must(t, n.Start(ctx))
		if i == len(copies)-1 {
			n.Exec("SET STATEMENT sql_log_bin = 0 FOR CREATE TABLE app.cache (id INT) ENGINE = MEMORY")
		}
		if found, _, err := replay.New(n.Server).Recomputed(have, plan.Set); err != nil || len(found) != 1 || found[0] != alter {
			t.Errorf("replay %d: recomputed statements %v, error %v", i, found, err)
		}
		err = replay.New(n.Server).Apply(ctx, plan.Set, time.Minute, func(uint64) {})
		if !strings.Contains(fmt.Sprint(err), "transaction "+alter+" ") {
			t.Errorf("replay %d does not blame %s: %v", i, alter, err)
		}
		must(t, p.Insert(ctx, "later"))
	}
}

// The rows decide: a replica whose new column differs must be in doubt, and one with an ordinary default must not.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRandomDefaultsAreEqualOrDoubted(t *testing.T) {
	needsMariaDBApplier(t)
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	ordinary := []string{"7", "'uuid()'", "(id * 2)", "NOW(6)", "UTC_TIMESTAMP(6)", "CURTIME(6)", "UNIX_TIMESTAMP()", "JSON_ARRAY(id)"}
	odd := []string{"UUID()", "UUID_SHORT()", "SYS_GUID()", "RAND()", "SYSDATE(6)", "HEX(RANDOM_BYTES(8))", "USER()", "CURRENT_USER",
		"@@port", "CONNECTION_ID()", "NEXTVAL(app.numbers)", "NEXT VALUE FOR app.numbers"}
	wrappers := []string{"%s", "(%s)", "MD5(%s)", "CONCAT('a,', %s)", "(CASE WHEN id > 0 THEN %s END)"}
	clauses := []string{"ADD c TEXT DEFAULT %s", "ADD (b INT, c TEXT DEFAULT %s)", "FORCE, ADD COLUMN c TEXT NOT NULL DEFAULT %s FIRST",
		"ADD c TEXT, MODIFY c TEXT DEFAULT %s"}
	random, differing := rand.New(rand.NewPCG(1, 2)), 0
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	for _, value := range slices.Concat(ordinary, odd, ordinary, odd) {
		alter := "ALTER TABLE app.invoices " + fmt.Sprintf(pick(clauses), fmt.Sprintf(pick(wrappers), value))
		p.Exec(createInvoices, createNumbers)
		awaitApplied(t, p, r)
		must(t, r.Replica.RelaxOrder(ctx))
		p.Exec(alter, "INSERT INTO app.t (v) VALUES ('next')")
		awaitApplied(t, p, r)
		const rows = "SELECT c FROM app.invoices"
		differs, doubted := r.Rows(rows) != p.Rows(rows), checkApplied(t, r)
		if differs && !doubted || doubted && slices.Contains(ordinary, value) {
			t.Errorf("%s: differs: %v, doubted: %v", alter, differs, doubted)
		}
		if differs {
			differing++
		}
		must(t, r.Binlogs.PurgeMismatched(ctx))
		takeDoubt(t, r)
	}
	if differing < len(odd) {
		t.Errorf("only %d statements gave other rows", differing)
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestDomainsAreAppliedInOrder(t *testing.T) {
	needsMariaDBApplier(t)
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	p.Exec("CREATE TABLE app.held (id SERIAL)", "INSERT INTO app.t (v) VALUES ('first')")
	reader, err := r.Root.Conn(ctx)
	must(t, err)
	defer reader.Close()
	// overtake changes a row in two domains while the first is held up, and returns the value that the replica ends with.
	overtake := func() string {
		p.Exec("UPDATE app.t SET v = 'first'")
		awaitApplied(t, p, r)
		_, err := reader.ExecContext(ctx, "LOCK TABLES app.held READ")
		must(t, err)
		p.Exec("INSERT INTO app.held VALUES ()", "UPDATE app.t SET v = 'older'", "SET STATEMENT gtid_domain_id = 7 FOR UPDATE app.t SET v = 'newer'")
		must(t, r.Replica.WaitReceived(ctx, p.MustStatus().Executed))
		if r.MustStatus().Replica.ReordersDomains {
			polltest.Eventually(t, enough, "the second domain overtakes", func() bool { return r.Value("SELECT v FROM app.t") == "newer" })
		}
		_, err = reader.ExecContext(ctx, "DO SLEEP(0.3)")
		must(t, err)
		_, err = reader.ExecContext(ctx, "UNLOCK TABLES")
		must(t, err)
		awaitApplied(t, p, r)
		return r.Value("SELECT v FROM app.t")
	}
	if v := overtake(); v != "newer" || checkApplied(t, r) || r.Value("SELECT @@slave_parallel_threads") == "0" {
		t.Fatalf("the default parallel applier ends with %q, and the mark %q", v, takeDoubt(t, r))
	}

	r.Exec("STOP SLAVE SQL_THREAD", "SET GLOBAL slave_parallel_mode = optimistic", "START SLAVE SQL_THREAD")
	if v := overtake(); v != "older" || !checkApplied(t, r) {
		t.Errorf("an optimistic applier ends with %q, and the mark %q", v, takeDoubt(t, r))
	}
	if st := r.MustStatus(); !st.MustOrderDomains() {
		t.Error("the applier may stay optimistic")
	}
	must(t, r.Replica.OrderDomains(ctx))
	takeDoubt(t, r)
	if v := overtake(); v != "newer" || checkApplied(t, r) {
		t.Errorf("the corrected applier ends with %q, and the mark %q", v, takeDoubt(t, r))
	}

	p.Exec("SET GLOBAL slave_parallel_mode = optimistic")
	must(t, r.Replica.ResetReplica(ctx))
	must(t, p.Replica.Follow(ctx, r.Source(), false))
	if checkApplied(t, p) {
		t.Errorf("a former primary is doubted for its own writes: %s", takeDoubt(t, p))
	}
}

// Two overlapping inserts leave a table without a key in another order on the replica. The rows decide here too.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestRandomNumberingIsEqualOrDoubted(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	ordinary := []string{"ADD c INT DEFAULT 7", "MODIFY v VARCHAR(20)", "ADD KEY (v)", "ADD serial INT DEFAULT 1", "AUTO_INCREMENT = 9", "FORCE",
		"ADD PRIMARY KEY (v), ADD KEY (k); MODIFY k BIGINT AUTO_INCREMENT"}
	odd := []string{"ADD id INT AUTO_INCREMENT PRIMARY KEY", "ADD COLUMN id SERIAL FIRST", "ADD (id INT AUTO_INCREMENT, UNIQUE (id))",
		"MODIFY k INT AUTO_INCREMENT PRIMARY KEY", "CHANGE k id INT AUTO_INCREMENT, ADD PRIMARY KEY (id)",
		"MODIFY k SERIAL", "MODIFY k INT NOT NULL AUTO_INCREMENT KEY", "ADD KEY (k), MODIFY k INT AUTO_INCREMENT",
		"ADD KEY (k); MODIFY k INT AUTO_INCREMENT", "ADD KEY (k); CHANGE k id INT AUTO_INCREMENT; ADD PRIMARY KEY (id)"}
	heads := []string{"ALTER TABLE app.bag ", "/* migration */ alter table app.bag COMMENT 'a, b', ", "ALTER TABLE app.bag ALGORITHM=COPY, "}
	random, differing := rand.New(rand.NewPCG(1, 3)), 0
	check := func(alter string, mayDoubt bool) {
		p.Exec("DROP TABLE IF EXISTS app.bag", "CREATE TABLE app.bag (k INT DEFAULT 0, u INT DEFAULT 1, v VARCHAR(9))")
		first, err := p.Root.BeginTx(ctx, nil)
		must(t, err)
		_, err = first.ExecContext(ctx, "INSERT INTO app.bag (v) VALUES ('first')")
		must(t, err)
		p.Exec("INSERT INTO app.bag (v) VALUES ('second')")
		must(t, first.Commit())
		mysqltest.CaughtUp(t, p, r)
		checkApplied(t, r)
		p.Exec(append(strings.Split(alter, "; "), "INSERT INTO app.t (v) VALUES ('next')")...)
		mysqltest.CaughtUp(t, p, r)
		const rows = "SELECT * FROM app.bag ORDER BY v"
		differs, doubted := r.Rows(rows) != p.Rows(rows), checkApplied(t, r)
		if differs && !doubted || doubted && !mayDoubt {
			t.Errorf("%s: differs: %v, doubted: %v", alter, differs, doubted)
		}
		if _, err := r.Binlogs.Confirm(ctx, r.MustStatus().Executed); differs && err == nil {
			t.Errorf("%s: a copy of the replica would be trusted", alter)
		}
		if differs {
			differing++
		}
		takeDoubt(t, r)
		r.Binlogs.DoubtsRecovery() // as the agent's next poll does
	}
	for _, steps := range slices.Concat(ordinary, odd, ordinary) {
		head := heads[random.IntN(len(heads))]
		check(head+strings.ReplaceAll(steps, "; ", "; "+head), slices.Contains(odd, steps))
	}
	if differing == 0 {
		t.Error("no statement has given other rows")
	}
	if mysqltest.OnMariaDB(t) {
		check("ALTER IGNORE TABLE app.bag ADD UNIQUE (u)", true)
		p.Exec("SET STATEMENT binlog_alter_two_phase = 1 FOR ALTER TABLE app.bag FORCE, ALGORITHM=COPY")
		mysqltest.CaughtUp(t, p, r)
		if !checkApplied(t, r) {
			t.Error("a two-phase ALTER TABLE is trusted")
		}
	}
}

// The stream is what a server with encrypted logs sends, so the test needs no keyring.
func TestRecomputedStatementIsFoundInTheStream(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its binary log must not be encrypted")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	var watching atomic.Bool
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watcher.Go(func() { _ = r.Binlogs.WatchEncrypted(ctx, func() bool { watching.Store(true); return true }) })
	polltest.Eventually(t, enough, "the stream begins", watching.Load)
	p.Exec("CREATE TABLE app.bag (v INT)", "ALTER TABLE app.bag ADD id SERIAL")
	polltest.Eventually(t, enough, "the replica is doubted", func() bool {
		mark, _ := datadir.ReadUnverified(r.Config.DataDir)
		return strings.Contains(mark.String(), "ALTER TABLE")
	})
}
