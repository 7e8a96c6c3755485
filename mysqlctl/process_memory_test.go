package mysqlctl_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"ha/mysqlctl/mysqltest"
)

// Each change of primary stops and starts appliers, whose queues are large.
//
//ha:run mysql=test mysql-8.0=long mysql-9=long
func TestStoppedAppliersReturnTheirMemory(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "its appliers have no large queues")
	nodes := mysqltest.Start(t, 2)
	primary := mysqltest.Primary(t, 1, nodes...)
	replica := nodes[1]
	replica.Exec("STOP REPLICA", "SET GLOBAL replica_parallel_workers = 16")
	applyOneRow := func() {
		replica.Exec("START REPLICA")
		must(t, primary.Insert(mysqltest.Ctx(t, time.Minute), "row"))
		mysqltest.CaughtUp(t, primary, replica)
		replica.Exec("STOP REPLICA")
	}
	applyOneRow()
	before := anonymousMB(t, replica)
	for range 4 {
		applyOneRow()
	}
	const queuesMB = 16 * 8
	if after := anonymousMB(t, replica); after-before >= queuesMB {
		t.Errorf("mysqld grew from %d MB to %d MB, by more than the queues of one applier", before, after)
	}
}

//ha:run mysql=ci
func TestUsersEnvironmentTakesPrecedence(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it gets no default environment")
	const name = "MALLOC_MMAP_THRESHOLD_"
	t.Setenv(name, "1048576")
	n := mysqltest.Start(t, 1)[0]
	proc, err := procfs.NewProc(n.Process.PID())
	must(t, err)
	variables, err := proc.Environ()
	must(t, err)
	got := slices.DeleteFunc(variables, func(v string) bool { return !strings.HasPrefix(v, name+"=") })
	if want := []string{name + "=1048576"}; !slices.Equal(got, want) {
		t.Errorf("mysqld has %q, want %q", got, want)
	}
}

// anonymousMB returns the resident memory of the server that no file backs.
func anonymousMB(t *testing.T, n *mysqltest.Node) int {
	t.Helper()
	proc, err := procfs.NewProc(n.Process.PID())
	must(t, err)
	status, err := proc.NewStatus()
	must(t, err)
	if status.RssAnon == 0 {
		t.Fatal("the kernel reports no RssAnon")
	}
	return int(status.RssAnon >> 20)
}
