package status

import (
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/raftfsm"
)

func TestProgress(t *testing.T) {
	type change = func(*Input, *raftfsm.Report)
	now := time.Now()
	stage := func(s raftfsm.RestartStage) change { return func(_ *Input, r *raftfsm.Report) { r.Restart = s } }
	event := func(ago time.Duration, e raftfsm.Event) change {
		e.At = now.Add(-ago).UnixMilli()
		return func(in *Input, _ *raftfsm.Report) { in.State.Events = append(in.State.Events, e) }
	}
	starts := func(ago time.Duration, voters ...api.RaftServer) change {
		return func(in *Input, _ *raftfsm.Report) { *in = Input{Now: now, Started: now.Add(-ago), Raft: voters} }
	}
	forked := func(ago time.Duration, cause history.Cause, problem string) change {
		return func(in *Input, r *raftfsm.Report) {
			in.State.Histories = history.Line{{Cause: cause, Began: now.Add(-ago)}}
			r.Backups, r.RecoveryPoint, r.Problems = working("/b"), &raftfsm.RecoveryPoint{Behind: time.Hour}, []raftfsm.Problem{{Code: problem}}
		}
	}
	var (
		planned  = stage(raftfsm.Restarting)
		joined   = raftfsm.Event{Kind: raftfsm.CmdMember, Name: "n3"}
		acked    = raftfsm.Event{Kind: raftfsm.CmdAcks, Acks: &raftfsm.AckSet{Names: []string{"n3"}}}
		switched = raftfsm.Event{Kind: raftfsm.CmdRevoke, Cause: raftfsm.CauseSwitchover}
		down     = func(_ *Input, r *raftfsm.Report) { r.Mysqld = raftfsm.MysqldDown }
		stopped  = func(_ *Input, r *raftfsm.Report) {
			r.Problems = []raftfsm.Problem{{Code: coded.CodeStopped}, {Code: coded.CodeLeftFirst}}
		}
		noStart  = func(_ *Input, r *raftfsm.Report) { r.StartError = &raftfsm.StartError{Text: "bad option"} }
		noSource = func(_ *Input, r *raftfsm.Report) { r.Replica = nil }
		lags     = func(_ *Input, r *raftfsm.Report) { r.Replica.Lag = time.Hour }
		broken   = func(_ *Input, r *raftfsm.Report) { r.Replica.SQLError = "duplicate key" }
		stalls   = func(in *Input, r *raftfsm.Report) {
			in.Reports["a3"] = Seen{Report: r, Applying: raftfsm.Applying{StalledFor: time.Minute}}
		}
		async  = func(in *Input, _ *raftfsm.Report) { in.State.K = 0 }
		only   = func(in *Input, _ *raftfsm.Report) { in.State.Members[1].NoPromote = true }
		crash  = func(in *Input, _ *raftfsm.Report) { in.Reports["a2"].Report.Mysqld = raftfsm.MysqldDown }
		copies = func(in *Input, _ *raftfsm.Report) {
			in.State.Rebuilds = []raftfsm.Rebuild{{Recipient: "a3", Donor: "a2"}}
		}
		silent = func(in *Input, _ *raftfsm.Report) { delete(in.Reports, "a3"); in.Reports["a1"].Report.Dumps = nil }
		noCopy = func(_ *Input, r *raftfsm.Report) { r.Rebuild = &raftfsm.RebuildReport{Err: "no space"} }
		founds = func(in *Input, _ *raftfsm.Report) {
			s := &in.State
			s.Epoch, s.Phase, s.Primary, s.Founder, in.Reports["a1"].Report.ReadOnly = 0, raftfsm.PhaseNone, "", "a3", true
		}
	)
	for name, c := range map[string]struct {
		changes []change
		code    string
		quiet   bool
	}{
		"restart":                 {[]change{planned, down}, coded.CodeMysqldDown, true},
		"after a restart":         {[]change{stage(raftfsm.Restarted), stopped}, coded.CodeStopped, true},
		"crash after a restart":   {[]change{stage(raftfsm.Restarted), down}, coded.CodeMysqldDown, false},
		"manual stop":             {[]change{stopped}, coded.CodeStopped, false},
		"failed start":            {[]change{planned, down, noStart}, coded.CodeMysqldDown, false},
		"async":                   {[]change{planned, down, async}, coded.CodeAsync, false},
		"only successor restarts": {[]change{planned, down, only}, coded.CodeNoSuccessor, true},
		"other successor crashes": {[]change{planned, down, crash}, coded.CodeNoSuccessor, false},
		"join":                    {[]change{event(0, joined), noSource}, coded.CodeNotReplicating, true},
		"before the first report": {[]change{event(0, joined), silent}, coded.CodeNodeDown, true},
		"no first report":         {[]change{event(time.Minute, joined), silent}, coded.CodeNodeDown, false},
		"join catches up":         {[]change{event(0, joined), lags}, coded.CodeLag, true},
		"join takes too long":     {[]change{event(time.Hour, joined), lags}, coded.CodeLag, false},
		"join is over":            {[]change{event(0, joined), event(0, acked), lags}, coded.CodeLag, false},
		"join stalls":             {[]change{event(0, joined), lags, stalls}, coded.CodeStands, false},
		"join fails":              {[]change{event(0, joined), broken}, coded.CodeNotReplicating, false},
		"switchover":              {[]change{event(0, switched), noSource}, coded.CodeNotReplicating, true},
		"old switchover":          {[]change{event(time.Minute, switched), noSource}, coded.CodeNotReplicating, false},
		"rebuild":                 {[]change{copies}, coded.CodeRebuild, true},
		"rebuild fails":           {[]change{copies, noCopy}, coded.CodeRebuild, false},
		"bootstrap":               {[]change{starts(0)}, coded.CodeNoQuorum, true},
		"bootstrap stalls":        {[]change{starts(time.Minute)}, coded.CodeNoQuorum, false},
		"restart without quorum":  {[]change{starts(0, api.RaftServer{ID: "a1", Voter: true})}, coded.CodeNoQuorum, false},
		"restore":                 {[]change{forked(0, history.Restore, "")}, coded.CodeRecoveryPoint, true},
		"restore needs a backup":  {[]change{forked(0, history.Restore, coded.CodeBackupOld)}, coded.CodeBackupOld, true},
		"first backup fails":      {[]change{forked(0, history.Restore, coded.CodeBackupFailed)}, coded.CodeRecoveryPoint, false},
		"old restore":             {[]change{forked(time.Hour, history.Restore, "")}, coded.CodeRecoveryPoint, false},
		"reset":                   {[]change{forked(0, history.Reset, "")}, coded.CodeRecoveryPoint, false},
		"first start":             {[]change{event(0, raftfsm.Event{Kind: raftfsm.CmdBootstrap}), founds}, coded.CodeNoPrimary, true},
		"first start fails":       {[]change{event(0, joined), founds, down, noStart}, coded.CodeNoPrimary, false},
	} {
		st := statusOf(func(in *Input) {
			in.Now = now
			for _, apply := range c.changes {
				apply(in, in.Reports["a3"].Report)
			}
		})
		if n := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == c.code }); n < 0 || st.InProgress(st.Issues[n]) != c.quiet {
			t.Errorf("%s: issues %+v, progress %+v", name, st.Issues, st.Progress)
		}
	}
}
