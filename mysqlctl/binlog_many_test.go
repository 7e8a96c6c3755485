package mysqlctl_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

var manyLogs = flag.Int("logs", 2000, "binary logs that the source of TestManyLogs has")

// multiplyLogs adds copies of a stopped server's second-to-last binary log. The server must open each
// of them for a replica that lacks earlier transactions.
func multiplyLogs(t *testing.T, n *mysqltest.Node, count int) {
	t.Helper()
	index := filepath.Join(n.Config.DataDir, "binlog.index")
	text, err := os.ReadFile(index)
	must(t, err)
	names := strings.Fields(string(text))
	last := names[len(names)-1]
	log, err := os.ReadFile(filepath.Join(n.Config.DataDir, last))
	must(t, err)
	var number int
	_, err = fmt.Sscanf(filepath.Ext(last), ".%d", &number)
	must(t, err)
	var more strings.Builder
	for i := range count {
		name := fmt.Sprintf("./binlog.%06d", number+1+i)
		must(t, os.WriteFile(filepath.Join(n.Config.DataDir, name), log, 0o640))
		more.WriteString(name + "\n")
	}
	must(t, os.WriteFile(index, append(text, more.String()...), 0o640))
}

// forget evicts the server's binary logs from the page cache, as happens to old logs.
func forget(t *testing.T, n *mysqltest.Node) {
	t.Helper()
	unix.Sync()
	names, err := filepath.Glob(filepath.Join(n.Config.DataDir, "binlog.0*"))
	must(t, err)
	for _, name := range names {
		f, err := os.Open(name)
		must(t, err)
		must(t, errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()))
	}
}

// A replica or an agent that missed many binary logs finds its first missing transaction.
func TestManyLogs(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := nodes[0], nodes[1]
	mysqltest.Primary(t, 0, a)
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	a.Exec("FLUSH BINARY LOGS")
	must(t, a.Stop(ctx))
	multiplyLogs(t, a, *manyLogs)
	must(t, a.Start(ctx))
	end := a.MustStatus().Executed

	forget(t, a)
	began := time.Now()
	enough := errors.New("enough")
	err := a.Binlogs.Dump(ctx, gtid.Set{}, func(binlog.Event) error { return enough })
	mustBe(t, err, enough)
	t.Logf("%d logs: an agent got its first event after %s", *manyLogs, time.Since(began))

	forget(t, a)
	began = time.Now()
	must(t, b.Replica.Follow(ctx, a.Source(), false))
	polltest.Eventually(t, 2*time.Minute, "the replica attaches", func() bool {
		time.Sleep(100 * time.Millisecond)
		return b.MustStatus().Executed.Contains(end)
	})
	t.Logf("%d logs: a replica had all after %s", *manyLogs, time.Since(began))
}
