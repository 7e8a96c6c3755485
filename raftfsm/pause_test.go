package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// Copies that fail are spread over time and never given up, but where a person has ended
// one. Reasons are told apart by their codes.
func TestPauseBetweenCopies(t *testing.T) {
	for name, tc := range map[string]struct {
		failed int
		code   string
		last   Rebuilt
		after  time.Duration
		free   int64
		want   time.Duration
	}{
		"never failed":           {0, "", Rebuilt{}, 0, 0, 0},
		"once":                   {1, "", Rebuilt{}, 0, 0, 2 * time.Second},
		"a while ago":            {1, "", Rebuilt{}, 2 * time.Second, 0, 0},
		"three times":            {3, "", Rebuilt{}, 20 * time.Second, 0, 40 * time.Second},
		"again and again":        {50, "", Rebuilt{}, time.Hour, 0, 5 * time.Hour},
		"for a reason of others": {50, coded.CodeLocked, Rebuilt{}, 10 * time.Second, 0, 50 * time.Second},
		"without room":           {5, coded.CodeNoSpace, Rebuilt{}, 0, 0, 20 * time.Minute},
		"there is room now":      {5, coded.CodeNoSpace, Rebuilt{}, 0, copySpare + 1, 0},
		"canceled":               {3, "", Rebuilt{Canceled: true}, 1000 * time.Hour, 0, never},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.change("c", func(m *Member) { m.RebuildsFailed, m.FailedCode = tc.failed, tc.code })
			tc.last.Recipient = "c"
			s.Rebuilt = []Rebuilt{tc.last}
			v.Nodes[2].FailedAge, v.Nodes[2].FreeThen = tc.after, v.Nodes[2].Report.DiskFree-tc.free
			d := &decider{s: &s, v: &v}
			m, _ := s.Member("c")
			if rest, why := d.pause(m); rest != tc.want || (why == "") != (rest == 0) {
				t.Errorf("%s, want %s: %s", rest, tc.want, why)
			}
		})
	}
}

// The board counts the time from when it knows of a failure, also of a copy that failed
// before it led.
func TestBoardKnowsWhenACopyFailed(t *testing.T) {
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
	s.change("c", func(m *Member) { m.RebuildsFailed = 1 })
	pass(100 * time.Millisecond)
	if v := pass(3 * time.Second); v.Node("c").FailedAge != 3*time.Second {
		t.Errorf("known for %s", v.Node("c").FailedAge)
	}
	s.change("c", func(m *Member) { m.RebuildsFailed = 2 })
	if v := pass(100 * time.Millisecond); v.Node("c").FailedAge != 0 {
		t.Errorf("another one, known for %s", v.Node("c").FailedAge)
	}
}

// Where the recipient's account is locked nobody begins as long as there is another donor.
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

// Whether a replica can ever follow is told by sets and numbers: the words of the error
// are those of the source's lc_messages.
func TestCannotBeServed(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(p, r *Report)
		want   bool
	}{
		"it lacks what was purged":       {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60") }, true},
		"as older servers say it":        {func(p, r *Report) { p.Purged, r.Replica.IOErrno = gtid.MustParse(uuidA+":1-60"), 1236 }, true},
		"it has what was purged":         {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-50") }, false},
		"it has more than the primary":   {func(_, r *Report) { r.Received = gtid.MustParse(uuidA + ":1-101") }, true},
		"sent away for something else":   {func(_, _ *Report) {}, false},
		"it is only not connected":       {func(p, r *Report) { p.Purged, r.Replica.IOErrno = gtid.MustParse(uuidA+":1-60"), 2003 }, false},
		"the primary spoke before it":    {func(p, _ *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60"); p.Seq = 1 }, false},
		"from another server than today": {func(p, r *Report) { p.Purged = gtid.MustParse(uuidA + ":1-60"); r.Replica.SourceHost = "elsewhere" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			p, r := v.Nodes[0].Report, v.Nodes[2].Report
			to, _ := s.Member("a")
			r.Executed = gtid.MustParse(uuidA + ":1-50")
			r.Replica = &ReplicaReport{SourceHost: to.MySQLHost, SourcePort: to.MySQLPort, IOErrno: 13114, IOError: "das geht nicht"}
			tc.change(p, r)
			v.Nodes[2].Refused = time.Second
			if p.Seq == 1 {
				v.Nodes[0].Said = time.Second
			}
			d := &decider{s: &s, v: &v}
			if why := d.cannotBeServed(&v.Nodes[0], &v.Nodes[2]); (why != "") != tc.want {
				t.Errorf("%q", why)
			}
		})
	}
}

// What a person asked for outlives copies that fail for reasons that pass.
func TestRequestOutlivesReasonsThatPass(t *testing.T) {
	for code, lasts := range map[string]bool{coded.CodeLocked: true, coded.CodeDonorBusy: true, coded.CodeNoSpace: false, "": false} {
		s, _ := replicated(t)
		s.Level = levelCodes
		if no := s.requestRebuild(100, Command{RebuildRequest: &RebuildRequest{Recipient: "c"}}); no != "" {
			t.Fatal(no)
		}
		for i := range 5 {
			if _, requested := s.RebuildRequest("c"); !requested {
				break
			}
			if no := s.startRebuild(uint64(101+i), Command{Rebuild: &Rebuild{Recipient: "c", Donor: "b", Request: 100}}); no != "" {
				t.Fatal(no)
			}
			if no := s.endRebuild(Command{Node: "c", Why: "x", Code: code}); no != "" {
				t.Fatal(no)
			}
		}
		if lasted := slices.ContainsFunc(s.RebuildRequests, func(w RebuildRequest) bool { return w.Err == "x" }); lasted != lasts {
			t.Errorf("%q: %+v", code, s.RebuildRequests)
		}
	}
}
