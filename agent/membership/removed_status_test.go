package membership

import (
	"testing"

	"ha/api"
	"ha/internal/coded"
)

func TestStatusOfARemovedNode(t *testing.T) {
	for health, kept := range map[api.Health]int{api.HealthNoQuorum: 0, api.HealthDegraded: 1} {
		st := asRemoved(api.Status{Health: health, Nodes: []api.NodeStatus{{Agent: "down"}}, Issues: []api.Issue{{Code: coded.CodeNodeDown}}}, "n3")
		if st.Health != health || len(st.Nodes) != kept || len(st.Issues) != kept+1 || st.Issues[0].Code != coded.CodeRemoved {
			t.Errorf("%s: %+v", health, st)
		}
	}
}
