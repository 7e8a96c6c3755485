package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// One of two replicas has a fault without an error, while the other could take over.
func TestReplicaFaultsWithoutAnError(t *testing.T) {
	type change func(*Input, *raftfsm.Report)
	silent := func(_ *Input, r *raftfsm.Report) { r.Replica.Silence, r.Replica.Lag = time.Minute, 11*time.Second }
	firstPoll := func(_ *Input, r *raftfsm.Report) { r.Replica.Silence = 365 * 24 * time.Hour }
	noSource := func(_ *Input, r *raftfsm.Report) { r.Replica = nil }
	behind := func(in *Input, _ *raftfsm.Report) {
		all := gtid.MustParse(uuid1 + ":1-90000")
		in.Reports["a1"].Report.Executed, in.Reports["a2"].Report.Executed = all, all
	}
	witness := func(in *Input, _ *raftfsm.Report) {
		in.State.Members[2].Witness, in.State.Members[2].KeepsLog = true, true
	}
	reconnects := func(in *Input, r *raftfsm.Report) { in.State.Ackers, r.Replica.IORunning = in.State.Ackers[:1], false }
	noReceiver := func(_ *Input, r *raftfsm.Report) { r.Replica.IORunning, r.Replica.IOWanted = false, false }
	noApplier := func(_ *Input, r *raftfsm.Report) { r.Replica.SQLRunning = false }
	foreign := func(_ *Input, r *raftfsm.Report) { r.ClusterOnDisk = "other" }
	errant := func(in *Input, r *raftfsm.Report) {
		r.Executed = gtid.MustParse(uuid1 + ":1-10," + uuid3 + ":1")
		in.View.Node("a3").ReportAge = time.Second
	}
	stalled := func(in *Input, _ *raftfsm.Report) {
		seen := in.Reports["a3"]
		seen.StalledFor, seen.Backlog = raftfsm.ProgressLimit, 500
		in.Reports["a3"] = seen
	}
	delayed := func(in *Input, r *raftfsm.Report) {
		stalled(in, r)
		in.State.Members[2].Follower, r.Replica.Lag = true, time.Hour
		r.Problems = []raftfsm.Problem{{Code: coded.CodeDelay}}
	}
	for name, c := range map[string]struct {
		changes    []change
		code, next string // without a code, the cluster is ok
	}{
		"nothing to receive":       {[]change{silent}, "", ""},
		"still receiving":          {[]change{behind}, "", ""},
		"restarted agent":          {[]change{firstPoll, behind}, "", ""},
		"full relay log":           {[]change{silent, behind, stalled}, coded.CodeStands, "PROCESSLIST"},
		"witness without a source": {[]change{witness, noSource}, coded.CodeNotReplicating, "wait"},
		"delayed, new agent":       {[]change{firstPoll, behind, delayed}, "", ""},
		"delayed and silent":       {[]change{silent, behind, delayed}, coded.CodeNotReplicating, "disk"},
		"silent receiver":          {[]change{silent, behind}, coded.CodeNotReplicating, "disk"},
		"silent witness":           {[]change{witness, silent, behind}, coded.CodeNotReplicating, "disk"},
		"reconnecting witness":     {[]change{witness, reconnects}, coded.CodeNotAcking, "wait"},
		"stalled applier":          {[]change{stalled}, coded.CodeStands, "PROCESSLIST"},
		"stopped applier":          {[]change{noApplier}, coded.CodeNotReplicating, "will start"},
		"errant transactions":      {[]change{noReceiver, errant}, coded.CodeNotReplicating, coded.CodeErrant},
		"another cluster's data":   {[]change{noReceiver, foreign}, coded.CodeNotReplicating, "ha rebuild"},
	} {
		st := statusOf(func(in *Input) {
			in.View = viewOf(in.Reports)
			for _, change := range c.changes {
				change(in, in.Reports["a3"].Report)
			}
		})
		found := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == c.code && strings.Contains(i.Next, c.next) })
		if ok := c.code == ""; (st.Health == api.HealthOK) != ok || !ok && !found {
			t.Errorf("%s: %s, %+v", name, st.Health, st.Issues)
		}
	}
}

func TestProgressShowsReceiverError(t *testing.T) {
	st := statusOf(func(in *Input) {
		r := in.Reports["a3"].Report
		r.Restart, r.Replica.IORunning, r.Replica.IOError = raftfsm.Restarted, false, "1045 Access denied"
	})
	if !strings.Contains(fmt.Sprint(st.Progress), "Access denied") {
		t.Errorf("progress: %+v", st.Progress)
	}
}
