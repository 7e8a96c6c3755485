package status

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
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

func TestAdviceDuringARemoval(t *testing.T) {
	for name, c := range map[string]struct {
		begun, silent              time.Duration
		removed, replicates, start bool
	}{
		"gone":                  {silent: time.Hour},
		"only its vote is left": {silent: time.Hour, removed: true},
		"stalled":               {begun: time.Minute, silent: time.Hour, start: true},
		"failed meanwhile":      {begun: 20 * time.Second, silent: 10 * time.Second, start: true},
		"mysqld runs":           {silent: time.Hour, replicates: true, start: true},
	} {
		st := statusOf(func(in *Input) {
			silence(in, "a3", c.silent)
			s := &in.State
			in.Now, s.Members[2].Leaving, s.Ackers = time.Now(), true, s.Ackers[:1]
			s.Events = []raftfsm.Event{{Kind: raftfsm.CmdMember, Node: "a3", At: in.Now.Add(-c.begun).UnixMilli()}}
			if !c.replicates {
				in.Reports["a1"].Report.Dumps, in.Reports["a1"].Report.Attached = []string{uuid2}, []string{uuid2}
			}
			if in.View = viewOf(in.Reports); c.removed {
				s.Members = s.Members[:2]
			} else {
				in.View.Subject, in.Doing = "a3", "n3 "+raftfsm.MayAcknowledgeText
			}
		})
		text := fmt.Sprint(st.Doing, st.Issues, st.Verdict.HostDies)
		warns := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Node == "n3" && !st.InProgress(i) })
		if regexp.MustCompile("start (it|the agent)").MatchString(text) != c.start || warns != c.start {
			t.Errorf("%s: %s, progress %v", name, text, st.Progress)
		}
	}
}
