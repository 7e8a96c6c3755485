package e2e

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab/load"
	"ha/raftfsm"
)

// Agents start and stop acknowledging as their disks or the policy require, even during a switchover.
//
//ha:run mysql=long mariadb=long
//ha:run mysql=release HA_FAULTS=all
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

// An agent may need seconds to hand over to mysqld. It must not stay the Raft leader meanwhile, or the primary's lease expires.
func TestCoordinatorStopsSlowly(t *testing.T) {
	e := newE2E(t, "127.0.159.0")
	var st api.Status
	e.eventually(30*time.Second, "a replica coordinates", func() (bool, string) {
		st = e.healthy()
		return st.Coordinator != st.Primary, st.Coordinator
	})
	// With locked accounts the agent stays connected, but mysqld cannot connect again to take over.
	var accounts string
	e.must(e.root(st.Primary).QueryRowContext(t.Context(),
		"SELECT GROUP_CONCAT(QUOTE(user), '@', QUOTE(host)) FROM mysql.user WHERE user RLIKE '^ha_r_'").Scan(&accounts))
	e.asRoot(st.Primary, "ALTER USER "+accounts+" ACCOUNT LOCK")
	e.signal(st.Coordinator, "agent", unix.SIGTERM)
	e.wait(10 * time.Second)
	e.start(st.Coordinator)
	if now := e.healthy(); now.Epoch != st.Epoch {
		t.Errorf("epoch %d became %d", st.Epoch, now.Epoch)
	}
	e.check()
}
