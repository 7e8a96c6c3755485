package backup

import (
	"testing"
	"time"

	"ha/raftfsm"
	"ha/xtra"
)

func TestRestoreWarnsOfADonorThatDiffered(t *testing.T) {
	repaired := time.Now().Add(-time.Hour)
	before, after := repaired.Add(-time.Minute), repaired.Add(time.Minute)
	s := raftfsm.State{
		Cluster: "c",
		Members: []raftfsm.Member{{ID: "1", Name: "equal"}, {ID: "2", Name: "repaired"}, {ID: "3", Name: "differs"}, {ID: "4", Name: "uncompared"}},
		Repairs: []raftfsm.Repair{{Node: "2", At: repaired.UnixMilli()}},
		Gaps:    []raftfsm.Gap{{Node: "3", Kind: raftfsm.GapCompared}, {Node: "4", Kind: raftfsm.GapAhead, Load: 1}},
	}
	written, store := RecordOf(&s), Dir(t.TempDir())
	written.Inherit(ClusterRecord{Differed: Differences{"removed": repaired, "repaired": before.Add(-time.Hour)}})
	if err := written.Write(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	record, err := ReadRecord(t.Context(), store, "c")
	if err != nil {
		t.Fatal(err)
	}
	catalog := &Catalog{records: map[string]ClusterRecord{}}
	catalog.addRecord(record)
	catalog.addRecord(RecordOf(&raftfsm.State{Cluster: "c"})) // as in a later backup, after those members have left
	for _, tc := range []struct {
		donor string
		began time.Time
		warns bool
	}{
		{"equal", before, false},
		{"uncompared", before, false},
		{"repaired", before, true},
		{"repaired", after, false},
		{"differs", after, true},
		{"removed", before, true},
	} {
		warned := false
		r := Restore{Note: func(string) { warned = true }}
		r.catalog = catalog
		r.noteSuspectDonor(&xtra.Manifest{Cluster: "c", Donor: tc.donor, Began: tc.began})
		if warned != tc.warns {
			t.Errorf("a backup of %s from %s: warned is %v", tc.donor, tc.began, warned)
		}
	}
}
