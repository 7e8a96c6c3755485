package status

import (
	"testing"

	"ha/internal/coded"
	"ha/raftfsm"
)

// During a MySQL upgrade the status shows the next step.
func TestStatusDuringMySQLUpgrade(t *testing.T) {
	for versions, want := range map[[3]string]string{ // of the primary n1, and of n2 and n3
		{"8.0.33", "8.0.33", "8.0.33"}: "",
		{"8.0.33", "8.0.40", ""}:       "",
		{"8.0.33", "8.4.2", "8.0.33"}:  "upgrade n3, one at a time; upgrade n1 last (`ha mysqld restart --pending` keeps that order)",
		{"8.0.33", "8.4.2", "8.4.2"}:   "ha switchover, then upgrade n1",
		{"8.4.2", "8.4.2", "8.0.33"}:   "upgrade n3 now: replication from a newer source to an older replica can fail",
	} {
		st := statusOf(func(in *Input) {
			for i, id := range []raftfsm.NodeID{"a1", "a2", "a3"} {
				in.Reports[id].Report.Version = versions[i]
			}
		})
		var got string
		for _, i := range st.Issues {
			if i.Code == coded.CodeMixedMySQL {
				got = i.Next
			}
		}
		if got != want {
			t.Errorf("%v: %q, want %q", versions, got, want)
		}
	}
}
