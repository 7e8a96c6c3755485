package acks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/internal/statefile"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// After the agent's log is damaged, the node reports no position until it has received everything again.
func TestLostLog(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	dir := r.cfg.Log.Dir
	overwrite := func() {
		files, err := filepath.Glob(filepath.Join(dir, "binlog.*"))
		must(t, err)
		for _, name := range files {
			must(t, os.WriteFile(name, []byte("nothing"), 0o600))
		}
	}
	for _, c := range []struct {
		name   string
		damage func()
	}{
		{"overwritten", overwrite},
		{"without its owner", func() { must(t, os.Remove(filepath.Join(dir, statefile.LogOwner.Name))) }},
		{"marked by 0.3.0", func() { must(t, os.WriteFile(filepath.Join(dir, statefile.OldLogLost.Name), nil, 0o600)) }},
		{"removed while lost", func() {
			overwrite()
			r.start()
			r.stop()
			must(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o750)))
		}},
	} {
		r.follow()
		must(t, r.a.Insert(ctx, c.name))
		written := r.a.MustStatus().Executed // the commit did not wait for the agent
		polltest.Eventually(t, 20*time.Second, "the agent's log has the row", func() bool { has, _ := r.own.Position(); return has.Contains(written) })
		r.stop()
		must(t, r.b.Replica.SetReplicaAck(ctx, false))
		// While mysqld receives, the agent refills its log within two polls, and may then be sealed.
		_, err := r.b.Replica.SealReplica(ctx)
		must(t, err)
		c.damage()
		r.start()
		if _, err := r.SealReplica(ctx); !errors.Is(err, errLost) {
			t.Fatalf("%s: its position was reported: %v", c.name, err)
		}
		r.follow()
		polltest.Eventually(t, 5*time.Second, "it has all again", func() bool { return !r.lost.present() })
		_, err = r.SealReplica(ctx)
		must(t, err)
	}

	// An agent that cannot refill its log recovers through mysqld.
	must(t, r.Follow(ctx, r.a.Source(), false))
	for range 5 {
		r.failures.add(os.ErrPermission)
	}
	must(t, r.markLost())
	polltest.Eventually(t, 5*time.Second, "mysqld has all", func() bool { return !r.lost.present() })
}

// The node must not claim transactions that neither mysqld nor the agent's log has.
func TestLogThatBeginsAfterMysqld(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Follow(ctx, r.a.Source(), false))
	mysqltest.CaughtUp(t, r.a, r.b)
	_, err := r.SealReplica(ctx)
	must(t, err)
	must(t, r.a.Insert(ctx, "purged"))
	purged := r.a.MustStatus().Executed
	r.a.Exec("FLUSH BINARY LOGS", "DO SLEEP(2)", "PURGE BINARY LOGS BEFORE NOW()")
	r.executed.Store(&purged)   // as if mysqld had once executed it
	release := r.lock.acquire() // otherwise Run stops a receiver that it has not started
	err = r.own.Follow(ctx, source(r.a.Source()), false)
	r.own.Stop()
	release()
	must(t, err)
	must(t, r.owner.set(r.b.MustStatus().ServerUUID))
	position := func() gtid.Set {
		pos, err := r.Position(ctx)
		must(t, err)
		return pos.All()
	}
	if !position().Contains(purged) {
		t.Fatalf("the log begins at %s", position())
	}
	_ = r.Follow(ctx, r.a.Source(), false) // the source refuses, at once or after a moment
	polltest.Eventually(t, 10*time.Second, "the log counts as lost", func() bool { return r.lost.present() && !position().Contains(purged) })
}
