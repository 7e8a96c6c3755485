package sim

import (
	"errors"
	"testing"
)

// A host that lost its Raft store must not vote under its old identity. If it did, a coordinator without the
// committed entries could be elected.
func TestVoterWithWipedStore(t *testing.T) {
	const seeds = 60
	caught := 0
	for seed := uint64(1); seed <= seeds; seed++ {
		s, _ := Generate(seed, memoryProfile, MySQL)
		if err := play(&s); err != nil {
			t.Fatalf("seed %d: %v\nreplay: go test ./raftfsm/sim -run TestSim -sim.seed=%d -sim.flavor=mysql -sim.profile=%s -sim.trace", seed, err, seed, memoryProfile)
		}
		s.Mutants = []string{"vote-without-memory"}
		if err := play(&s); errors.Is(err, errUnsafe) {
			caught++
		}
	}
	if caught == 0 {
		t.Errorf("none of %d seeds detects a vote by a member with a wiped store", seeds)
	}
	t.Logf("with its vote %d of %d seeds are unsafe", caught, seeds)
}
