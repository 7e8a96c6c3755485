package e2e

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/raftfsm"
)

// Agents start and stop acknowledging as their disks or the policy require, even during a switchover.
func TestAckersChangeInSwitchovers(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.159.0")
	rounds := 12
	if os.Getenv("HA_FAULTS") == "all" {
		rounds = 60
	}
	dice := rand.New(rand.NewPCG(1, 1))
	for round := range rounds {
		e.healthy()
		by, at := []raftfsm.AcksBy{raftfsm.AcksByAgent, raftfsm.AcksByAgent, raftfsm.AcksByMysqld}[round%3], time.Now()
		if err := e.Set(t.Context(), "acks_by="+string(by)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Duration(dice.IntN(300)) * time.Millisecond)
		e.ha("switchover")
		e.grow(50)
		gap := load.Gap(e.load.Acks(), at, time.Now())
		t.Logf("round %d, acks by %s: writers waited %s", round, by, gap.Round(time.Millisecond))
		if gap > 3*time.Second {
			t.Fatalf("round %d: writers waited for %s", round, gap)
		}
	}
	e.healthy()
	e.check()
}

// No commit waits a second for an agent while another host can acknowledge.
func TestAgentOfAnAckerStops(t *testing.T) {
	e := newE2E(t, "127.0.159.0")
	for _, fault := range []struct {
		name string
		stop func(node string) (undo func())
	}{
		{"frozen", func(node string) func() { return e.frozen(node, "agent") }},
		{"killed", func(node string) func() { e.kill(node, sandbox.KillAgent); return func() { e.start(node) } }},
		{"stopped", func(node string) func() { e.signal(node, "agent", unix.SIGTERM); return func() { e.start(node) } }},
	} {
		for _, node := range replicasOf(e.healthy()) {
			at := time.Now()
			undo := fault.stop(node)
			e.wait(4 * time.Second)
			undo()
			e.healthy()
			e.grow(200)
			gap := load.Gap(e.load.Acks(), at, time.Now())
			if t.Logf("agent of %s %s: writers waited %s", node, fault.name, gap.Round(time.Millisecond)); gap > time.Second {
				t.Error("that is more than a second")
			}
		}
	}
	e.check()
}

// Promise L3 with two data hosts and a witness that only votes.
func TestAgentOfTheOnlyAckerRestarts(t *testing.T) {
	st, err := stage.UpWith(t.Context(), "", sandbox.Options{Base: "127.0.159.0", Nodes: 2, Witnesses: 1})
	if err != nil {
		t.Fatal(err)
	}
	e := loaded(t, st)
	e.ha("config", "set", "availability=strict") // so that every row is acknowledged
	for range 2 {
		node, at := replicasOf(e.healthy())[0], time.Now()
		e.signal(node, "agent", unix.SIGTERM)
		e.wait(2 * time.Second)
		e.start(node)
		e.must(e.AcksBy(t.Context(), raftfsm.AcksByAgent))
		e.grow(400)
		gap := load.Gap(e.load.Acks(), at, time.Now())
		if t.Logf("writers waited %s", gap.Round(time.Millisecond)); gap > time.Second {
			t.Error("that is more than a second")
		}
	}
	e.check()
}
