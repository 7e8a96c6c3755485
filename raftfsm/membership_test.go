package raftfsm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// Each rebuild adds a server_uuid to all GTID sets. A checkpoint must stay short however long the sets are,
// because Raft retains thousands of checkpoints.
func TestCheckpointsOfLongSets(t *testing.T) {
	s, v := raised(t)
	var long strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&long, "%08x-0000-0000-0000-000000000000:1-%d,", i+1, 1000+i)
	}
	const primary = "aaaaaaaa-0000-0000-0000-000000000000"
	var size [3]int
	for round := range size {
		set := gtid.MustParse(fmt.Sprintf("%s%s:1-%d", long.String(), primary, 1000*(round+1)))
		for i := range v.Nodes {
			if r := v.Nodes[i].Report; r != nil {
				r.Executed, v.Nodes[i].CheckpointAge = set, time.Hour
			}
		}
		d := Decide(s, v)
		if len(d.Commit) != 1 || d.Commit[0].Kind != CmdCheckpoint {
			t.Fatalf("round %d: %+v", round, d)
		}
		text, err := json.Marshal(d.Commit[0])
		if err != nil {
			t.Fatal(err)
		}
		size[round] = len(text)
		(mutation{&s}).addCheckpoints(d.Commit[0].Checkpoints)
		for _, id := range []NodeID{"a", "b"} {
			if got := s.Checkpoint(id); !got.Equal(set) {
				t.Fatalf("round %d: %s has a checkpoint of %d transactions, want %d", round, id, got.Count(), set.Count())
			}
		}
	}
	t.Logf("bytes of the commands: %v", size)
	if size[0] < 100<<10 || size[1] > 1<<10 || size[2] > 1<<10 {
		t.Errorf("bytes of the commands: %v", size)
	}
}
