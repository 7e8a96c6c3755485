package mysqlctl_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// halfReceived stops r's receiver in the middle of a transaction of p. It returns what p had executed
// before, and the proxy through which r replicates from p.
func halfReceived(t *testing.T, p, r *mysqltest.Node) (before gtid.Set, source mysqlctl.Source) {
	t.Helper()
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.big (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000))", "INSERT INTO app.big (v) VALUES (REPEAT('x', 1000))")
	for range 9 {
		p.Exec("INSERT INTO app.big (v) SELECT v FROM app.big")
	}
	mysqltest.CaughtUp(t, p, r)

	// The UPDATE below logs 1 MB. Until this function returns, the proxy drops all but the start of it.
	const limit = 300_000
	var unlimited atomic.Bool
	defer unlimited.Store(true)
	source = linkTo(t, p.Source(), copyAll, func(client, server net.Conn) {
		if unlimited.Load() {
			copyAll(client, server)
			return
		}
		_, _ = io.CopyN(client, server, limit)
		_, _ = io.Copy(io.Discard, server)
	})
	must(t, r.Replica.Follow(ctx, source, true))
	before = p.MustStatus().Executed
	p.Exec("UPDATE app.big SET v = CONCAT('updated', v)")
	polltest.Eventually(t, enough, "the start of the transaction arrives", func() bool {
		files, _ := filepath.Glob(filepath.Join(r.Config.DataDir, "relay-bin.0*"))
		return slices.ContainsFunc(files, func(name string) bool {
			events, _ := os.ReadFile(name)
			return bytes.Count(events, []byte("updatedx")) > 50
		})
	})
	pos, err := r.Replica.SealReplica(ctx)
	must(t, err)
	if !before.Contains(pos.Received.Union(pos.Executed)) {
		t.Fatalf("the whole transaction arrived: the replica is at %+v, and was at %s", pos, before)
	}
	return before, source
}

// The relay log ends inside a transaction, and goes on with that of another source.
func TestPartialTransactionFromFormerSource(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, r, next := mysqltest.Primary(t, 0, nodes...), nodes[1], nodes[2]
	halfReceived(t, p, r)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	mysqltest.CaughtUp(t, p, next)
	must(t, p.Kill(ctx))
	_, err := next.Replica.SealReplica(ctx)
	must(t, err)
	_, err = next.Replica.Drain(ctx)
	must(t, err)
	must(t, next.Primary.OpenWrites(ctx))
	must(t, r.Replica.Follow(ctx, next.Source(), true))
	must(t, next.Insert(ctx, "from the next"))
	mysqltest.CaughtUp(t, next, r)
}
