package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

func TestAdviceForALostNode(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*Input)
		want, not string
	}{
		"host":           {func(*Input) {}, "systemctl start ha on n3; if the host is permanently lost: ha remove n3 --gone", "container"},
		"container":      {func(in *Input) { in.Reports["a3"].Report.Container = true }, "container of n3", "systemctl"},
		"never reported": {func(in *Input) { delete(in.Reports, "a3"); in.Reports["a2"].Report.Container = true }, "container of n3", "systemctl"},
		"no primary":     {func(in *Input) { in.Reports["a1"].Report.Mysqld = raftfsm.MysqldDown }, "systemctl", "--gone"},
	} {
		st := statusOf(func(in *Input) {
			silence(in, "a3", time.Minute)
			in.Reports["a1"].Report.Dumps = []string{uuid2}
			c.change(in)
		})
		if !slices.ContainsFunc(st.Issues, func(i api.Issue) bool {
			return i.Code == coded.CodeNodeDown && strings.Contains(i.Next, c.want) && !strings.Contains(i.Next, c.not)
		}) {
			t.Errorf("%s: %+v", name, st.Issues)
		}
	}
}
