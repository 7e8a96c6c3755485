package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
)

// Failed rebuilds are retried with backoff and never abandoned, unless an operator has canceled one. The
// delay depends on the error code.
func TestRebuildBackoff(t *testing.T) {
	for name, tc := range map[string]struct {
		failed int
		code   string
		last   RebuildResult
		after  time.Duration
		free   int64
		want   time.Duration
	}{
		"never failed":       {0, "", RebuildResult{}, 0, 0, 0},
		"once":               {1, "", RebuildResult{}, 0, 0, 2 * time.Second},
		"a while ago":        {1, "", RebuildResult{}, 2 * time.Second, 0, 0},
		"three times":        {3, "", RebuildResult{}, 20 * time.Second, 0, 40 * time.Second},
		"again and again":    {50, "", RebuildResult{}, time.Hour, 0, 5 * time.Hour},
		"transient error":    {50, coded.CodeLocked, RebuildResult{}, 10 * time.Second, 0, 50 * time.Second},
		"without free space": {5, coded.CodeNoSpace, RebuildResult{}, 0, 0, 20 * time.Minute},
		"space was freed":    {5, coded.CodeNoSpace, RebuildResult{}, 0, minFreeSpace + 1, 0},
		"canceled":           {3, "", RebuildResult{Canceled: true}, 1000 * time.Hour, 0, forever},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.updateMember("c", func(m *Member) { m.RebuildsFailed, m.FailedCode = tc.failed, tc.code })
			tc.last.Recipient = "c"
			s.RebuildResults = []RebuildResult{tc.last}
			v.Nodes[2].FailedAge, v.Nodes[2].FreeThen = tc.after, v.Nodes[2].Report.DiskFree-tc.free
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			if wait, why := d.rebuilds.backoff(m); wait != tc.want || (why == "") != (wait == 0) {
				t.Errorf("%s, want %s: %s", wait, tc.want, why)
			}
		})
	}
}

// The backoff counts from when the coordinator learns of a failure, even one that predates its election.
func TestObservationsTrackRebuildFailures(t *testing.T) {
	s, _ := replicated(t)
	b := NewObservations("b", 0)
	now := time.Duration(0)
	pass := func(d time.Duration) View {
		for end := now + d; now < end; {
			now += 100 * time.Millisecond
			b.Tick(now)
		}
		return b.View(&s, nil)
	}
	pass(time.Second)
	s.updateMember("c", func(m *Member) { m.RebuildsFailed = 1 })
	pass(100 * time.Millisecond)
	if v := pass(3 * time.Second); v.Node("c").FailedAge != 3*time.Second {
		t.Errorf("known for %s", v.Node("c").FailedAge)
	}
	s.updateMember("c", func(m *Member) { m.RebuildsFailed = 2 })
	if v := pass(100 * time.Millisecond); v.Node("c").FailedAge != 0 {
		t.Errorf("another one, known for %s", v.Node("c").FailedAge)
	}
}

// A donor on which the recipient's account is locked is avoided if there is another one.
func TestDonorWithoutALock(t *testing.T) {
	s, v := replicated(t)
	v.Nodes[1].Report.Locked = []string{Member{ID: "c"}.ReplicationUser()}
	if _, cands, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"}); no.Code != "" || cands[0].Node != "a" {
		t.Errorf("%+v, %+v", no, cands)
	}
	if _, cands, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c", From: "b"}); no.Code != "" || !strings.Contains(cands[0].Text, "locked") {
		t.Errorf("by name: %+v, %+v", no, cands)
	}
}

// An operator's request survives rebuilds that fail for transient reasons.
func TestRequestSurvivesTransientFailures(t *testing.T) {
	for code, lasts := range map[string]bool{coded.CodeLocked: true, coded.CodeDonorBusy: true, coded.CodeNoSpace: false, "": false} {
		s, _ := replicated(t)
		s.Level = levelCodes
		if no := (mutation{&s}).requestRebuild(100, Command{RebuildRequest: &RebuildRequest{Recipient: "c"}}); no != "" {
			t.Fatal(no)
		}
		for i := range 5 {
			if _, requested := s.RebuildRequest("c"); !requested {
				break
			}
			if no := (mutation{&s}).startRebuild(uint64(101+i), Command{Rebuild: &Rebuild{Recipient: "c", Donor: "b", Request: 100}}); no != "" {
				t.Fatal(no)
			}
			if no := (mutation{&s}).endRebuild(Command{Node: "c", Why: "x", Code: code}); no != "" {
				t.Fatal(no)
			}
		}
		if lasted := slices.ContainsFunc(s.RebuildRequests, func(w RebuildRequest) bool { return w.Err == "x" }); lasted != lasts {
			t.Errorf("%q: %+v", code, s.RebuildRequests)
		}
	}
}
