package status

import (
	"strings"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// levelIssues reports the agents whose feature level is lower than this agent's, or unknown.
func (b *statusBuilder) levelIssues() {
	if b.State.At(raftfsm.LevelCurrent) {
		return
	}
	var behind, silent []string
	for _, m := range b.members {
		switch r := b.Reports[m.ID].Report; {
		case r == nil:
			silent = append(silent, m.Name)
		case r.Level < raftfsm.LevelCurrent:
			behind = append(behind, m.Name)
		}
	}
	switch {
	case len(behind) > 0:
		b.issue(api.Info, coded.CodeMixedReleases, "", "upgrade those agents; until then the upgrade can be rolled back",
			"the agents of %s run an older release: new features are disabled", strings.Join(behind, ", "))
	case len(silent) > 0:
		b.issue(api.Info, coded.CodeMixedReleases, "", "start the agents on those hosts, or, if a host is permanently lost: ha remove NODE --gone",
			"the agents of %s have not reported their release, so new features are disabled", strings.Join(silent, ", "))
	}
}
