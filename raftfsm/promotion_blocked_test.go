package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

const renewedUUID = "dddddddd-dddd-dddd-dddd-dddddddddddd"

// blockedPromotion returns a strict promotion of a, which is writable and has long waited for the given ackers.
func blockedPromotion(t *testing.T, ackers ...Acker) (State, View) {
	s, v := healthyThree(t)
	a := v.Node("a")
	s.Policy.Availability = Strict
	s.Phase, s.Floor, v.PhaseAge = PhasePromote, a.Report.Executed, time.Minute
	s.Ackers, s.K = ackers, len(ackers)
	a.Report.SourceOn, a.Report.WaitFor, a.Report.Attached = true, s.K, nil
	v.Node("b").Detached = time.Minute
	for _, o := range Decide(s, v).Do {
		if o.Op == OpPromote {
			a.Orders = []OrderView{{Order: o, Answer: &Answer{OK: true}}}
		}
	}
	return s, v
}

// A former primary gets a new identity when its log is truncated, which can happen after it has entered the ack set.
func TestBlockedPromotionStartsAgainForAnAckerWithANewIdentity(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(v *View, b *Report)
		want   bool
	}{
		{"a healthy server", func(*View, *Report) {}, true},
		{"another acker may still attach", func(v *View, _ *Report) { v.PhaseAge = time.Second }, false},
		{"the same identity", func(_ *View, b *Report) { b.ServerUUID = uuidB }, false},
		{"the identity of another member", func(_ *View, b *Report) { b.ServerUUID = uuidC }, false},
		{"another member reports it too", func(v *View, _ *Report) { v.Node("c").Report.ServerUUID = renewedUUID }, false},
		{"an empty server", func(_ *View, b *Report) { b.Executed, b.Received = gtid.Set{}, gtid.Set{} }, false},
		{"a diverged server", func(_ *View, b *Report) { b.Executed = b.Executed.Union(gtid.MustParse(uuidC + ":1000")) }, false},
		{"a server with a filter", func(_ *View, b *Report) { b.Problems = []Problem{{Code: coded.CodeFilter}} }, false},
	} {
		s, v := blockedPromotion(t, ackB)
		b := v.Node("b").Report
		b.ServerUUID = renewedUUID
		c.change(&v, b)

		revokes := slices.ContainsFunc(Decide(s, v).Commit, func(c Command) bool { return c.Kind == CmdRevoke })
		if revokes != c.want {
			t.Errorf("%s: the epoch is closed: %t", c.name, revokes)
		}
	}
}

func TestFallbackAckersHaveTheirLatestIdentity(t *testing.T) {
	const reportedAs = "eeeeeeee-eeee-eeee-eeee-eeeeeeeeeeee"
	s, v := healthyThree(t)
	executed := v.Node("a").Report.Executed
	v.Node("c").Report.ServerUUID = reportedAs
	b, _ := s.Member("b")
	seals := []sealed{{m: b, a: &Answer{ServerUUID: renewedUUID, Executed: executed}}}

	got := newDecider(&s, &v).failover.fallbackAckers("a", executed, seals)
	if want := []Acker{{Node: "b", ServerUUID: renewedUUID}, {Node: "c", ServerUUID: reportedAs}}; !slices.Equal(got, want) {
		t.Errorf("the ack set is %v, want %v", got, want)
	}
}

func TestBlockedPromotionUnlocksAMemberOutsideTheAckSet(t *testing.T) {
	s, v := blockedPromotion(t, ackB)
	a, locked := v.Node("a").Report, Member{ID: "c"}.ReplicationUser()
	a.Accounts, a.Locked = []string{Member{ID: "b"}.ReplicationUser()}, []string{locked}
	v.Node("c").Report.Replica.IORunning = false

	unlocks := func(o Order) bool { return o.Op == OpAccounts && len(o.Accounts) == 1 && o.Accounts[0].User == locked }
	if d := Decide(s, v); !slices.ContainsFunc(d.Do, unlocks) {
		t.Errorf("the account of c stays locked: %+v", d)
	}
}

func TestBlockedPromotionFollowsAPolicyOfFewerAcks(t *testing.T) {
	s, v := blockedPromotion(t, ackB, Acker{Node: "c", ServerUUID: uuidC})
	s.Policy.Acks = 1

	lowers := func(c Command) bool { return c.Kind == CmdAcks && c.K == 1 }
	if d := Decide(s, v); !slices.ContainsFunc(d.Commit, lowers) {
		t.Errorf("k stays 2: %s", d.Why)
	}
}

func TestBlockedPromotionBeginsNoRebuildInPlace(t *testing.T) {
	s, v := blockedPromotion(t, ackB)
	s.Rebuilds = []Rebuild{{Recipient: "c", Donor: "b", Index: 9, Copying: Copying{InPlace: true}}}

	if d := Decide(s, v); len(d.Commit) != 1 || d.Commit[0].Kind != CmdRebuildEnd {
		t.Errorf("the rebuild goes on: %+v", d)
	}
}

func TestBlockedPromotionStopsACanceledRebuild(t *testing.T) {
	s, v := blockedPromotion(t, ackB)
	v.Node("c").Report.Rebuild = &RebuildReport{Index: 9, Phase: CopyReady}

	if d := Decide(s, v); !slices.ContainsFunc(d.Do, func(o Order) bool { return o.Op == OpEndRebuild }) {
		t.Errorf("the agent keeps waiting: %+v", d)
	}
}
