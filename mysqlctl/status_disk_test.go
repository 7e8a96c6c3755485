package mysqlctl_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// smallDisk mounts a 4 MB file system. fill uses up its space, and give frees it.
func smallDisk(t *testing.T) (dir string, fill, give func()) {
	t.Helper()
	dir = t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("A SMALL DISK CANNOT BE MOUNTED HERE (%v): WHAT A FULL ONE DOES TO MYSQLD IS NOT TESTED", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	ballast := filepath.Join(dir, "ballast")
	return dir, func() {
		t.Helper()
		f, err := os.Create(ballast)
		must(t, err)
		for err == nil {
			_, err = f.Write(make([]byte, 4096))
		}
		mustBe(t, err, unix.ENOSPC)
		must(t, f.Close())
	}, func() { t.Helper(); must(t, os.Remove(ballast)) }
}

// seenToWait waits until a probe of the recovered disk reports that mysqld is still waiting for space.
func seenToWait(t *testing.T, n *mysqltest.Node) {
	t.Helper()
	var err error
	polltest.Eventually(t, 10*time.Second, "seen", func() bool {
		err = n.Monitor.ProbeDisk(t.Context())
		return err != nil
	})
	mustBe(t, err, mysqlctl.ErrDiskWait)
}

// mysqld blocks commits for a minute after the binary log's disk was full, even if space is freed at
// once. The disk is healthy then, but the server is not.
func TestDiskWaitOfCommits(t *testing.T) {
	logs, fill, give := smallDisk(t)
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--log-bin="+filepath.Join(logs, "binlog")) })
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, n.Server.Start(ctx))
	mysqltest.Primary(t, 0, n)
	must(t, n.Insert(ctx, "there is room"))

	fill()
	answer := make(chan error, 1)
	go func() {
		var err error
		for err == nil { // the first may fit into what the file has of its last page
			err = n.Insert(context.WithoutCancel(ctx), strings.Repeat("there is none ", 100))
		}
		answer <- err
	}()
	polltest.Eventually(t, enough, "commit waits", func() bool { return n.MustStatus().WaitingFor > 300*time.Millisecond })
	mustBe(t, n.Monitor.ProbeDisk(ctx), mysqlctl.ErrDiskFull)
	give()
	seenToWait(t, n)
	// Every probe reports it, because the caller acts only if it persists.
	for i := range 200 {
		if err := n.Monitor.ProbeDisk(ctx); !errors.Is(err, mysqlctl.ErrDiskWait) {
			t.Fatalf("probe %d: %v", i, err)
		}
	}
	select {
	case err := <-answer:
		t.Fatalf("it waits no more: %v", err)
	default:
	}

	// The cure.
	must(t, n.Kill(ctx))
	must(t, n.Server.Start(ctx))
	n.Exec("SET GLOBAL super_read_only = OFF, GLOBAL read_only = OFF")
	must(t, n.Insert(ctx, "there is room again"))
	must(t, n.Monitor.ProbeDisk(ctx))
}

// The binary log is not rotated on a nearly full disk: the statement would hang and ignore KILL.
func TestFlushBinlogRefusedOnFullDisk(t *testing.T) {
	logs, fill, give := smallDisk(t)
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--log-bin="+filepath.Join(logs, "binlog")) })
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, n.Server.Start(ctx))
	fill()
	mustBe(t, n.Binlogs.FlushBinlog(ctx), mysqlctl.ErrDiskFull)
	give()
	must(t, n.Monitor.ProbeDisk(ctx)) // nothing waits
}

// A receiver also stalls for a minute after the relay log's disk was full.
func TestDiskWaitOfReceiver(t *testing.T) {
	logs, fill, give := smallDisk(t)
	p := mysqltest.Start(t, 1)[0]
	r := mysqltest.New(t, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--relay-log="+filepath.Join(logs, "relay-bin"), "--relay-log-index="+filepath.Join(logs, "relay-bin.index"))
	})
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Server.Start(ctx))
	mysqltest.Primary(t, 0, p, r)
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Monitor.ProbeDisk(ctx))

	fill()
	for range 5 {
		must(t, p.Insert(ctx, strings.Repeat("there is no room ", 100)))
	}
	polltest.Eventually(t, enough, "the receiver meets it", func() bool { return strings.Contains(r.Log(), "Disk is full writing") })
	give()
	seenToWait(t, r)

	// The cure.
	must(t, r.Kill(ctx))
	must(t, r.Server.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	sameRows(t, p, r)
	polltest.Eventually(t, enough, "well", func() bool { return r.Monitor.ProbeDisk(ctx) == nil })
}

// Commits that take long for want of an acknowledgement have nothing to do with the disk.
func TestAckWaitIsNotDiskWait(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	first, second := p.InsertWaiting("first"), p.InsertWaiting("second")
	polltest.Eventually(t, enough, "commits wait", func() bool { st := p.MustStatus(); return st.Waiting > 1 && st.WaitingFor > 1200*time.Millisecond })
	must(t, p.Monitor.ProbeDisk(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), true))
	must(t, <-first)
	must(t, <-second)
}

func TestProbeDiskSeesRemovedData(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	must(t, n.Monitor.ProbeDisk(ctx))
	for _, name := range []string{"mysql.ibd", "ibdata1", "mysql"} {
		must(t, os.RemoveAll(filepath.Join(n.Config.DataDir, name)))
	}
	mustBe(t, n.Monitor.ProbeDisk(ctx), mysqlctl.ErrDataRemoved)
}
