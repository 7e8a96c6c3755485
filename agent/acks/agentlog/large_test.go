package agentlog

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

var largeMB = flag.Int("large", 50, "MB that the large transaction of TestLargeTransaction has, 1000 at most")

// peak calls f and returns the peak growth of this process's memory, in MB.
func peak(t *testing.T, f func()) int {
	t.Helper()
	debug.FreeOSMemory()
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // resets VmHWM
		t.Skip(err)
	}
	before := memory(t, "VmRSS:")
	f()
	return (memory(t, "VmHWM:") - before) >> 10
}

// memory reads a memory statistic of this process, in kB.
func memory(t *testing.T, name string) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/status")
	must(t, err)
	_, rest, _ := strings.Cut(string(text), name)
	n, err := strconv.Atoi(strings.Fields(rest)[0])
	must(t, err)
	return n
}

// An event may be a gigabyte long. The witness receives, acknowledges and serves it without holding
// all of it in memory.
func TestLargeTransaction(t *testing.T) {
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--max-allowed-packet=1G", "--loose-replica-max-allowed-packet=1G")
	})
	a, b := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, 10*time.Minute)
	mysqltest.Primary(t, 0, a)
	a.Exec("CREATE TABLE app.large (v LONGBLOB) ENGINE=" + mysqltest.ByFlavor(t, "BLACKHOLE", "MyISAM"))
	r := newRig(t)
	r.follow(a, true)
	must(t, a.Primary.ConfigureSource(ctx, 1))
	took := peak(t, func() {
		began := time.Now()
		a.Exec(fmt.Sprintf("INSERT INTO app.large VALUES (REPEAT('x', %d))", *largeMB*1e6))
		t.Logf("acknowledged after %s", time.Since(began))
	})
	served := peak(t, func() {
		began := time.Now()
		end := a.MustStatus().Executed
		must(t, b.Replica.Follow(ctx, mysqlctl.Source{Host: r.cfg.Host, Port: r.cfg.Port, User: replicaUser, Password: secret}, false))
		_, err := b.Replica.WaitExecuted(ctx, end)
		must(t, err)
		t.Logf("served after %s", time.Since(began))
	})
	t.Logf("%d MB: %d MB more of memory to take it, %d MB to serve it", *largeMB, took, served)
	if took > 40 || served > 40 {
		t.Errorf("an event of %d MB took %d MB of memory, and %d MB to serve", *largeMB, took, served)
	}
}
