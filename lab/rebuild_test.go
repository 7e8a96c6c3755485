package lab_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/lab"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// TestCopies injects network and disk faults during a rebuild; lab/e2e has the other rebuild faults.
// Later faults get a new lab, because this one has many rows to recover and compare.
//
//ha:run mysql=long suite=lab-fast alone
//ha:run mariadb=long alone
//ha:run mysql=release suite=copies-all alone -all
func TestCopies(t *testing.T) {
	strikeAll(t, "Copies")
	endShared()
}

// slowly is a clone rate in bytes per second that leaves time for a fault.
const slowly = 12 << 20

func init() {
	add := func(name string, percent int64, f fault, during func(s *scene, to, from string)) {
		f.name = fmt.Sprintf("%s at %d %% of a copy", name, percent)
		f.before = func(s *scene, st api.Status) {
			s.must(s.FillTable(s.Context(), st.Primary))
			_, err := s.AwaitHealthy(s.Context(), 30*time.Second)
			s.must(err)
		}
		f.inject = func(s *scene, st api.Status) { s.duringCopy(st, percent, during) }
		// The recipient is no longer an acker, so losing it does not affect writers. The donor is the
		// only acker left, so losing it blocks them until the ack set changes.
		if f.direct == 0 {
			f.direct, f.vip = time.Second, time.Second
		}
		groups["Copies"] = append(groups["Copies"], f)
	}
	for _, percent := range []int64{10, 50, 90} {
		add("recipient's disk full", percent, fault{}, func(s *scene, to, from string) {
			h := s.host(to)
			s.must(h.Fill(lab.MySQLDisk))
			took := s.eventually(60*time.Second, "the copy is given up and removed", func() (bool, string) {
				left := h.Copies()
				return len(left) == 0, fmt.Sprint(left)
			})
			s.seen("the copy was removed after %s", took.Round(100*time.Millisecond))
			s.must(h.Free(lab.MySQLDisk))
		})
		// All hosts here share one disk, which the copy keeps busy. A failover would cost 2 s.
		add("recipient cut off for 10 s", percent, fault{quick: percent == 50, direct: 1800 * time.Millisecond, vip: 1800 * time.Millisecond}, func(s *scene, to, from string) {
			s.must(s.Isolate(to))
			s.wait(10 * time.Second)
			s.must(s.Heal())
		})
		add("donor cut off for 10 s", percent, fault{two: true, direct: 6 * time.Second, vip: 6 * time.Second}, func(s *scene, to, from string) {
			s.must(s.Isolate(from))
			s.wait(10 * time.Second)
			s.must(s.Heal())
		})
	}
	// Longer than the rebuild's lease: the coordinator aborts the rebuild, and the recipient learns
	// of that when it is back.
	add("recipient cut off for 75 s", 50, fault{}, func(s *scene, to, from string) {
		s.must(s.Isolate(to))
		s.wait(75 * time.Second)
		s.must(s.Heal())
	})
	// The recipient eventually clones from the primary instead.
	add("no way between recipient and donor's mysqld", 50, fault{two: true, direct: 3 * time.Second, vip: 3 * time.Second}, func(s *scene, to, from string) {
		// mariadb-backup's stream goes through the agents, so on MariaDB this copy just continues.
		s.must(s.Lose(both(to, []string{from}, mysqlPort)...))
		s.copied(to, 8*time.Minute)
	})
}

// duringCopy injects a fault during a rebuild, and checks that the rebuild succeeds and cleans up.
func (s *scene) duringCopy(st api.Status, percent int64, during func(s *scene, to, from string)) {
	s.Helper()
	ctx := s.Context()
	rs := replicas(st)
	slices.SortFunc(rs, func(a, b string) int {
		if a == st.Coordinator {
			return 1
		}
		return strings.Compare(a, b)
	})
	rs = append(rs, st.Primary) // the donor if there is no other replica
	to, from := rs[0], rs[1]
	old, err := s.ServerUUID(ctx, to)
	s.must(err)
	engine := mysqltest.ByFlavor(s, raftfsm.EngineClone, raftfsm.EngineMariaDBBackup)
	_, err = s.AskRebuild(ctx, api.AskRebuild{Node: to, By: "a test", Copying: raftfsm.Copying{Engine: engine, Throttle: slowly}})
	s.must(err)
	s.eventually(60*time.Second, fmt.Sprintf("%d %% are copied", percent), func() (bool, string) {
		r, err := s.Rebuild(ctx, to)
		if r.Done {
			s.Fatalf("it ended before: %+v", r)
		}
		return err == nil && r.Donor == from && r.Phase == raftfsm.CopyRunning && r.Total > 48<<20 && r.Bytes*100 >= r.Total*percent, fmt.Sprintf("%+v %v", r, err)
	})
	during(s, to, from)
	s.must(s.Heal())
	s.copied(to, 3*time.Minute)
	if now, err := s.ServerUUID(ctx, to); err != nil || now == old {
		s.Errorf("%s has the data it had (%s), %v", to, now, err)
	}
}

// copied waits for a rebuild to succeed, and checks its rows and that it left nothing behind.
func (s *scene) copied(to string, bound time.Duration) {
	s.Helper()
	ctx := s.Context()
	var end api.RebuildStatus
	took := s.eventually(bound, "the end of the rebuild of "+to, func() (bool, string) {
		r, err := s.Rebuild(ctx, to)
		end = r
		return err == nil && r.Done, fmt.Sprintf("%+v %v", r, err)
	})
	if !end.OK {
		s.Fatalf("it failed: %+v", end)
	}
	s.seen("rebuilt from %s, %s later", end.Donor, took.Round(100*time.Millisecond))
	s.eventually(40*time.Second, "nothing is left of the copy", func() (bool, string) {
		left := s.host(to).Copies()
		return len(left) == 0, fmt.Sprint(left)
	})
	s.eventually(30*time.Second, "the same rows as the primary", func() (bool, string) {
		st, err := s.Status(ctx)
		if err != nil {
			return false, err.Error()
		}
		want, err := s.FillSum(ctx, st.Primary)
		if err != nil {
			return false, err.Error()
		}
		has, err := s.FillSum(ctx, to)
		return err == nil && has == want, fmt.Sprint(has, want, err)
	})
}
