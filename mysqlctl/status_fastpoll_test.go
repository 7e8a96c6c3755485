package mysqlctl_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// An idle server gets one short query, and any outside change shows in the next poll.
func TestFastPollOnIdleServer(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	glance := func() mysqlctl.Status {
		t.Helper()
		st, err := r.Status(mysqlctl.WithFastPoll(ctx))
		must(t, err)
		return st
	}
	questions := func() int64 {
		n, err := strconv.ParseInt(r.Value("SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Questions'"), 10, 64)
		must(t, err)
		return n
	}
	before := r.MustStatus().Executed
	for _, c := range []struct {
		what string
		do   func()
		seen func(mysqlctl.Status) bool
	}{
		{"a transaction", func() { must(t, p.Insert(ctx, "x")); mysqltest.CaughtUp(t, p, r) },
			func(st mysqlctl.Status) bool { return !st.Executed.Equal(before) }},
		{"read_only", func() { r.Exec("SET GLOBAL super_read_only = OFF") }, func(st mysqlctl.Status) bool { return !st.SuperReadOnly }},
		{"the applier", func() { r.Exec("STOP REPLICA SQL_THREAD") }, func(st mysqlctl.Status) bool { return st.Replica.SQLState == "No" }},
	} {
		for end := time.Now().Add(5500 * time.Millisecond); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if c.seen(glance()) {
				t.Fatalf("%s was seen before it was changed", c.what)
			}
		}
		least := int64(100)
		for range 3 { // once a second a look sees everything
			asked := questions()
			for range 4 {
				glance()
			}
			least = min(least, questions()-asked-1)
		}
		if least != 4 {
			t.Errorf("four glances at a server at rest are %d questions", least)
		}
		c.do()
		if !c.seen(glance()) {
			t.Errorf("%s has changed, and a glance does not see it", c.what)
		}
	}
}

// A fast poll also suffices under load. Once transactions stop, waiting commits are detected.
func TestFastPollUnderLoad(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	stop := load(t, p, 2)
	glance := func(n *mysqltest.Node) mysqlctl.Status {
		t.Helper()
		st, err := n.Status(mysqlctl.WithFastPoll(ctx))
		must(t, err)
		return st
	}
	for _, n := range nodes {
		for end := time.Now().Add(5500 * time.Millisecond); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			glance(n)
		}
		for began := time.Now(); time.Since(began) < 3*time.Second; time.Sleep(100 * time.Millisecond) {
			before := n.MustStatus().Executed
			if st := glance(n); !st.Executed.Contains(before) {
				t.Errorf("a glance sees %s, and there was %s before", st.Executed, before)
			}
		}
	}
	r.Freeze()
	began := time.Now()
	for glance(p).Waiting == 0 && time.Since(began) < 5*time.Second {
		time.Sleep(100 * time.Millisecond)
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("that commits wait was seen after %s", took)
	}
	r.Thaw()
	if stop() == 0 {
		t.Error("nothing was written")
	}
}

// An event that arrives after the status query began does not count as silence.
func TestEventDuringPollIsNotSilence(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	must(t, p.Insert(mysqltest.Ctx(t, time.Minute), "heard"))
	mysqltest.CaughtUp(t, p, r)
	began := time.Now().Add(-time.Minute).Unix()
	age := r.Value(fmt.Sprintf("SELECT /*+ SET_VAR(timestamp = %d) */ age FROM (SELECT %s FROM performance_schema.replication_connection_status) heard", began, r.Heard()))
	if us, err := strconv.Atoi(age); err != nil || us < 0 {
		t.Errorf("it was heard %q µs ago", age)
	}
}

// The silence of a source that stops under load begins at its last event, not at the next full poll.
func TestSilenceBeginsWithTheLastRow(t *testing.T) {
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
				t.Errorf("after %s the source is said to be silent for %s", silent, age)
			}
			return
		}
	}
	t.Error("a heartbeat came each time")
}
