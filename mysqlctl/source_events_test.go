package mysqlctl_test

import (
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Events run only on the primary, and disabled ones stay disabled, across any number of promotions.
func TestEventsFollowThePrimary(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p := mysqltest.Primary(t, 1, nodes...)
	x := &pair{nodes[0], nodes[1]}
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	p.Exec("CREATE USER `quo``ted@user`@localhost", "CREATE DATABASE `d``b`",
		"CREATE DEFINER = `quo``ted@user`@localhost EVENT app.runs ON SCHEDULE EVERY 1 HOUR ON COMPLETION PRESERVE COMMENT 'as it was' DO INSERT INTO app.t (v) VALUES ('x')",
		"CREATE DEFINER = missing EVENT `d``b`.`an ``event` ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO SELECT 1",
		"CREATE EVENT app.never ON SCHEDULE EVERY 1 HOUR DISABLE DO SELECT 1",
		// It must not be due: MySQL's scheduler writes an event's status back when it starts it, which can undo an ALTER.
		"CREATE EVENT app.stopped ON SCHEDULE EVERY 1 HOUR STARTS '2037-01-01' DO SELECT 1",
		"ALTER EVENT app.stopped DISABLE")
	look := func(n *mysqltest.Node) string {
		t.Helper()
		return n.Rows("SELECT EVENT_NAME, STATUS FROM information_schema.EVENTS ORDER BY EVENT_NAME")
	}
	rest := "SELECT EVENT_SCHEMA, EVENT_NAME, DEFINER, EVENT_DEFINITION, EVENT_TYPE, COALESCE(EXECUTE_AT, ''), COALESCE(INTERVAL_VALUE, ''), COALESCE(INTERVAL_FIELD, ''), COALESCE(STARTS, ''), COALESCE(ENDS, ''), ON_COMPLETION, EVENT_COMMENT, SQL_MODE, TIME_ZONE, CHARACTER_SET_CLIENT, COLLATION_CONNECTION, DATABASE_COLLATION FROM information_schema.EVENTS ORDER BY EVENT_NAME"
	before, states := p.Rows(rest), look(p)
	if states != "an `event\tENABLED\nnever\tDISABLED\nruns\tENABLED\nstopped\tDISABLED\n" {
		t.Fatal(states)
	}
	time.Sleep(2 * time.Second) // until the notes are final
	must(t, p.Events.RecordEvents(ctx))
	was := p.MustStatus().Executed
	must(t, p.Events.RecordEvents(ctx))
	must(t, p.Events.EnableEvents(ctx)) // nothing to do
	wantSet(t, "noted and enabled already", p.MustStatus().Executed, was)
	count := func(n *mysqltest.Node, want int) {
		t.Helper()
		if got, err := n.Events.DisabledEvents(ctx); err != nil || got != want {
			t.Errorf("%d events disabled, %v, want %d", got, err, want)
		}
	}
	mysqltest.CaughtUp(t, x.p, x.r)
	count(x.p, 0)
	count(x.r, 4)
	mustBe(t, x.r.Events.EnableEvents(ctx), mysqlctl.ErrReadOnly)

	for range 2 { // there and back
		must(t, x.p.Primary.Fence(ctx))
		mysqltest.CaughtUp(t, x.p, x.r)
		must(t, x.r.Replica.ResetReplica(ctx))
		must(t, x.p.Primary.ConfigureSource(ctx, 0))
		x.p, x.r = x.r, x.p
		must(t, x.p.Primary.OpenWrites(ctx))
		must(t, x.p.Events.RecordEvents(ctx)) // before the others: what it knows is not lost
		must(t, x.p.Events.EnableEvents(ctx))
		count(x.p, 0)
		was := x.p.MustStatus().Executed
		must(t, x.p.Events.EnableEvents(ctx))
		wantSet(t, "done already", x.p.MustStatus().Executed, was)
		must(t, x.r.Replica.Follow(ctx, x.p.Source(), true))
		mysqltest.CaughtUp(t, x.p, x.r)
		count(x.r, 4)
		if got := look(x.p); got != states {
			t.Errorf("after the promotion:\n%swant\n%s", got, states)
		}
		for _, n := range nodes {
			if got := n.Rows(rest); got != before {
				t.Errorf("changed:\n%s\n%s", before, got)
			}
		}
	}
	// Those of other sessions, with names that only these can write; what ran once is over.
	p = x.p
	must(t, p.Events.RecordEvents(ctx))
	c, err := p.Root.Conn(ctx)
	must(t, err)
	for _, s := range []string{
		"SET character_set_client = latin1, collation_connection = latin1_german2_ci",
		"CREATE EVENT app.`stra\xdfe` ON SCHEDULE EVERY 1 HOUR DO SELECT 'a' = 'b'",
		"CREATE EVENT app.once ON SCHEDULE AT NOW() + INTERVAL 1 SECOND ON COMPLETION PRESERVE DO INSERT INTO app.t (v) VALUES ('once')",
		"CREATE EVENT app.later ON SCHEDULE AT NOW() + INTERVAL 1 DAY ON COMPLETION PRESERVE DO SELECT 1",
	} {
		_, err := c.ExecContext(ctx, s)
		must(t, err)
	}
	must(t, c.Close())
	before = p.Rows(rest)
	mysqltest.CaughtUp(t, x.p, x.r)
	time.Sleep(1100 * time.Millisecond)
	must(t, x.p.Primary.Fence(ctx))
	must(t, x.r.Replica.ResetReplica(ctx))
	must(t, x.p.Primary.ConfigureSource(ctx, 0))
	x.p, x.r = x.r, x.p
	must(t, x.p.Primary.OpenWrites(ctx))
	must(t, x.p.Events.EnableEvents(ctx))
	if got := x.p.Rows(rest); got != before {
		t.Errorf("changed:\n%s\n%s", before, got)
	}
	if got := x.p.Rows("SELECT EVENT_NAME, STATUS FROM information_schema.EVENTS WHERE EVENT_NAME IN ('once', 'later', 'straße') ORDER BY EVENT_NAME"); got != "later\tENABLED\nonce\tDISABLED\nstraße\tENABLED\n" {
		t.Errorf("those of other sessions:\n%s", got)
	}
	// An event that an operator enables or drops is forgotten.
	x.p.Exec("ALTER EVENT app.stopped ENABLE", "DROP EVENT app.never", "DROP EVENT app.once")
	must(t, x.p.Events.RecordEvents(ctx))
	if got := x.p.Rows("SELECT * FROM ha.event_off"); strings.TrimSpace(got) != "" {
		t.Errorf("still noted: %s", got)
	}
}

// An event is enabled only if its current version is known to have been enabled.
func TestEventsAreEnabledOnEvidenceOnly(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	must(t, p.Tables.EnsureSchema(ctx, "test"))
	create := func(names ...string) {
		for _, name := range names {
			p.Exec("CREATE EVENT app." + name + " ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DO 1")
		}
	}
	create("noted", "off_after_note", "off_and_purged", "off_unlogged", "on_at_source", "off_at_source")
	p.Exec("ALTER EVENT app.on_at_source DISABLE")
	time.Sleep(2 * time.Second) // until they can be noted
	unlogged, err := p.Root.Conn(ctx)
	must(t, err)
	for _, s := range []string{"SET sql_log_bin = 0", "ALTER EVENT app.off_unlogged DISABLE", "SET sql_log_bin = 1"} {
		_, err := unlogged.ExecContext(ctx, s)
		must(t, err)
	}
	must(t, unlogged.Close())
	must(t, p.Events.RecordEvents(ctx))
	p.Exec("ALTER EVENT app.off_and_purged DISABLE")
	mysqltest.CaughtUp(t, p, r)
	r.Exec("FLUSH LOCAL BINARY LOGS")
	if mysqltest.OnMariaDB(t) {
		r.Exec("SET GLOBAL log_bin_compress = ON, GLOBAL log_bin_compress_min_len = 10")
	} else {
		r.Exec("SET GLOBAL binlog_transaction_compression = ON", "STOP REPLICA", "START REPLICA")
	}
	logs, err := r.Binlogs.List()
	must(t, err)
	polltest.Eventually(t, enough, "the old logs are purged", func() bool { // MariaDB keeps a log until its next checkpoint
		err := r.Binlogs.PurgeTo(ctx, logs[len(logs)-1].Name)
		left, _ := r.Binlogs.List()
		return err == nil && len(left) == 1
	})
	p.Exec("ALTER EVENT app.off_after_note DISABLE", "CREATE EVENT app.replica_side ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1")
	create("fresh")
	mysqltest.CaughtUp(t, p, r)

	must(t, r.Events.ExpectEvents(ctx, []mysqlctl.EventState{{Schema: "app", Name: "on_at_source", Enabled: true}, {Schema: "app", Name: "off_at_source"}}))
	must(t, r.Replica.ResetReplica(ctx))
	must(t, r.Primary.OpenWrites(ctx))
	unknown, err := r.Events.RestoreEvents(ctx)
	must(t, err)
	if len(unknown) != 1 || unknown[0].String() != "app.off_and_purged" {
		t.Errorf("unknown: %v", unknown)
	}
	const enabled = "SELECT EVENT_NAME FROM information_schema.EVENTS WHERE STATUS <> 'DISABLED' ORDER BY EVENT_NAME"
	if got := r.Rows(enabled); got != "fresh\nnoted\non_at_source\n" {
		t.Errorf("not disabled:\n%s", got)
	}
	if n, err := r.Events.DisabledEvents(ctx); n != 0 || err != nil {
		t.Errorf("%d events still wait, %v", n, err)
	}
}

// An administrator's event writes nothing on a server that is fenced or has restarted, and runs again once it accepts writes.
func TestEventsDoNotWriteWhileReadOnly(t *testing.T) {
	n := mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--event-scheduler=ON") })[0]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	must(t, n.Primary.OpenWrites(ctx))
	n.Exec("CREATE TABLE app.ticks (id INT AUTO_INCREMENT PRIMARY KEY)", "CREATE EVENT app.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO app.ticks VALUES ()")
	ticks := func() string { return n.Value("SELECT COUNT(*) FROM app.ticks") }
	runs := func() {
		t.Helper()
		before := ticks()
		polltest.Eventually(t, enough, "the event runs", func() bool { return ticks() != before })
	}
	rests := func(when string) {
		t.Helper()
		before := ticks()
		time.Sleep(2500 * time.Millisecond)
		if now := ticks(); now != before {
			t.Errorf("%s: %s rows became %s", when, before, now)
		}
	}
	runs()
	must(t, n.Primary.Fence(ctx))
	rests("fenced")
	must(t, n.Primary.OpenWrites(ctx))
	runs()
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	rests("restarted")
	must(t, n.Primary.OpenWrites(ctx))
	runs()
}
