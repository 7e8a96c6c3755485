package status

import (
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// PromotionWarnings warns of the settings that would change if a node became the primary.
func PromotionWarnings(s *raftfsm.State, v *raftfsm.View, target raftfsm.NodeID) (warnings []api.Issue) {
	n, name := v.Node(target), s.Name(target)
	if n == nil || n.Report == nil {
		return nil
	}
	for _, p := range n.Report.Problems {
		if p.Code == coded.CodeSettingsDiffer || p.Code == coded.CodeScheduler {
			warnings = append(warnings, api.Issue{Code: p.Code, Severity: api.Warning, Node: name, Text: name + ": " + p.Text, Next: p.Next})
		}
	}
	return warnings
}
