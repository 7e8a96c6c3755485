package node

import (
	"fmt"
	"testing"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// An idle node reports less often if the coordinator allows it.
func TestIdleNodeReportsLessOften(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		reports := func(d time.Duration) int {
			before, _ := b.co.all()
			time.Sleep(d)
			after, _ := b.co.all()
			return len(after) - len(before)
		}
		usual := int(10 * time.Second / observer.Heartbeat)
		if got := reports(10 * time.Second); got < usual-1 {
			t.Errorf("%d reports in 10 s, although no idle interval was granted", got)
		}
		b.co.set(func(c *coordinator) { c.grant.IdleInterval = time.Second })
		time.Sleep(time.Second)
		if got := reports(10 * time.Second); got > 12 {
			t.Errorf("%d reports in 10 s while idle", got)
		}
		before, _ := b.co.all() // first, because the report may be sent before Alert returns
		b.n.Alert()
		time.Sleep(10 * time.Millisecond)
		if after, _ := b.co.all(); len(after) == len(before) || len(after) > len(before)+2 { // the probe of the disk may add one
			t.Errorf("%d reports when it was asked", len(after)-len(before))
		}
		if got := reports(observer.AlertFor - 10*time.Millisecond); got < int(observer.AlertFor/observer.Heartbeat)-1 {
			t.Errorf("%d reports in the second after that", got)
		}
		time.Sleep(2 * time.Second)
		b.md.Set(func(s *nodetest.State) { s.Executed = s.Executed.Union(gtid.MustParse(otherUUID + ":11")) })
		for range 2 { // only the first of these reports has a change
			b.n.obs.Trigger()
			time.Sleep(5 * time.Millisecond)
		}
		if reports(2*observer.Heartbeat) == 0 {
			t.Error("a triggered report has made a busy node idle")
		}
		time.Sleep(2 * time.Second)
		b.md.Crash()
		if took := b.within(time.Second, "its end", func() bool { return b.co.last().Mysqld == raftfsm.MysqldDown }); took > 5*time.Millisecond {
			t.Errorf("the end of mysqld was reported after %s", took)
		}
		b.within(time.Minute, "up again", func() bool { return b.co.last().Mysqld == raftfsm.MysqldRunning })
		time.Sleep(5 * time.Second)
		b.co.set(func(c *coordinator) { c.err = errTest })
		time.Sleep(time.Second) // the first that fails
		if got := reports(10 * time.Second); got < usual-1 {
			t.Errorf("%d reports in 10 s that no coordinator answers", got)
		}
	})
}

// Idle time does not count as silence: mysqld is hung only once a poll has gone unanswered for long enough.
func TestIdleTimeIsNotAHang(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.co.set(func(c *coordinator) { c.grant.IdleInterval = time.Second })
		time.Sleep(3 * time.Second)
		for range 5 {
			b.md.Set(func(f *nodetest.State) { f.StatusDelay = 2 * observer.PollWait })
			time.Sleep(2 * time.Second)
			b.md.Set(func(f *nodetest.State) { f.StatusDelay = 0 })
			time.Sleep(3 * time.Second)
		}
		reports, _ := b.co.all()
		for _, r := range reports {
			if r.Mysqld == raftfsm.MysqldHung {
				t.Fatalf("mysqld answers within %s, but is reported as hung for %s", 2*observer.PollWait, r.HungFor)
			}
		}
		b.md.Set(func(f *nodetest.State) { f.StatusDelay = 10 * time.Second })
		b.within(time.Second+nodeutil.QueryTimeout+observer.Heartbeat, "that it hangs", func() bool { return b.co.last().Mysqld == raftfsm.MysqldHung })
	})
}

// Under load the disk is known to work, and a probe would delay commits. The sync time is still
// measured, because it matters most under constant load.
func TestDiskIsSeldomProbedUnderLoad(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		time.Sleep(5 * time.Second)
		last := 10
		probes := func(load bool) int {
			before := 0
			b.md.Set(func(f *nodetest.State) { before = f.Probes })
			for range 100 {
				time.Sleep(100 * time.Millisecond)
				b.md.Set(func(f *nodetest.State) {
					if load {
						last++
						f.Executed = f.Executed.Union(gtid.MustParse(fmt.Sprintf("%s:%d", otherUUID, last)))
					}
				})
			}
			after := 0
			b.md.Set(func(f *nodetest.State) { after = f.Probes })
			return after - before
		}
		if got := probes(true) + probes(true) + probes(true); b.md.SyncTime() == 0 {
			t.Errorf("%d probes in the first 30 s under load: the time of a sync is not known", got)
		}
		time.Sleep(2 * observer.ProbeEvery) // the last transaction is seen by a poll, and then by a probe
		if got := probes(false); got < 9 {
			t.Errorf("%d probes in 10 s while idle", got)
		}
		if got := probes(true) + probes(true); got < 1 || got > 3 {
			t.Errorf("%d probes in 20 s under load", got)
		}
		b.md.Set(func(f *nodetest.State) { f.Fail["ProbeDisk"] = mysqlctl.ErrDiskHung })
		b.within(3*time.Second, "a disk that hangs", func() bool { return len(b.co.last().Problems) > 0 })
	})
}
