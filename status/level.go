package status

import (
	"strings"

	"ha/api"
	"ha/coded"
	"ha/raftfsm"
)

// levelIssues names the agents that do not understand what this one does.
func (b *statusBuilder) levelIssues() {
	if b.State.At(raftfsm.LevelToday) {
		return
	}
	var behind, silent []string
	for _, m := range b.members {
		switch r := b.Reports[m.ID].Report; {
		case r == nil:
			silent = append(silent, m.Name)
		case r.Level < raftfsm.LevelToday:
			behind = append(behind, m.Name)
		}
	}
	switch {
	case len(behind) > 0:
		b.issue(api.Info, coded.CodeMixedReleases, "", "install the release of the others there; until then an upgrade can be taken back",
			"the agents of %s are of an older release: what is new is not used", strings.Join(behind, ", "))
	case len(silent) > 0:
		b.issue(api.Info, coded.CodeMixedReleases, "", "start the agents there, or, if a host is gone for good: ha remove NODE --gone",
			"the release of %s is not known: what is new is not used", strings.Join(silent, ", "))
	}
}
