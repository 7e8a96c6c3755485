package status

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/raftfsm"
)

func TestRemovalOfTheLastArchive(t *testing.T) {
	plain, archive := &raftfsm.Report{}, &raftfsm.Report{Archived: time.Unix(1, 0)}
	backups := &raftfsm.Report{Archived: archive.Archived, RecoveryPoint: &raftfsm.RecoveryPoint{}}
	able := &raftfsm.Report{Backups: &raftfsm.BackupReport{Able: true}}
	none, own, shared := api.BackupDuty{}, api.BackupDuty{Scheduled: &api.BackupHost{Node: "n1"}}, api.BackupDuty{Store: "s3://b", Worker: "a"}
	for i, c := range []struct {
		duty           api.BackupDuty
		removed, other *raftfsm.Report
		want           string
	}{
		{none, backups, plain, "n1 is the only node that takes scheduled backups and archives"},
		{none, backups, archive, "n1 is the only node that takes scheduled backups"},
		{none, archive, nil, "n1 is the only node that archives"},
		{none, backups, backups, ""},
		{none, plain, backups, ""},
		{none, nil, plain, ""},
		{own, nil, plain, "n1 is the only node that takes"},
		{own, nil, backups, ""},
		{shared, nil, plain, "can take the backups for s3://b"},
		{shared, backups, able, ""},
	} {
		s := raftfsm.State{Policy: raftfsm.DefaultPolicy(), SharedRecords: dutyRecord(t, c.duty), Members: []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}}}
		v := raftfsm.View{Nodes: []raftfsm.NodeView{{ID: "a", Report: c.removed}, {ID: "b", Report: c.other}}}
		got := RemovalWarnings(&s, &v, s.Members[0])
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("case %d: got %v, want %q", i, got, c.want)
		}
	}
}
