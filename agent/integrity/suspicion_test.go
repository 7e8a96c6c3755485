package integrity

import (
	"testing"
	"time"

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

func TestSuspicionFollowsTheRoleOfTheReceiver(t *testing.T) {
	former, next := watcherOf(t, "a"), watcherOf(t, "b")
	former.cfg.DataDir, next.cfg.DataDir = t.TempDir(), t.TempDir()
	const why = "its replication had stopped"
	if err := datadir.Suspect(former.cfg.DataDir, why, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, receiver := range []raftfsm.NodeID{"b", "a"} {
		former.noteExternalSuspicion(&raftfsm.State{External: &raftfsm.ExternalSource{Receiver: receiver}})
		if s, _ := datadir.ReadSuspicion(former.cfg.DataDir); s.External != (receiver == "a") || s.Why != why {
			t.Errorf("with the receiver %s, the suspicion is %+v", receiver, s)
		}
	}
	if err := next.takeSuspicion(&raftfsm.State{External: &raftfsm.ExternalSource{Receiver: "b"}}, "b"); err != nil {
		t.Fatal(err)
	}
	if s, found := datadir.ReadSuspicion(next.cfg.DataDir); !found || !s.External {
		t.Errorf("the next receiver has the suspicion %+v", s)
	}
}
