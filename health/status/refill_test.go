package status

import (
	"strings"
	"testing"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// MEMORY tables emptied by a restart are reported with advice, but do not degrade the cluster.
func TestStatusOfEmptiedTables(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.Reports["a2"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeNotRefilled, Text: "a restart emptied app.m"}}
	})
	if len(st.Issues) != 1 || st.Health != api.HealthOK {
		t.Fatalf("%s: %+v", st.Health, st.Issues)
	}
	if i := st.Issues[0]; i.Code != "HA-NOT-REFILLED" || i.Node != "n2" || !strings.Contains(i.Next, "mysqld of n2") {
		t.Errorf("%+v", i)
	}
}
