package sysvar

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

// A real server has its role's variables after a change of role, a restart and an external change. A value
// that the server rejects is reported and does not block the others.
func TestVariablesFollowRole(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	k := New(Of(n.Server), []mysqlctl.Variable{
		{Name: "event_scheduler", Value: true}, {Name: "innodb_buffer_pool_size", Value: "64M"}, {Name: "innodb_read_only", Value: true},
		{Name: "init_connect", Value: `SET @a = 'it''s; \'`}, {Name: "long_query_time", Value: 0.25},
		{Name: "max_connections", Value: int64(333)}, {Name: "max_connections_ever", Value: int64(1)},
	}, []mysqlctl.Variable{
		{Name: "event_scheduler", Value: false}, {Name: "init_connect", Value: ""}, {Name: "long_query_time", Value: "Default"}, {Name: "max_connections", Value: "222"},
	}, mysqltest.Logger(t))
	k.readEvery = 50 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- k.Run(ctx) }()
	t.Cleanup(func() { cancel(); _ = <-done })

	const all = "SELECT CONCAT_WS('|', @@event_scheduler, @@init_connect, @@global.long_query_time, @@max_connections)"
	has := func(want string) {
		t.Helper()
		polltest.Eventually(t, 20*time.Second, want, func() bool { return n.Value(all) == want })
	}
	before := n.Value(all)
	time.Sleep(2 * pollInterval)
	if got := n.Value(all); got != before {
		t.Errorf("set before the role is known: %s, was %s", got, before)
	}
	const primary, replica = `ON|SET @a = 'it''s; \'|0.250000|333`, "OFF||10.000000|222"
	k.Primary()
	has(primary)
	if got := n.Value("SELECT @@innodb_buffer_pool_size"); got != "67108864" {
		t.Errorf("innodb_buffer_pool_size is %s", got)
	}
	polltest.Eventually(t, 5*time.Second, "two problems are reported", func() bool { return len(k.Problems()) == 2 })
	for i, want := range []string{"innodb_read_only is not set to true: it cannot be changed while mysqld runs", "max_connections_ever is not set to 1: Error 1193"} {
		if p := k.Problems()[i]; p.Code != coded.CodeVariable || !strings.HasPrefix(p.Text, want) {
			t.Errorf("%+v, want %s", p, want)
		}
	}
	n.Exec("SET GLOBAL max_connections = 444")
	has(primary)
	k.Replica()
	has(replica)
	polltest.Eventually(t, 5*time.Second, "no problem is reported any more", func() bool { return len(k.Problems()) == 0 })

	n.Signal(syscall.SIGKILL)
	<-n.Process.Exited()
	if err := n.Start(mysqltest.Ctx(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	has(replica)
}
