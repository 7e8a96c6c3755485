package integrity

import (
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

func TestPromotionPassesASuspicionToTheReplicas(t *testing.T) {
	for primary, promoted := range map[raftfsm.NodeID]bool{"a": true, "b": false} {
		w := watcherOf(t, "a")
		w.cfg.DataDir = t.TempDir()
		if err := datadir.Suspect(w.cfg.DataDir, "its replication had stopped", time.Now()); err != nil {
			t.Fatal(err)
		}
		s := &raftfsm.State{Primary: primary, Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}}}
		w.passSuspicionOn(s)

		gaps := New(w.cfg).Integrity().Gaps // as after a restart of the agent
		suspected := len(gaps) == 1 && gaps[0].Node == "b" && gaps[0].IsPrecaution()
		_, stays := datadir.ReadSuspicion(w.cfg.DataDir)
		if suspected != promoted || stays == promoted {
			t.Errorf("with the primary %s, the gaps are %+v, and the suspicion stays: %t", primary, gaps, stays)
		}
	}
}

func TestMembersInheritASuspicion(t *testing.T) {
	for source, want := range map[raftfsm.ExternalSource]bool{
		{Receiver: "b", Doubted: "a"}:            true,
		{Receiver: "b", Doubted: "b"}:            false, // it has just been found equal
		{Receiver: "b", Cleared: "b", Doubts: 1}: false, // the doubt has ended between two polls
		{Receiver: "b"}:                          false,
		{Receiver: "c", Doubted: "a"}:            true,
		{Receiver: "c", Doubts: 1}:               true, // it was down during the doubt
		{Receiver: "b", Doubted: "b", Doubts: 1}: false,
	} {
		w := watcherOf(t, "b")
		w.cfg.DataDir = t.TempDir()
		w.inheritSuspicion(&raftfsm.State{External: &source}, "b")
		if _, found := datadir.ReadSuspicion(w.cfg.DataDir); found != want {
			t.Errorf("with %+v, b is suspected: %t", source, found)
		}
	}
}

func TestMissedDoubtCountsOnceAfterTheCutover(t *testing.T) {
	w := watcherOf(t, "b")
	s := &raftfsm.State{FormerExternal: &raftfsm.ExternalSource{Doubts: 2}}
	for _, want := range []bool{true, false} {
		w.cfg.DataDir = t.TempDir()
		w.inheritSuspicion(s, "b")
		if _, found := datadir.ReadSuspicion(w.cfg.DataDir); found != want {
			t.Errorf("b is suspected: %t, want %t", found, want)
		}
	}
}

func TestReceiverIsSuspectedIfTheSourceRefusesIt(t *testing.T) {
	s := &raftfsm.State{External: &raftfsm.ExternalSource{Host: "db1", Receiver: "b"}}
	for channel, want := range map[raftfsm.ReplicaReport]bool{
		{SourceHost: "db1", IOClass: raftfsm.ClassRefused}:     true,
		{SourceHost: "db1", IOClass: raftfsm.ClassLoginDenied}: false,
		{SourceHost: "db1"}: false,
		{SourceHost: "the former receiver", IOClass: raftfsm.ClassRefused}: false,
	} {
		w := watcherOf(t, "b")
		w.cfg.DataDir = t.TempDir()
		w.suspectForRefusal(s, &raftfsm.Report{Replica: &channel})
		if _, found := datadir.ReadSuspicion(w.cfg.DataDir); found != want {
			t.Errorf("with %+v, b is suspected: %t", channel, found)
		}
	}
}

// A doubt may come and go between the end of a copy and the first poll of the copied data.
func TestCopyIsSuspectedForADoubtThatItMayHaveMissed(t *testing.T) {
	ended := &raftfsm.ExternalSource{Receiver: "a", Cleared: "a", Doubts: 1}
	for name, c := range map[string]struct {
		state   raftfsm.State
		counted int
		want    bool
	}{
		"not counted before the copy": {raftfsm.State{External: ended}, 0, true},
		"counted before the copy":     {raftfsm.State{External: ended}, 1, false},
		"copied after the cutover":    {raftfsm.State{FormerExternal: ended}, 0, false},
	} {
		w := watcherOf(t, "b")
		w.cfg.DataDir = t.TempDir()
		w.update(func(l *ledger) { l.SourceDoubts = c.counted })
		w.restartLedger(&c.state, "b")
		w.inheritSuspicion(&c.state, "b")
		if _, found := datadir.ReadSuspicion(w.cfg.DataDir); found != c.want {
			t.Errorf("%s: b is suspected: %t", name, found)
		}
	}
}

// Whatever has a replica compared with the primary has the receiver compared with the external source.
func TestReceiverDropsNoReasonForAComparison(t *testing.T) {
	replicating := &raftfsm.Report{Replica: &raftfsm.ReplicaReport{}}
	filtering := &raftfsm.Report{Replica: &raftfsm.ReplicaReport{}, Problems: []raftfsm.Problem{{Code: coded.CodeFilter}}}
	for name, c := range map[string]struct {
		found  ledger
		report *raftfsm.Report
		want   bool
	}{
		"nothing":          {ledger{}, replicating, false},
		"a filter":         {ledger{}, filtering, true},
		"a former filter":  {ledger{Skipped: coded.CodeFilter}, replicating, true},
		"a reset":          {ledger{Break: &raftfsm.Break{Text: "its GTIDs were reset"}}, replicating, true},
		"a damaged ledger": {ledger{Damaged: true}, replicating, true},
	} {
		w := watcherOf(t, "b")
		w.cfg.DataDir = t.TempDir()
		w.update(func(l *ledger) { *l = c.found })
		s := &raftfsm.State{External: &raftfsm.ExternalSource{Receiver: "b"}}
		for range 2 {
			w.compareAfterDamage(s)
			w.distrustReplica(s, c.report)
		}
		if _, suspected := datadir.ReadSuspicion(w.cfg.DataDir); suspected != c.want {
			t.Errorf("after %s, the receiver is suspected: %t", name, suspected)
		}
	}
}
