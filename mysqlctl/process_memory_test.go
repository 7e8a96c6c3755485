package mysqlctl_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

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
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", n.Process.PID()))
	must(t, err)
	got := regexp.MustCompile(name+`=\d+`).FindAllString(string(text), -1)
	if want := []string{name + "=1048576"}; !slices.Equal(got, want) {
		t.Errorf("mysqld has %q, want %q", got, want)
	}
}

// anonymousMB returns the resident memory of the server that no file backs.
func anonymousMB(t *testing.T, n *mysqltest.Node) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Process.PID()))
	must(t, err)
	match := regexp.MustCompile(`RssAnon:\s+(\d+) kB`).FindSubmatch(status)
	if match == nil {
		t.Fatalf("no RssAnon in:\n%s", status)
	}
	kilobytes, err := strconv.Atoi(string(match[1]))
	must(t, err)
	return kilobytes / 1024
}
