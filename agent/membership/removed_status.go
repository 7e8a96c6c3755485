package membership

import (
	"slices"

	"ha/agent/cluster"
	"ha/api"
	"ha/internal/coded"
)

// asRemoved returns the status that a removed node shows. If that node reaches no quorum, it knows nothing about the
// cluster, which may well be healthy.
func asRemoved(st api.Status, name string) api.Status {
	text := name + " (the node that you are connected to) was removed from this cluster: its mysqld stays read-only"
	if st.Health == api.HealthNoQuorum {
		st = api.Status{
			Cluster: st.Cluster,
			Source:  st.Source,
			Health:  st.Health,
			AckSet:  []string{},
			Nodes:   []api.NodeStatus{},
			Verdict: &api.Verdict{Summary: text},
		}
	}
	st.Issues = slices.Insert(st.Issues, 0, api.Issue{Code: coded.CodeRemoved, Severity: api.Warning, Node: name, Text: text, Next: cluster.RemovedHint})
	return st
}
