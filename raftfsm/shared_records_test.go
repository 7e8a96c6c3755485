package raftfsm

import (
	"fmt"
	"strings"
	"testing"
)

func TestSharedRecords(t *testing.T) {
	m := Machine{State: State{Level: LevelCurrent}}
	write := func(index uint64, key, text string, on uint64) string {
		return m.Apply(index, Command{Kind: CmdSharedRecord, SharedRecord: &SharedRecord{Key: key, Text: text, Index: on}}).Dropped
	}
	for _, step := range []struct {
		index     uint64
		key, text string
		on        uint64
		taken     bool
	}{
		{1, "b", "one", 0, true},
		{2, "b", "two", 0, false}, // another agent has written it
		{3, "b", "two", 1, true},
		{4, "a", "x", 0, true},
		{5, "a", "x", 4, false}, // unchanged
		{6, "a", "", 4, true},
		{7, "", "x", 0, false},
		{8, "c", strings.Repeat("x", MaxSharedRecord+1), 0, false},
	} {
		if why := write(step.index, step.key, step.text, step.on); (why == "") != step.taken {
			t.Errorf("%+v: %q", step, why)
		}
	}
	if s := m.State; len(s.SharedRecords) != 1 || s.SharedRecord("b") != (SharedRecord{"b", "two", 3}) || s.SharedRecord("a") != (SharedRecord{Key: "a"}) || s.Version != 0 {
		t.Errorf("%+v", s)
	}
	for i := range maxRecords {
		why := write(uint64(100+i), fmt.Sprint("more", i), "x", 0)
		if (why == "") != (i < maxRecords-1) {
			t.Errorf("page %d: %q", i, why)
		}
	}
}
