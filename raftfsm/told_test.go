package raftfsm

import (
	"slices"
	"testing"
)

func TestAcksText(t *testing.T) {
	for level, want := range map[int]string{2: "2 acknowledgement of a, b", levelPlural: "2 acknowledgements of a, b"} {
		s := State{Level: level, K: 2, Ackers: []Acker{{Node: "a"}, {Node: "b"}}}
		text := s.acksText()
		k, of, ok := Event{Kind: CmdAcks, Text: text}.AcksTold()
		if text != want || !ok || k != 2 || !slices.Equal(of, []string{"a", "b"}) {
			t.Errorf("level %d: %q is read as %d of %v", level, text, k, of)
		}
	}
}
