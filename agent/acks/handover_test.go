package acks

import (
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// The agent's receiver ends when the node has left the ack set, and when its mysqld is gone.
// It does not start while the source allows only one connection.
func TestReceiverEnds(t *testing.T) {
	r := newRig(t)
	receives := func() bool { from, _ := r.own.Receives(); return from != nil }
	r.follow()
	r.eventuallyBy("agent")
	r.dismissed.Store(true)
	r.eventuallyBy("neither")
	r.dismissed.Store(false)

	limit := func(n int) {
		r.a.Exec("ALTER USER '" + r.a.Source().User + "'@'%' WITH MAX_USER_CONNECTIONS " + strconv.Itoa(n))
	}
	limit(1)
	r.a.Exec("KILL " + r.a.Value("SELECT MAX(id) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"))
	polltest.Eventually(t, 20*time.Second, "mysqld acknowledges, and the status says why", func() bool {
		if !r.acking.Load() && !r.b.MustStatus().ReplicaAckWanted && r.b.MustStatus().Replica.IOState == "Yes" {
			_ = r.Follow(t.Context(), r.a.Source(), true) // it may fail to connect at first
		}
		st, err := r.Status(t.Context())
		return err == nil && r.by() == "mysqld" && slices.ContainsFunc(st.Problems, func(p mysqlctl.Problem) bool { return p.Code == coded.CodeAgentAcks })
	})
	limit(0)
	r.failures.reset()
	polltest.Eventually(t, 20*time.Second, "the agent acknowledges again", func() bool { return r.by() == "agent" })

	r.b.Signal(syscall.SIGKILL)
	polltest.Eventually(t, 5*time.Second, "the receiver ends with mysqld", func() bool { return !receives() && !r.source.present() })
}

// Neither agent nor mysqld stops acknowledging before the other has caught up.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestHandOverWaitsForTheBacklog(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.wanted.Store(false)
	r.follow()
	must(t, r.a.Primary.ConfigureSource(ctx, 1))
	r.b.Exec("STOP REPLICA SQL_THREAD")
	r.a.Exec("CREATE TABLE app.big (b LONGBLOB)")
	for range 50 {
		r.a.Exec("INSERT INTO app.big VALUES (REPEAT('x', 2 << 20))")
	}
	backlog := r.a.MustStatus().Executed
	r.wanted.Store(true)
	polltest.Eventually(t, 30*time.Second, "mysqld stops acknowledging", func() bool { return !r.b.MustStatus().ReplicaAckWanted })
	if has, _ := r.own.Position(); !has.Contains(backlog) {
		t.Errorf("mysqld stopped when the agent lacked %s", backlog.Minus(has))
	}
	r.eventuallyBy("agent")

	r.b.Exec("STOP REPLICA IO_THREAD")
	for range 50 {
		r.a.Exec("INSERT INTO app.big VALUES (REPEAT('x', 2 << 20))")
	}
	backlog = r.a.MustStatus().Executed
	r.wanted.Store(false)
	must(t, r.Follow(ctx, r.a.Source(), true))
	polltest.Eventually(t, 30*time.Second, "the agent stops acknowledging", func() bool { return !r.acking.Load() })
	if got := r.b.MustStatus().Received; !got.Contains(backlog.Minus(r.b.MustStatus().Executed)) {
		t.Errorf("the agent stopped when mysqld had %s of %s", got, backlog)
	}
}
