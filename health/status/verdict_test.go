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

func issueOf(st api.Status, code string) api.Issue {
	if i := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == code }); i >= 0 {
		return st.Issues[i]
	}
	return api.Issue{}
}

// The status is ok only if the cluster would survive the loss of the primary's host, or is not meant to.
func TestOKMeansSurvival(t *testing.T) {
	maintainedAndDown := func(in *Input) {
		in.State.Members[2].Maintenance, in.State.Ackers = "by root", in.State.Ackers[:1]
		silence(in, "a3", time.Minute)
	}
	oneVoter := func(in *Input) { in.Leader, in.Raft[1].Voter, in.Raft[2].Voter = "a1", false, false }
	for _, c := range []struct {
		name    string
		change  func(*Input)
		health  api.Health
		issue   string
		summary string
	}{
		{"healthy", nil, api.HealthOK, "", "n2 or n3 takes over within 1.5 s"},
		{"a host is down", func(in *Input) { silence(in, "a3", time.Minute) }, api.HealthDegraded, coded.CodeAgentDown, "no node takes over: 1 of 3 voting agents"},
		{"a host under maintenance is down", maintainedAndDown, api.HealthDegraded, coded.CodeNoFailover, "no node takes over: 1 of 3 voting agents"},
		{"a pause hides nothing", func(in *Input) { maintainedAndDown(in); in.State.Policy.Paused = true }, api.HealthDegraded, coded.CodeNoFailover, "paused"},
		{"the others have no votes yet", oneVoter, api.HealthDegraded, coded.CodeNoFailover, "0 of 1 voting agents"},
		{"an acker has lost its log", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeLogLost, Text: "x"}}
		}, api.HealthDegraded, coded.CodeNoFailover, "2 of the ackers (n2, n3) must answer, but only 1 did"},
		{"no_promote", func(in *Input) { in.State.Level, in.State.Members[2].NoPromote = 3, true }, api.HealthOK, "", "n2 takes over"},
		{"no_promote during an upgrade", func(in *Input) { in.State.Level, in.State.Members[2].NoPromote = 2, true },
			api.HealthDegraded, coded.CodeNoFailover, "some agents are not upgraded"},
		{"no_promote on a replica that skips errors", func(in *Input) {
			in.State.Level, in.State.Members[2].NoPromote = 3, true
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeSkipErrors, Text: "x"}}
		}, api.HealthDegraded, coded.CodeNoFailover, "n3 has no_promote"},
		{"semi-sync was switched off", func(in *Input) { in.Reports["a1"].Report.SourceOn = false }, api.HealthDegraded, coded.CodeNoFailover, ""},
		{"no replica has verified data", func(in *Input) {
			for _, id := range []raftfsm.NodeID{"a2", "a3"} {
				in.Reports[id].Report.Problems = []raftfsm.Problem{{Code: coded.CodeUnverified, Text: "x"}}
			}
		}, api.HealthDegraded, coded.CodeNoSuccessor, "no other node could take over"},
		{"the replicas lack a table", func(in *Input) { in.State.Gaps = []raftfsm.Gap{{Node: "a2"}, {Node: "a3"}} },
			api.HealthDegraded, coded.CodeNoSuccessor, "n2 or n3 takes over as a last resort"},
		{"the replicas lack rows", func(in *Input) {
			in.State.Gaps = []raftfsm.Gap{{Node: "a2", Kind: raftfsm.GapDump}, {Node: "a3", Kind: raftfsm.GapDump}}
		},
			api.HealthDegraded, coded.CodeNoSuccessor, "no node takes over"},
		{"a replica is from before a reset", func(in *Input) {
			in.State.Break = &raftfsm.Break{Code: coded.CodeGTIDReset, Text: "x", Outdated: in.State.Ackers[1:]}
		}, api.HealthDegraded, coded.CodeGTIDReset, "n2 takes over"},
		{"clients are kept out", func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: "HA-OFFLINE-MODE", Text: "x"}}
		}, api.HealthDegraded, "HA-OFFLINE-MODE", ""},
		{"the primary refuses writes", func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: "HA-REFUSES-WRITES", Text: "x"}}
		}, api.HealthDegraded, "HA-REFUSES-WRITES", ""},
		{"some schemas are in no binary log", func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeBinlogFilter, Text: "x"}}
		}, api.HealthDegraded, coded.CodeBinlogFilter, ""},

		{"paused", func(in *Input) { in.State.Policy.Paused = true }, api.HealthOK, coded.CodePaused, "no node takes over: automatic failover is paused"},
		{"acks=0", func(in *Input) { in.State.Policy.Acks, in.State.K = 0, 0 }, api.HealthOK, coded.CodeAsync, "no node takes over: commits wait for no replica"},
		{"max_voters=1", func(in *Input) { oneVoter(in); in.State.Policy.MaxVoters = 1 }, api.HealthOK, "", "no node takes over"},
	} {
		st := statusOf(c.change)
		if st.Health != c.health || issueOf(st, c.issue).Code != c.issue || !strings.Contains(st.Verdict.Summary, c.summary) {
			t.Errorf("%s: %s, %q, %+v", c.name, st.Health, st.Verdict.Summary, st.Issues)
		}
	}
}

// failingOver is a cluster whose primary's host is lost. Both replicas are sealed, and only n2 has
// received the last transaction.
func failingOver(change func(in *Input, n2 *raftfsm.NodeView)) api.Status {
	return statusOf(func(in *Input) {
		in.State.Phase = raftfsm.PhaseRevoke
		silence(in, "a1", time.Minute)
		in.Reports["a2"].Report.Received = gtid.MustParse(uuid1 + ":11")
		in.View = viewOf(in.Reports)
		for _, id := range []raftfsm.NodeID{"a2", "a3"} {
			n := in.View.Node(id)
			n.Report.Replica.IORunning = false
			n.Orders = []raftfsm.OrderView{{Order: raftfsm.Order{Op: raftfsm.OpSeal, Token: raftfsm.Token{Epoch: 4}},
				Answer: &raftfsm.Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed, Received: n.Report.Received}}}
		}
		in.View.Node("a2").Backlog = 1
		change(in, in.View.Node("a2"))
	})
}

func TestWaitIsAdvisedOnlyWithProgress(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*Input, *raftfsm.NodeView)
		next    string
		blocked bool
	}{
		{"it applies", func(in *Input, _ *raftfsm.NodeView) { in.View.PhaseAge = time.Hour }, "wait", false},
		{"its applier is stalled", func(in *Input, n *raftfsm.NodeView) { in.View.PhaseAge, n.StalledFor = time.Minute, time.Minute }, "see SHOW PROCESSLIST on n2", false},
		{"nothing moves", func(in *Input, n *raftfsm.NodeView) { in.View.PhaseAge, n.Backlog = time.Minute, 0 }, "see the issues of the nodes", false},
		{"its applier has an error", func(_ *Input, n *raftfsm.NodeView) {
			n.Report.Replica.SQLRunning, n.Report.Replica.SQLError = false, "1062 Duplicate entry"
		}, "remove the cause of the error on n2", true},
		{"it may not be promoted, and cannot pass its log on", func(in *Input, n *raftfsm.NodeView) {
			in.State.Members[1].NoPromote = true
			n.Report.Replica.SQLRunning, n.Report.Replica.SQLError = false, "1062 Duplicate entry"
		}, "bring back n1", true},
		{"it has a filter", func(_ *Input, n *raftfsm.NodeView) {
			n.Report.Problems = []raftfsm.Problem{{Code: coded.CodeFilter, Text: "x"}}
		}, "bring back n1", true},
		{"it cannot be sealed", func(_ *Input, n *raftfsm.NodeView) {
			n.Orders[0].Answer, n.Orders[0].Failed = &raftfsm.Answer{Err: "mysqld does not start"}, 5
		}, "bring back n1 or n2", true},
		{"failover is paused, and would be blocked", func(in *Input, n *raftfsm.NodeView) {
			in.State.Phase, n.Report.Replica.SQLError = raftfsm.PhaseSettled, "1062 Duplicate entry"
		}, "remove the cause of the error on n2", true},
	} {
		st := failingOver(c.change)
		next := issueOf(st, coded.CodeNoPrimary).Next
		if !strings.HasPrefix(next, c.next) || st.Verdict.Blocked != c.blocked || c.blocked && !strings.Contains(next, "a failover to n3") {
			t.Errorf("%s: %+v, %+v", c.name, st.Verdict, st.Issues)
		}
		if cure := issueOf(st, coded.CodeNotReplicating).Next; strings.Contains(cure, "ha rebuild") {
			t.Errorf("%s: the only copy of a transaction is to be replaced: %s", c.name, cure)
		}
		if closed := issueOf(st, coded.CodeCannotClose).Code == ""; closed && st.Nodes[2].TakeoverSeconds != nil {
			t.Errorf("%s: n3 lacks a transaction and is offered", c.name)
		}
	}
}

func TestReplicaWithDamagedLogIsNotOffered(t *testing.T) {
	st := failingOver(func(_ *Input, n *raftfsm.NodeView) {
		n.Orders = append(n.Orders, raftfsm.OrderView{Order: raftfsm.Order{Op: raftfsm.OpPrepare, Token: raftfsm.Token{Epoch: 4}},
			Answer: &raftfsm.Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed}})
	})
	if st.Nodes[1].TakeoverSeconds != nil || !strings.Contains(issueOf(st, coded.CodeFailoverBlocked).Text, "lacks "+uuid1+":11") {
		t.Errorf("after n2 has applied less than it had received: %+v, %+v", st.Nodes[1], st.Issues)
	}
	st = statusOf(func(in *Input) { in.Reports["a2"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeLogLost}} })
	if st.Nodes[1].TakeoverSeconds != nil {
		t.Error("n2 is offered although it refuses to be sealed")
	}
}

func TestWaitForAReplica(t *testing.T) {
	detached := func(d time.Duration) func(*Input) {
		return func(in *Input) {
			in.Reports["a1"].Report.Attached = []string{uuid2}
			in.View = viewOf(in.Reports)
			in.View.Node("a3").Detached = d
		}
	}
	for _, c := range []struct {
		name       string
		change     func(*Input)
		code, next string
	}{
		{"it connects", detached(time.Second), coded.CodeNotAcking, "wait"},
		{"it does not get in", detached(time.Minute), coded.CodeNotAcking, "see the log of the agent on n3"},
		{"it is unfit to acknowledge", func(in *Input) {
			in.State.Ackers = in.State.Ackers[:1]
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: "HA-SYNC-BINLOG", Text: "x"}}
		}, coded.CodeNotAcking, "see HA-SYNC-BINLOG"},
		{"it cannot be pointed at the primary", func(in *Input) {
			in.Reports["a3"].Report.Replica = nil
			in.View = viewOf(in.Reports)
			in.View.Node("a3").Orders = []raftfsm.OrderView{{Order: raftfsm.Order{Op: raftfsm.OpFollow, Token: raftfsm.Token{Epoch: 4}}, Answer: &raftfsm.Answer{Err: "x"}, Failed: 9}}
		}, coded.CodeNotReplicating, `see the log of the agent on n3: the order "follow" has failed 9 times`},
		{"the primary was made read_only", func(in *Input) { in.Reports["a1"].Report.ReadOnly = true }, coded.CodeNoPrimary, "run SET GLOBAL read_only=OFF"},
	} {
		if st := statusOf(c.change); !strings.HasPrefix(issueOf(st, c.code).Next, c.next) {
			t.Errorf("%s: %+v", c.name, st.Issues)
		}
	}
}

func TestEveryIssueHasACodeAndAText(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.Reports["a2"].Report.Problems = []raftfsm.Problem{{}, {Text: "no code"}, {Code: "HA-HTTP"}}
	})
	if len(st.Issues) != 2 || issueOf(st, coded.CodeProblem).Text != "n2: no code" || issueOf(st, "HA-HTTP").Text != "n2: its agent reports HA-HTTP" {
		t.Errorf("%+v", st.Issues)
	}
}

// After an import and a restart of the primary no replica can connect.
func TestNoRebuildIsPromisedWhileCommitsWait(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.State.Policy.Availability, in.State.Phase = raftfsm.Strict, raftfsm.PhasePromote
		in.State.Break = &raftfsm.Break{Code: coded.CodeUnlogged, Text: "x", Outdated: in.State.Ackers}
		in.Reports["a1"].Report.Attached = nil
		for _, id := range []raftfsm.NodeID{"a2", "a3"} {
			r := in.Reports[id].Report.Replica
			r.IORunning, r.IOErrno, r.IOError = false, 13114, "the source has purged required binary logs"
		}
	})
	for _, code := range []string{coded.CodeAcksShort, coded.CodeNotReplicating, coded.CodeUnlogged} {
		if i := issueOf(st, code); !strings.Contains(i.Next, "availability=available") {
			t.Errorf("%s: %+v", code, i)
		}
	}
}

// Without its agent, the mysqld of a replaced primary stays writable.
func TestSilentFormerPrimaryMayStillRun(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		st := statusOf(func(in *Input) {
			in.State.History = []raftfsm.EpochRecord{{Primary: "a3"}, {Primary: "a1"}}
			in.Reports["a1"].Report.Dumps = nil
			in.Reports["a3"].Report.SuperReadOnly = fenced
			silence(in, "a3", time.Minute)
		})
		if text := issueOf(st, coded.CodeNodeDown).Text; text == "" || strings.Contains(text, "hang in their commits") == fenced {
			t.Errorf("fenced %v: %q", fenced, text)
		}
	}
}

func TestNoWaitForARebuildThatWillNotBegin(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.State.Policy.RebuildDiverged = false
		in.State.Break = &raftfsm.Break{Code: coded.CodeGTIDReset, Text: "x", Outdated: in.State.Ackers[1:]}
	})
	if next := issueOf(st, coded.CodeGTIDReset).Next; !strings.HasPrefix(next, "run `ha rebuild --node n3") {
		t.Errorf("next: %s", next)
	}
}

func TestMaintenanceOfTheLastAckerIsNotOK(t *testing.T) {
	st := statusOf(func(in *Input) {
		s := &in.State
		s.Members[1].NoPromote, s.Members[1].Maintenance = true, "by root"
		s.Members[2].NoPromote, s.Members[2].Follower = true, true
		s.Ackers, s.K = nil, 0
	})
	if st.Health != api.HealthDegraded || issueOf(st, coded.CodeAsync).Severity != api.Warning {
		t.Errorf("%s: %+v", st.Health, st.Issues)
	}
}

// A replica is not refused for a series that the primary already runs.
func TestSuccessorWhileTheLastServerIsUpgraded(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.Reports["a1"].Report.Version, in.Reports["a2"].Report.Version = "8.4.2", "8.4.2"
		in.Reports["a3"].Report.Version, in.Reports["a3"].Report.Mysqld = "8.0.33", raftfsm.MysqldStarting
	})
	if issue := issueOf(st, coded.CodeNoSuccessor); issue.Code != "" {
		t.Error(issue.Text)
	}
}

func TestFormerPrimaryIsAboutToApply(t *testing.T) {
	st := statusOf(func(in *Input) {
		r := in.Reports["a2"].Report
		r.SourceOn, r.Replica.SQLRunning = true, false
	})
	if issue := issueOf(st, coded.CodeNotReplicating); !strings.HasPrefix(issue.Next, "wait") {
		t.Errorf("%+v", issue)
	}
}

// With the strict policy, the only other replica could be promoted, but could not commit.
func TestStrictClusterDuringMaintenance(t *testing.T) {
	for policy, want := range map[raftfsm.Availability]api.Health{raftfsm.Available: api.HealthOK, raftfsm.Strict: api.HealthDegraded} {
		st := statusOf(func(in *Input) {
			s := &in.State
			s.Policy.Availability, s.Members[2].Maintenance, s.Ackers = policy, "by root", s.Ackers[:1]
		})
		advised := strings.Contains(st.Verdict.HostDies.Do, "ha maintenance n3 off")
		if st.Health != want || advised != (policy == raftfsm.Strict) {
			t.Errorf("%s: %s, %+v, %+v", policy, st.Health, st.Verdict.HostDies, st.Issues)
		}
	}
}

func TestPrimaryUnderMaintenanceIsAWarning(t *testing.T) {
	st := statusOf(func(in *Input) { in.State.Members[0].Maintenance = "by root" })
	if issue := issueOf(st, coded.CodeMaintenance); issue.Severity != api.Warning {
		t.Errorf("%+v", issue)
	}
}

func TestNoWaitingForAServerThatIsKeptDown(t *testing.T) {
	st := statusOf(func(in *Input) {
		r := in.Reports["a2"].Report
		r.Mysqld, r.Problems = raftfsm.MysqldDown, []raftfsm.Problem{{Code: coded.CodeKeptDown}, {Code: coded.CodeLeftFirst}}
	})
	if issue := issueOf(st, coded.CodeLeftFirst); !strings.Contains(issue.Next, "ha mysqld start n2") {
		t.Errorf("%+v", issue)
	}
}

func TestStrictClusterWithOneAcker(t *testing.T) {
	st := statusOf(func(in *Input) {
		s := &in.State
		s.Policy.Availability, s.Ackers = raftfsm.Strict, s.Ackers[:1]
		s.Members[2].NoPromote, s.Members[2].Follower = true, true
	})
	if issue := issueOf(st, coded.CodeNoFailover); st.Health != api.HealthOK || issue.Severity != api.Info {
		t.Errorf("%s: %+v", st.Health, st.Issues)
	}
}
