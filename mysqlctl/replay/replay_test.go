package replay_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

//ha:package mysql=test mariadb=long mysql-9=release

// A clone plus the later binary logs restore the rows from before a DROP TABLE, by GTID and by time,
// also with compressed or tagged transactions. A gap in the logs and a clone that is too new are refused.
func TestReplay(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	insert := func(rows int) {
		t.Helper()
		for range rows {
			must(t, p.Insert(ctx, "row"))
		}
	}
	insert(19)
	early := p.MustStatus().Executed
	insert(1)
	early = p.MustStatus().Executed.Minus(early)
	have := p.MustStatus().Executed
	copies := make([]mysqlctl.Config, 3)
	for i := range copies {
		copies[i] = mysqltest.Config(t, t.TempDir())
		p.Snapshot(ctx, copies[i].DataDir)
		copies[i].ServerID = replay.ServerID
		copies[i].Options = append(copies[i].Options, "--skip-networking", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index")
	}
	insert(10)
	// A server with the default settings refuses both definitions.
	p.Exec("SET GLOBAL log_bin_trust_function_creators = ON, SESSION innodb_strict_mode = OFF",
		"CREATE FUNCTION app.one() RETURNS INT RETURN 1", "CREATE TABLE app.lax (id INT PRIMARY KEY) ROW_FORMAT=DYNAMIC KEY_BLOCK_SIZE=8")
	if mysqltest.OnMariaDB(t) {
		// Another server takes over, another domain begins, and numbers are skipped.
		p.Exec("FLUSH BINARY LOGS", "SET STATEMENT server_id = 77 FOR INSERT INTO app.t (v) VALUES ('another server')",
			"SET GLOBAL log_bin_compress = ON", "SET STATEMENT gtid_domain_id = 3 FOR CREATE TABLE app.other (id INT PRIMARY KEY)")
		insert(10)
		p.Exec("FLUSH BINARY LOGS", "SET gtid_seq_no = 500", "CREATE TABLE app.skipped (id INT PRIMARY KEY)")
	} else {
		// What a replica has logged for itself alone, and a row before it that no server has.
		must(t, p.Binlogs.FillGaps(ctx, gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:2")))
		p.Exec("FLUSH BINARY LOGS", "SET gtid_next = 'AUTOMATIC:tagged'", "INSERT INTO app.t (v) VALUES ('tagged')", "SET gtid_next = 'AUTOMATIC'",
			"SET GLOBAL binlog_transaction_compression = ON", "CREATE TABLE app.other (id INT PRIMARY KEY)")
		insert(10)
		// The last log begins with an empty transaction, for which MySQL 8.4 would remove it as a relay log.
		p.Exec("FLUSH BINARY LOGS", "SET gtid_next = 'bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb:1'", "BEGIN", "COMMIT", "SET gtid_next = 'AUTOMATIC'")
	}
	insert(7)
	before := p.MustStatus().Executed
	moment := mysqltest.Moment(t) // on MariaDB, the DROP is logged with an earlier time than this
	p.Exec("DROP TABLE app.t")
	drop := p.MustStatus().Executed.Minus(before)
	p.Exec("INSERT INTO app.other VALUES (1)")
	logs, err := filepath.Glob(filepath.Join(p.Config.DataDir, "binlog.0?????"))
	if err != nil || len(logs) < 3 {
		t.Fatal(logs, err)
	}

	_, err = replay.New(mysqlctl.New(copies[2], nil)).Prepare(ctx, have, logs[len(logs)-1:], binlog.Until{})
	mustBe(t, err, binlog.ErrGap)
	for _, until := range []binlog.Until{{GTID: early}, {Time: time.Unix(1, 0)}} {
		_, err = replay.New(mysqlctl.New(copies[2], nil)).Prepare(ctx, have, logs, until)
		mustBe(t, err, binlog.ErrPastTarget)
	}
	if mysqltest.OnMariaDB(t) {
		refusesBrokenSequence(t, copies[2], have, logs)
	}
	nothing, err := replay.New(mysqlctl.New(copies[2], nil)).Prepare(ctx, before, logs, binlog.Until{GTID: drop})
	must(t, err)
	if nothing.Files != 0 || !nothing.Reached || !nothing.Set.Equal(before) {
		t.Errorf("where all is there: %+v", nothing)
	}

	// The last log was copied in part: its partial transaction is skipped and reported.
	torn := filepath.Join(t.TempDir(), filepath.Base(logs[len(logs)-1]))
	text, err := os.ReadFile(logs[len(logs)-1])
	must(t, err)
	must(t, os.WriteFile(torn, text[:len(text)-1], 0o600))
	part, err := replay.New(mysqlctl.New(copies[2], nil)).Prepare(ctx, have, append(slices.Clone(logs[:len(logs)-1]), torn), binlog.Until{})
	must(t, err)
	if all := p.MustStatus().Executed; part.Torn != filepath.Base(torn) || part.Set.Equal(all) || !all.Contains(part.Set) {
		t.Errorf("a log that is torn: %+v of %s", part, all)
	}

	for i, until := range []binlog.Until{{GTID: drop}, {Time: moment}} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			n := mysqltest.Wrap(t, copies[i])
			r, err := replay.New(n.Server).Prepare(ctx, have, logs, until)
			must(t, err)
			wantSet(t, "to be replayed", r.Set, before)
			wantSet(t, "unknown to the logs", before.Beyond(r.Known), gtid.Set{})
			if !r.Reached || r.Torn != "" {
				t.Errorf("the DROP was not found, or a log is torn: %+v", r)
			}
			must(t, n.Start(ctx))
			var left []uint64
			wantSet(t, "the copy", n.MustStatus().Executed, have)
			must(t, replay.New(n.Server).Apply(ctx, r.Set, time.Minute, func(n uint64) { left = append(left, n) }))
			st := n.MustStatus()
			wantSet(t, "replayed", st.Executed, before)
			if rows := n.Value("SELECT COUNT(*) FROM app.t"); rows != "48" || st.Replica != nil || !st.SuperReadOnly {
				t.Errorf("%s rows, %+v", rows, st)
			}
			if mysqltest.OnMariaDB(t) {
				wantSet(t, "gtid_binlog_state", gtid.MustParse(n.Value("SELECT @@gtid_binlog_state")), before)
				wantSet(t, "gtid_slave_pos", gtid.MustParse(n.Value("SELECT @@gtid_slave_pos")), gtid.MustParse(gtid.List(before.Latest())))
			}
			if len(left) == 0 || left[len(left)-1] != 0 {
				t.Errorf("left were %d", left)
			}
			must(t, n.Stop(ctx))
		})
	}
}

// refusesBrokenSequence checks the faults that MariaDB's sets hide, because a GTID includes the earlier ones too.
func refusesBrokenSequence(t *testing.T, c mysqlctl.Config, have gtid.Set, logs []string) {
	prepare := func(have gtid.Set, logs ...string) error {
		c.DataDir = t.TempDir()
		_, err := replay.New(mysqlctl.New(c, nil)).Prepare(t.Context(), have, logs, binlog.Until{})
		return err
	}
	errant := gtid.DomainGTID{ServerID: 88, Number: have.Latest()[0].Number + 1}
	mustBe(t, prepare(have.Union(errant.Through()), logs...), binlog.ErrDiverged)

	last := logs[len(logs)-1]
	text, err := os.ReadFile(last)
	must(t, err)
	var starts []int64
	_, err = binlog.ReadTransactions(last, func(_ binlog.TxHeader, off, _ int64) error { starts = append(starts, off); return nil })
	must(t, err)
	changed := filepath.Join(t.TempDir(), "binlog.000009")

	// The log of a server that began with a dump does not list the earlier transactions.
	format, err := binlog.ReadFormat(last)
	must(t, err)
	format[17] = 0 // the flag that marks an open log
	w, err := binlog.Create(changed, format, gtid.Set{})
	must(t, err)
	must(t, w.Close())
	head, err := os.ReadFile(changed)
	must(t, err)
	must(t, os.WriteFile(changed, append(head, text[starts[0]:]...), 0o600))
	mustBe(t, prepare(have, changed), binlog.ErrGap)

	text[starts[1]+4] = byte(replication.IGNORABLE_EVENT) // the type of a GTID event is damaged
	must(t, os.WriteFile(changed, text, 0o600))
	mustBe(t, prepare(have, append(slices.Clone(logs[:len(logs)-1]), changed)...), binlog.ErrUnreadable)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustBe(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error is %v, want %v", err, want)
	}
}

func wantSet(t *testing.T, what string, got, want gtid.Set) {
	t.Helper()
	if !got.Equal(want) {
		t.Errorf("%s: %s, want %s", what, got, want)
	}
}

func TestApplyNeedsARunningServer(t *testing.T) {
	stopped := mysqlctl.New(mysqlctl.Config{DataDir: t.TempDir()}, nil)
	mustBe(t, replay.New(stopped).Apply(t.Context(), gtid.MustParse("0-1-1"), 0, nil), mysqlctl.ErrNotRunning)
}
