package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestStaleReportDoesNotLowerK(t *testing.T) {
	s, v := raised(t)
	if d := Decide(s, v); lowersK(d) {
		t.Fatal("k is lowered because of an old report")
	}
	v.Nodes[0].Seen, v.Nodes[0].Orders[0].Age = 9, time.Second
	if d := Decide(s, v); !lowersK(d) {
		t.Fatalf("the server waits for no acknowledgement, but that is not recorded: %+v", d)
	}
}

// A commit that was in progress when the server was ordered to wait counts as unacknowledged (TestAckersFrozen
// found this). The barrier of the raise covers it, so only a report from after the barrier shows a real
// unacknowledged commit.
func TestCommitBeforeTheBarrierDoesNotLowerWaitCount(t *testing.T) {
	s, v := raised(t)
	p := &v.Nodes[0]
	p.Seen, p.Orders[0].Age = 8, time.Second // newer than SetAcks
	p.Report.SourceOn, p.Report.WaitFor, p.Report.Unacked = true, 1, 1
	barrier := OrderView{Order: Order{Token: p.Report.Token, To: "a", Op: OpBarrier}, Seen: 9, Age: 20 * time.Millisecond,
		Answer: &Answer{Token: p.Report.Token, Op: OpBarrier, OK: true}}
	p.Orders = append(p.Orders, barrier)
	if d := Decide(s, v); lowersK(d) {
		t.Fatal("k is lowered for a commit that the barrier's acknowledgement covers")
	}
	p.Seen, p.Orders[1].Age = 10, time.Second
	if d := Decide(s, v); !lowersK(d) {
		t.Fatalf("a commit went without its ack after the barrier, and this is not recorded: %+v", d)
	}
	p.Seen, p.Orders[1].Answer.OK = 8, false
	if d := Decide(s, v); !lowersK(d) {
		t.Fatalf("a failed barrier must cover nothing: %+v", d)
	}
}

// Under strict availability the server's wait count is never lowered, whatever was recorded. Otherwise the
// recorded k = 0 is applied.
func TestStrictWaitCountIsNeverLowered(t *testing.T) {
	ordered := func(d Decision) (ks []int) {
		for _, o := range d.Do {
			if o.Op == OpSetAcks {
				ks = append(ks, o.K)
			}
		}
		return ks
	}
	for _, c := range []struct {
		availability Availability
		want         []int
	}{{Strict, nil}, {Available, []int{0}}} {
		s, v := raised(t)
		s.Policy.Availability, s.K = c.availability, 0
		v.Nodes[0].Seen, v.Nodes[0].Orders = 9, nil
		v.Nodes[0].Report.SourceOn, v.Nodes[0].Report.WaitFor, v.Nodes[0].Report.Unacked = true, 1, 1
		v.Nodes[0].Report.Attached, v.Nodes[1].Detached, v.Nodes[1].Age = nil, 8*time.Second, 9*time.Second
		d := Decide(s, v)
		if got := ordered(d); !slices.Equal(got, c.want) {
			t.Errorf("%s: ordered to wait for %v, want %v", c.availability, got, c.want)
		}
		removes := slices.ContainsFunc(d.Commit, func(c Command) bool { return c.Kind == CmdIntent && c.Intent != nil && c.Intent.Kind == IntentRemove })
		if c.availability == Strict && (removes || !strings.Contains(d.Why, "writes wait: 0 of 1 ackers")) {
			t.Errorf("strict: %+v", d)
		}
	}
}

// The ackers of a primary whose host has just died are detached too.
func TestSilentPrimaryKeepsItsK(t *testing.T) {
	s, v := raised(t)
	v.Nodes[0].Report.SourceOn, v.Nodes[0].Report.WaitFor = true, 1
	v.Nodes[1].Detached = 1100 * time.Millisecond
	v.Nodes[0].Age, v.Nodes[0].ReportAge = 1200*time.Millisecond, 1200*time.Millisecond
	if d := Decide(s, v); lowersK(d) {
		t.Fatal("k is lowered")
	}
	v.Nodes[0].Age, v.Nodes[0].ReportAge = 100*time.Millisecond, 100*time.Millisecond
	if d := Decide(s, v); !lowersK(d) {
		t.Fatalf("k is not lowered: %+v", d)
	}
}

func lowersK(d Decision) bool {
	return len(d.Commit) == 1 && d.Commit[0].Kind == CmdAcks && d.Commit[0].K == 0
}

// A commit waits for longer than ack_stalled. While its acker is still receiving the transaction, k stays.
// Once that stalls too, k is lowered.
func TestLongTransactionIsNoDeadAcker(t *testing.T) {
	s, v := raised(t)
	p := &v.Nodes[0]
	p.Seen, p.Orders = 9, nil
	p.Report.SourceOn, p.Report.WaitFor, p.Report.Waiting, p.Report.WaitingFor = true, 1, 1, time.Minute
	acker := v.Nodes[1].Report.Replica
	for _, tc := range []struct {
		progress time.Duration
		lowers   bool
	}{
		{0, true}, {time.Millisecond, false}, {s.Policy.AckStalled - time.Second, false}, {s.Policy.AckStalled, true},
	} {
		acker.Progress = tc.progress
		if d := Decide(s, v); lowersK(d) != tc.lowers {
			t.Errorf("progress %s ago: %+v", tc.progress, d)
		}
	}
}
