package mysqlctl_test

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// A replica that ha has released replicates under the server's default name for the relay log, and again when ha
// takes it back. A relay log that is not applied yet stays on disk.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestReleasedReplicaReplicates(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL keeps its relay log")
	}
	for _, applied := range []bool{true, false} {
		t.Run(fmt.Sprint("applied=", applied), func(t *testing.T) {
			nodes := mysqltest.Start(t, 2)
			p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
			ctx, c := mysqltest.Ctx(t, 3*time.Minute), r.Config
			mysqltest.CaughtUp(t, p, r)
			if !applied {
				must(t, r.Replica.StopApplier(ctx))
				must(t, p.Insert(ctx, "only received"))
			}
			if err := r.ReleaseRelayLog(ctx); !errors.Is(err, mysqlctl.ErrRunning) {
				t.Errorf("while the server runs: %v", err)
			}
			before := r.MustStatus().ServerUUID
			must(t, r.Stop(ctx))
			must(t, r.ReleaseRelayLog(ctx))
			if left, _ := filepath.Glob(filepath.Join(c.DataDir, "relay-bin.0*")); (len(left) == 0) != applied {
				t.Errorf("the relay logs %v are left", left)
			}

			cmd := exec.Command(c.Mysqld, "--no-defaults", "--user=root", "--datadir="+c.DataDir, "--socket="+c.Socket, "--pid-file="+c.PidFile,
				"--skip-networking", "--innodb-buffer-pool-size=32M", "--log-bin=binlog", "--log-slave-updates", "--server-id=77", "--tmpdir="+t.TempDir(),
				"--rpl-semi-sync-slave-enabled", "--skip-slave-start")
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			must(t, cmd.Start())
			t.Cleanup(func() { _ = cmd.Process.Kill() })
			polltest.Eventually(t, time.Minute, "mysqld answers", func() bool { return r.Root.Ping() == nil })
			r.Exec("START SLAVE")
			must(t, p.Insert(ctx, "without ha"))
			polltest.Eventually(t, enough, "the rows arrive", func() bool { return r.Rows(allRows) == p.Rows(allRows) })
			must(t, cmd.Process.Signal(syscall.SIGTERM))
			must(t, cmd.Wait())

			must(t, r.Start(ctx))
			if same := r.MustStatus().ServerUUID == before; same != applied {
				t.Errorf("the server has kept its identity: %t", same)
			}
			must(t, r.Replica.Follow(ctx, p.Source(), true))
			must(t, p.Insert(ctx, "with ha again"))
			mysqltest.CaughtUp(t, p, r)
		})
	}
}
