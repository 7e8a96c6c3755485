package witnessport

import (
	"errors"
	"testing"

	"ha/raftfsm"
)

func TestOnlyLastingFailuresAreReported(t *testing.T) {
	members := []raftfsm.Member{{ID: "data"}, {ID: "plain", Witness: true}, {ID: "log", Witness: true, KeepsLog: true}}
	refused := errors.New("refused")
	var svc service
	for i, step := range []struct {
		err  error
		want string
	}{
		{refused, ""}, {refused, ""}, {errAgentDown, ""}, {errAgentDown, ""}, {errAgentDown, ""},
		{refused, ""}, {refused, ""}, {refused, "refused"}, {refused, "refused"}, {nil, ""}, {refused, ""},
	} {
		svc.check(members, func(m raftfsm.Member) error {
			if m.ID != "log" {
				t.Errorf("visited %s", m.ID)
			}
			return step.err
		})
		var r raftfsm.Report
		if svc.FillReport(&r); r.UnreachableLogs["log"] != step.want {
			t.Errorf("step %d: %v, want %q", i, r.UnreachableLogs, step.want)
		}
	}
}
