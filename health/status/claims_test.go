package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func claimOf(st api.Status, name api.ClaimName) api.Claim {
	if i := slices.IndexFunc(st.Claims, func(c api.Claim) bool { return c.Name == name }); i >= 0 {
		return st.Claims[i]
	}
	return api.Claim{}
}

// No check for an issue runs here, so none of them is what keeps a fault from being ok.
func TestFaultsNeedNoIssue(t *testing.T) {
	ahead := gtid.MustParse(uuid1 + ":1-20")
	for name, fault := range map[string]func(primary *raftfsm.Report, replica *Seen){
		"no source":        func(_ *raftfsm.Report, r *Seen) { r.Report.Replica = nil },
		"another source":   func(_ *raftfsm.Report, r *Seen) { r.Report.Replica.SourceUUID = uuid2 },
		"receiver stopped": func(_ *raftfsm.Report, r *Seen) { r.Report.Replica.IORunning, r.Report.Replica.IOWanted = false, false },
		"receiver fails": func(_ *raftfsm.Report, r *Seen) {
			r.Report.Replica.IORunning, r.Report.Replica.IOError = false, "denied"
		},
		"receives nothing": func(p *raftfsm.Report, r *Seen) {
			p.Executed, r.Report.Replica.Silence, r.Report.Replica.Lag = ahead, time.Minute, time.Minute
		},
		"applier stopped": func(_ *raftfsm.Report, r *Seen) { r.Report.Replica.SQLRunning = false },
		"applier fails":   func(_ *raftfsm.Report, r *Seen) { r.Report.Replica.SQLError = "1062" },
		"applier stalled": func(_ *raftfsm.Report, r *Seen) { r.Backlog, r.StalledFor = 1, raftfsm.ProgressLimit },
		"errant": func(_ *raftfsm.Report, r *Seen) {
			r.Report.Executed = r.Report.Executed.Union(gtid.MustParse(uuid3 + ":1"))
		},
		"writable":            func(_ *raftfsm.Report, r *Seen) { r.Report.ReadOnly, r.Report.SuperReadOnly = false, false },
		"mysqld hangs":        func(_ *raftfsm.Report, r *Seen) { r.Report.Mysqld = raftfsm.MysqldHung },
		"a new mysqld state":  func(_ *raftfsm.Report, r *Seen) { r.Report.Mysqld = "odd" },
		"silent":              func(_ *raftfsm.Report, r *Seen) { r.Age = time.Minute },
		"no replica attached": func(p *raftfsm.Report, _ *Seen) { p.Attached = nil },
		"a successor is full": func(_ *raftfsm.Report, r *Seen) {
			r.Report.Problems = []raftfsm.Problem{{Code: coded.CodeConnections}}
		},
		"semi-sync off": func(p *raftfsm.Report, _ *Seen) { p.SourceOn = false },
		"commits wait":  func(p *raftfsm.Report, _ *Seen) { p.Waiting, p.WaitingFor = 1, time.Minute },
		"a stray acker": func(p *raftfsm.Report, _ *Seen) {
			p.Attached = append(p.Attached, "44444444-4444-4444-4444-444444444444")
		},
	} {
		var in Input
		statusOf(func(healthy *Input) { in = *healthy })
		replica := in.Reports["a3"]
		fault(in.Reports["a1"].Report, &replica)
		in.Reports["a3"] = replica
		b := newStatusBuilder(in)
		b.judge()
		b.explainDoubt()
		if b.st.Health != api.HealthDegraded || len(b.st.Issues) != 1 || b.st.Issues[0].Code != coded.CodeProblem {
			t.Errorf("%s: %s with %+v", name, b.st.Health, b.st.Issues)
		}
	}
}

func TestClaims(t *testing.T) {
	st := statusOf(func(in *Input) { silence(in, "a3", 300*time.Millisecond) })
	if c := claimOf(st, api.ClaimReplicas); len(st.Claims) != 4 || c.Truth != api.True || c.AgeMS != 300 || claimOf(st, api.ClaimCommits).AgeMS != 0 {
		t.Errorf("a healthy cluster without backups: %+v", st.Claims)
	}
	st = statusOf(func(in *Input) { silence(in, "a3", time.Minute) })
	if claimOf(st, api.ClaimReplicas).Truth != api.Unknown || claimOf(st, api.ClaimFailover).Truth != api.False {
		t.Errorf("a silent acker: %+v", st.Claims)
	}
	st = statusOf(func(in *Input) { in.State.Policy.Paused = true })
	if st.Health != api.HealthOK || claimOf(st, api.ClaimFailover).Truth != "" {
		t.Errorf("a paused cluster is %s: %+v", st.Health, st.Claims)
	}
}

func TestSlowPrimaryDisk(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		primary, replicas, slowFor time.Duration
		next                       string
	}{
		"throttled":                   {100 * ms, ms, time.Minute, "run `ha switchover --to n3`, then check the load and the limits of the disk of n1"},
		"all are very slow":           {400 * ms, 400 * ms, time.Minute, "check the load and the limits of the disk of n1"},
		"all are hard disks":          {20 * ms, 10 * ms, time.Minute, ""},
		"a burst":                     {400 * ms, ms, 5 * time.Second, ""},
		"replicas of release 0.4.0":   {20 * ms, 0, time.Minute, ""},
		"the primary is of that, too": {0, ms, 0, ""},
	} {
		st := statusOf(func(in *Input) {
			in.Reports["a1"].Report.DiskSync, in.Reports["a1"].Report.DiskSlowFor = c.primary, c.slowFor
			in.Reports["a2"].Report.DiskSync, in.Reports["a3"].Report.DiskSync = c.replicas, c.replicas
		})
		next := ""
		for _, i := range st.Issues {
			next += i.Next
		}
		if next != c.next || (st.Health == api.HealthOK) != (c.next == "") {
			t.Errorf("%s: %s with %+v", name, st.Health, st.Issues)
		}
	}
}

func TestMaintenanceHidesNoDifference(t *testing.T) {
	for kind, want := range map[raftfsm.GapKind]api.Health{raftfsm.GapCompared: api.HealthDegraded, raftfsm.GapSuspected: api.HealthOK} {
		st := statusOf(func(in *Input) {
			in.State.Ackers = in.State.Ackers[:1]
			in.State.Members[2].Maintenance = "by an operator"
			in.State.Gaps = []raftfsm.Gap{{Node: "a3", Kind: kind, Text: "app.t differs"}}
			in.Reports["a1"].Report.Attached = []string{uuid2}
		})
		reported := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeUnverified })
		if st.Health != want || reported != (want != api.HealthOK) {
			t.Errorf("gap %s: the health is %s, with the issues %+v", kind, st.Health, st.Issues)
		}
	}
}

// followExternal makes a1 the receiver of a cluster that replicates from an external source.
func followExternal(in *Input) {
	s := &in.State
	s.External = &raftfsm.ExternalSource{Host: "db1", Port: 3306, Receiver: "a1"}
	s.Primary, s.PrimaryUUID, s.Ackers, s.K = "", "", nil, 0
	r := in.Reports["a1"].Report
	r.ReadOnly, r.SuperReadOnly, r.SourceOn, r.WaitFor, r.LeaseEpoch = true, true, false, 0, 0
	r.Replica = &raftfsm.ReplicaReport{SourceHost: "db1", SourcePort: 3306, IORunning: true, IOWanted: true, SQLRunning: true}
}

// The status must not invite a cutover that the receiver's GTIDs rule out.
func TestReceiverThatCannotTakeOverIsNotOK(t *testing.T) {
	for code, spoil := range map[string]func(*Input){
		coded.CodeGTIDShrunk: func(in *Input) {
			in.State.Checkpoints = []raftfsm.Checkpoint{{Node: "a1", Set: gtid.MustParse(uuid3 + ":1")}}
		},
		coded.CodeErrant: func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeErrant}}
		},
	} {
		st := statusOf(func(in *Input) {
			followExternal(in)
			spoil(in)
		})
		reported := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == code })
		if st.Health != api.HealthDegraded || !reported {
			t.Errorf("%s: the health is %s, with the issues %+v", code, st.Health, st.Issues)
		}
	}
}

func TestReplicaInDoubtIsNotOK(t *testing.T) {
	outsideAckSet := func(in *Input) {
		in.State.Ackers = in.State.Ackers[:1]
		in.Reports["a1"].Report.Attached = []string{uuid2}
	}
	follower := func(in *Input) {
		outsideAckSet(in)
		in.State.Members[2].Follower = true
	}
	doubts := map[string]func(*raftfsm.Report){
		"suspected":  func(r *raftfsm.Report) { r.Suspicion = "error 1062" },
		"unverified": func(r *raftfsm.Report) { r.Problems = []raftfsm.Problem{{Code: coded.CodeUnverified}} },
	}
	for role, tc := range map[string]struct {
		node  raftfsm.NodeID
		setUp func(*Input)
	}{
		"replica":                 {"a3", outsideAckSet},
		"follower":                {"a3", follower},
		"receiver":                {"a1", followExternal},
		"replica of the receiver": {"a3", followExternal},
	} {
		if st := statusOf(tc.setUp); st.Health != api.HealthOK {
			t.Errorf("%s without a doubt: the health is %s, with the issues %+v", role, st.Health, st.Issues)
		}
		for name, doubt := range doubts {
			st := statusOf(func(in *Input) {
				tc.setUp(in)
				doubt(in.Reports[tc.node].Report)
			})
			reported := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeUnverified })
			if st.Health != api.HealthDegraded || !reported {
				t.Errorf("%s %s: the health is %s, with the issues %+v", name, role, st.Health, st.Issues)
			}
		}
	}
}

// With its receiver stopped, a server discards its relay log when the delay is changed.
func TestNoAdviceToLiftADelayInAFailover(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.State.Phase = raftfsm.PhaseRevoke
		in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeDelay}}
	})
	warns := func(i api.Issue) bool { return i.Code == coded.CodeDelay && strings.HasPrefix(i.Next, "do not change") }
	if !slices.ContainsFunc(st.Issues, warns) {
		t.Errorf("the issues are %+v", st.Issues)
	}
}
