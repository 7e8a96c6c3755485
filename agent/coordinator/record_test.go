package coordinator

import (
	"testing"
	"time"

	"ha/coded"
	"ha/raftfsm"
)

// Refusals caused by a former primary are transient only during its first seconds as a replica.
func TestRefusalsInNewEpochAreTransient(t *testing.T) {
	s := raftfsm.State{Policy: raftfsm.DefaultPolicy()}
	for _, code := range []string{coded.CodeNotFollowing, coded.CodeBehind, coded.CodeNoCandidate, coded.CodeSilent} {
		for age, want := range map[time.Duration]bool{3 * time.Second: true, time.Minute: false} {
			v := raftfsm.View{Leading: time.Hour, PhaseAge: age}
			if got := isTransient(&s, &v, raftfsm.Refusal{Code: code}); got != want {
				t.Errorf("%s after %s: looked at again: %v", code, age, got)
			}
		}
	}
}
