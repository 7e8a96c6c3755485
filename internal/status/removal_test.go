package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/raftfsm"
)

func TestRemovalOfTheLastArchive(t *testing.T) {
	plain, archive := &raftfsm.Report{}, &raftfsm.Report{Archived: time.Unix(1, 0)}
	backups := &raftfsm.Report{Archived: archive.Archived, RecoveryPoint: &raftfsm.RecoveryPoint{}}
	for i, c := range []struct {
		removed, other *raftfsm.Report
		want           string
	}{
		{backups, plain, "n1 is the only node that has both"},
		{backups, archive, "n1 is the only node that has both"},
		{archive, nil, "n1 is the only node that archives"},
		{backups, backups, ""},
		{plain, backups, ""},
		{nil, plain, ""},
	} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}}}
		v := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "a", Report: c.removed}, {ID: "b", Report: c.other}}}
		got := RemovalWarnings(&s, &v, s.Members[0])
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("case %d: got %v, want %q", i, got, c.want)
		}
	}
}
