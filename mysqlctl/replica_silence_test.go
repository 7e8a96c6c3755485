package mysqlctl_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// An event that arrives after the status query began does not count as silence.
func testEventDuringPollIsNotSilence(t *testing.T, p, r *mysqltest.Node) {
	mysqltest.SkipOnMariaDB(t, "it does not show when an event arrived")
	must(t, p.Insert(mysqltest.Ctx(t, time.Minute), "received"))
	mysqltest.CaughtUp(t, p, r)
	began := time.Now().Add(-time.Minute).Unix()
	age := r.Value(fmt.Sprintf("SELECT /*+ SET_VAR(timestamp = %d) */ age FROM (SELECT %s FROM performance_schema.replication_connection_status) arrivals", began, r.ArrivalColumns()))
	if us, err := strconv.Atoi(age); err != nil || us < 0 {
		t.Errorf("age of the last event = %q µs, want at least 0", age)
	}
}

// The silence of a source that stops under load begins at its last event, not at the next poll.
func TestSilenceBeginsWithTheLastRow(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it does not show when an event arrived")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "first"))
	for range 20 { // until no heartbeat has come in between
		beats := func() string {
			return r.Value("SELECT COUNT_RECEIVED_HEARTBEATS FROM performance_schema.replication_connection_status")
		}
		before := beats()
		r.MustStatus()
		must(t, p.Insert(ctx, "last"))
		p.Freeze()
		const silent = 600 * time.Millisecond
		time.Sleep(silent)
		age := r.MustStatus().Replica.HeartbeatAge
		quiet := beats() == before
		p.Thaw()
		if quiet {
			if age < silent/2 {
				t.Errorf("after %s of silence, HeartbeatAge = %s", silent, age)
			}
			return
		}
	}
	t.Error("a heartbeat came each time")
}
