package status

import (
	"strings"

	"ha/api"
	"ha/internal/coded"
)

// rollingIssue reports a rolling restart that is in progress or has failed.
func (b *statusBuilder) rollingIssue() {
	r := api.RollingOf(&b.State)
	left := r.Remaining()
	switch {
	case r.State == api.RollingRunning:
		b.issue(api.Info, coded.CodeRolling,
			"", "", "a rolling restart by %s has finished %d of %d nodes%s", r.By, len(r.Nodes)-len(left), len(r.Nodes), Colon(r.Doing))
	case r.State == api.RollingFailed && r.Error != nil:
		b.issue(api.Warning, coded.CodeRollingStopped,
			"", "", "the rolling restart by %s stopped without finishing %s: %s", r.By, strings.Join(left, ", "), r.Error.Msg)
	}
}
