package status

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

func dutyRecord(t *testing.T, d api.BackupDuty) []raftfsm.SharedRecord {
	t.Helper()
	text, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	return []raftfsm.SharedRecord{{Key: api.BackupDutyRecord, Text: string(text)}}
}

func working(place string) *raftfsm.BackupReport {
	return &raftfsm.BackupReport{Schedules: []string{place}, Archives: []string{place}}
}

func TestStoppedBackups(t *testing.T) {
	type report = raftfsm.Report
	now := time.Unix(1e9, 0)
	host := func(name string) api.BackupDuty {
		h := &api.BackupHost{Node: name, Place: "/b"}
		return api.BackupDuty{Scheduled: h, Archived: h}
	}
	store := func(worker raftfsm.NodeID, age time.Duration) api.BackupDuty {
		return api.BackupDuty{Store: "s3://b", Worker: worker, Since: now.Add(-age)}
	}
	gap := report{Backups: working("/b"), Problems: []raftfsm.Problem{{Code: coded.CodeArchiveGap}}}
	for name, c := range map[string]struct {
		duty   api.BackupDuty
		n2, n3 report
		want   string // in the issues; empty if the health is ok
	}{
		"host removed":        {duty: host("n9"), want: "n9 did that for /b, but is no longer a member"},
		"host replaced":       {duty: host("n3"), want: "ha.toml of n3"},
		"another took over":   {duty: host("n9"), n2: report{Backups: working("/c")}},
		"old agent":           {duty: host("n3"), n3: report{RecoveryPoint: &raftfsm.RecoveryPoint{}}},
		"only an archive":     {duty: host("n3"), n3: report{Archived: now}, want: "no node takes scheduled backups"},
		"only backups":        {duty: host("n3"), n3: report{Backups: &raftfsm.BackupReport{Schedules: []string{"/b"}}}, want: "no node archives"},
		"worker works":        {duty: store("a3", time.Hour), n3: report{Backups: working("s3://b")}},
		"worker is new":       {duty: store("a3", 29*time.Second)},
		"for another store":   {duty: store("a3", 30*time.Second), n3: report{Backups: working("/b")}, want: "n3 is to do that for s3://b"},
		"nobody is able":      {duty: store("", time.Hour), n2: report{Backups: &raftfsm.BackupReport{Unable: "access denied"}}, want: "n2: access denied"},
		"late":                {n3: report{Backups: &raftfsm.BackupReport{Late: true}}, want: "n3 has missed two"},
		"stuck archive":       {n3: gap, want: "the archive of n3 cannot continue"},
		"one of two is stuck": {duty: host("n3"), n2: report{Archived: now}, n3: gap},
	} {
		st := statusOf(func(in *Input) {
			in.Now, in.State.SharedRecords = now, dutyRecord(t, c.duty)
			for id, from := range map[raftfsm.NodeID]report{"a2": c.n2, "a3": c.n3} {
				r := in.Reports[id].Report
				r.Backups, r.RecoveryPoint, r.Archived, r.Problems = from.Backups, from.RecoveryPoint, from.Archived, from.Problems
			}
		})
		if (st.Health == api.HealthOK) != (c.want == "") || !strings.Contains(fmt.Sprint(st.Issues), c.want) {
			t.Errorf("%s: %s, %+v", name, st.Health, st.Issues)
		}
		if !st.HealthyApartFromBackups() || st.Verdict.Writes != api.WritesYes || st.Verdict.HostDies.Not != "" {
			t.Errorf("%s: the backups have changed the verdict: %+v", name, st.Verdict)
		}
	}
}

func TestStoppedBackupsHideNoOtherFault(t *testing.T) {
	for want, change := range map[string]func(*Input){
		"n3 did that for /b, but does not answer": func(in *Input) {
			in.Reports["a3"].Report.Backups = working("/b")
			silence(in, "a3", time.Minute)
		},
		coded.CodeNoFailover: func(in *Input) { in.Raft[2].Voter = false },
	} {
		st := statusOf(func(in *Input) {
			in.State.SharedRecords = dutyRecord(t, api.BackupDuty{Scheduled: &api.BackupHost{Node: "n3", Place: "/b"}})
			change(in)
		})
		if st.HealthyApartFromBackups() || !strings.Contains(fmt.Sprint(st.Issues), want) {
			t.Errorf("want %s: %+v, %+v", want, st.Verdict, st.Issues)
		}
	}
}

func TestRangesInTheJSON(t *testing.T) {
	at := time.Unix(0, 0).UTC()
	text, err := json.Marshal(statusOf(func(in *Input) {
		in.Reports["a3"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Ranges: []raftfsm.TimeRange{{From: at, To: at}}, LastTest: &raftfsm.RestoreTest{Backup: "b1"}}
	}).RecoveryPoint)
	if want := `"ranges":[{"from":"1970-01-01T00:00:00Z","to":"1970-01-01T00:00:00Z"}],"last_test":{"backup":"b1"`; !strings.Contains(string(text), want) {
		t.Errorf("%s, %v", text, err)
	}
}

func TestLostBackupWorker(t *testing.T) {
	for name, c := range map[string]struct {
		silent      time.Duration
		able, warns bool
	}{
		"the work is moving": {15 * time.Second, true, false},
		"it has not moved":   {time.Minute, true, true},
		"it cannot move":     {15 * time.Second, false, true},
	} {
		st := statusOf(func(in *Input) {
			in.State.SharedRecords = dutyRecord(t, api.BackupDuty{Store: "/b", Worker: "a3"})
			in.Reports["a2"].Report.Backups = &raftfsm.BackupReport{Able: c.able}
			silence(in, "a3", c.silent)
		})
		if strings.Contains(fmt.Sprint(st.Issues), "is to do that") != c.warns {
			t.Errorf("%s: %+v", name, st.Issues)
		}
	}
}

func TestProblemWithItsOwnAdvice(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.Reports["a2"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeBackupForeign, Text: "x", Next: "delete them"}}
	})
	if len(st.Issues) != 1 || st.Issues[0].Next != "delete them" {
		t.Errorf("%+v", st.Issues)
	}
}
