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

const (
	uuid1 = "11111111-1111-1111-1111-111111111111"
	uuid2 = "22222222-2222-2222-2222-222222222222"
	uuid3 = "33333333-3333-3333-3333-333333333333"
)

// statusOf returns the status of a healthy three-node cluster after applying change.
func statusOf(change func(*Input)) api.Status {
	member := func(id, uuid, ip string) raftfsm.Member {
		return raftfsm.Member{ID: raftfsm.NodeID(id), Name: "n" + id[1:], Address: ip + ":8801", MySQLHost: ip, MySQLPort: 3306, ServerUUID: uuid}
	}
	set := gtid.MustParse(uuid1 + ":1-10")
	replica := func(uuid string) *raftfsm.Report {
		return &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Version: "9.7.4", ServerUUID: uuid, ReadOnly: true, SuperReadOnly: true, Executed: set,
			Replica: &raftfsm.ReplicaReport{SourceHost: "10.0.0.1", SourcePort: 3306, SourceUUID: uuid1, IORunning: true, IOWanted: true, SQLRunning: true, Ack: true, AckWanted: true}}
	}
	in := Input{
		Self: "a2", Leader: "a2", Quorum: true,
		State: raftfsm.State{Level: raftfsm.LevelCurrent,
			Cluster: "c", Members: []raftfsm.Member{member("a1", uuid1, "10.0.0.1"), member("a2", uuid2, "10.0.0.2"), member("a3", uuid3, "10.0.0.3")},
			Policy: raftfsm.DefaultPolicy(), Epoch: 4, Primary: "a1", PrimaryUUID: uuid1, K: 1, Phase: raftfsm.PhaseSettled,
			Ackers: []raftfsm.Acker{{Node: "a2", ServerUUID: uuid2}, {Node: "a3", ServerUUID: uuid3}},
		},
		Reports: map[raftfsm.NodeID]Seen{
			"a1": {Report: &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ServerUUID: uuid1, Executed: set, SourceOn: true, WaitFor: 1,
				Attached: []string{uuid2, uuid3}, Dumps: []string{uuid2, uuid3}, LeaseEpoch: 4}},
			"a2": {Report: replica(uuid2)},
			"a3": {Report: replica(uuid3)},
		},
		Raft: []api.RaftServer{{ID: "a1", Voter: true}, {ID: "a2", Voter: true}, {ID: "a3", Voter: true}},
	}
	if change != nil {
		change(&in)
	}
	return Build(in)
}

// A member whose disks were wiped has this status too, and a new cluster would be an empty one.
func TestAgentWithoutAClusterIsNotAdvisedToBootstrap(t *testing.T) {
	issue := Build(Input{Self: "a1"}).Issues[0]
	if issue.Code != coded.CodeNoQuorum || strings.Contains(issue.Next, "bootstrap") {
		t.Errorf("the issue is %+v", issue)
	}
}

// The status shows that a node is a donor, which makes it unavailable for backups.
func TestStatusOfADonor(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.State.Ackers = in.State.Ackers[:1]
		in.State.Rebuilds = []raftfsm.Rebuild{{Recipient: "a3", Donor: "a2"}}
	})
	for _, n := range st.Nodes {
		if want := map[string]string{"n2": "is being copied to n3"}[n.Name]; n.Doing != want {
			t.Errorf("%s: %q, want %q", n.Name, n.Doing, want)
		}
	}
}

// The agent of a primary that has lost its disk is running, so nobody is told to start it.
func TestAdviceForAReplacedPrimary(t *testing.T) {
	st := statusOf(func(in *Input) {
		in.State.K = 0
		silence(in, "a1", time.Minute)
		for _, id := range []raftfsm.NodeID{"a2", "a3"} {
			in.Reports[id].Report.Replica.IORunning = false
		}
		in.View = viewOf(in.Reports)
		in.View.Node("a1").Replaced = true
	})
	if st.Health != api.HealthNoPrimary || !strings.Contains(st.Issues[0].Next, "former disks") {
		t.Errorf("%s: %+v", st.Health, st.Issues)
	}
	for _, i := range st.Issues {
		if strings.Contains(i.Next, "start n1") || strings.Contains(i.Next, "systemctl start") {
			t.Errorf("%+v", i)
		}
	}
}

func silence(in *Input, id raftfsm.NodeID, age time.Duration) {
	in.Reports[id] = Seen{Report: in.Reports[id].Report, Age: age}
}

func TestStatus(t *testing.T) {
	lost := func(in *Input) { // the primary's host is gone
		silence(in, "a1", 2*time.Second)
		for _, id := range []raftfsm.NodeID{"a2", "a3"} {
			in.Reports[id].Report.Replica.IORunning = false
		}
	}
	tests := []struct {
		name   string
		change func(*Input)
		health api.Health
		issues []string // HA- codes, in order
	}{
		{"healthy", nil, api.HealthOK, nil},
		{"a replica is about to stop", func(in *Input) { in.Reports["a3"].Report.Stopping = true }, api.HealthDegraded, []string{coded.CodeMysqldDown}},
		{"a replica shuts down on request", func(in *Input) {
			in.Reports["a3"].Report.Mysqld, in.Reports["a3"].Report.Stopping = raftfsm.MysqldHung, true
		}, api.HealthDegraded, []string{coded.CodeMysqldDown}},
		{"never founded", func(in *Input) { *in = Input{Self: "a1"} }, api.HealthNoQuorum, []string{coded.CodeNoQuorum}},
		{"majority silent", func(in *Input) {
			in.Quorum, in.Leader = false, ""
			delete(in.Reports, "a1")
			delete(in.Reports, "a3")
		}, api.HealthNoQuorum, []string{coded.CodeNoQuorum, coded.CodeAgentDown, coded.CodeNodeDown}},
		{"between two leaders", func(in *Input) { in.Quorum, in.Leader = false, "" }, api.HealthNoQuorum, []string{coded.CodeNoQuorum}},
		{"no quorum wins over degraded", func(in *Input) {
			in.Quorum = false
			in.Reports["a3"].Report.Mysqld = raftfsm.MysqldDown
		}, api.HealthNoQuorum, []string{coded.CodeNoQuorum, coded.CodeMysqldDown}},

		{"no epoch yet", func(in *Input) {
			in.State.Phase, in.State.Primary, in.State.PrimaryUUID, in.State.Ackers, in.State.K = raftfsm.PhaseNone, "", "", nil, 0
			in.Reports["a1"].Report.SuperReadOnly = true
			for _, id := range []raftfsm.NodeID{"a2", "a3"} {
				in.Reports[id].Report.Replica = nil
			}
		}, api.HealthNoPrimary, []string{coded.CodeNoPrimary}},
		{"primary's mysqld died", func(in *Input) {
			in.Reports["a1"].Report.Mysqld, in.Reports["a1"].Report.MysqldErr = raftfsm.MysqldDown, "signal: killed"
		}, api.HealthNoPrimary, []string{coded.CodeNoPrimary, coded.CodeMysqldDown}},
		{"epoch being closed", func(in *Input) {
			in.State.Phase, in.State.Why = raftfsm.PhaseRevoke, "mysqld of n1 is gone"
			in.Reports["a1"].Report.Mysqld = raftfsm.MysqldDown
		}, api.HealthNoPrimary, []string{coded.CodeNoPrimary, coded.CodeMysqldDown}},
		{"epoch opened, not writable", func(in *Input) {
			in.State.Phase = raftfsm.PhasePromote
			in.Reports["a1"].Report.SuperReadOnly = true
		}, api.HealthNoPrimary, []string{coded.CodeNoPrimary}},
		{"epoch opened, writable under an older lease", func(in *Input) {
			in.State.Phase = raftfsm.PhasePromote
			in.Reports["a1"].Report.LeaseEpoch = 3
		}, api.HealthNoPrimary, []string{coded.CodeNoPrimary}},
		{"epoch opened, writable with its lease", func(in *Input) { in.State.Phase = raftfsm.PhasePromote }, api.HealthDegraded, []string{coded.CodeChanging}},
		{"primary with another server_uuid", func(in *Input) { in.Reports["a1"].Report.ServerUUID = uuid3 }, api.HealthNoPrimary, []string{coded.CodeNoPrimary}},
		{"primary's host lost", lost, api.HealthNoPrimary, []string{coded.CodeNoPrimary, coded.CodeNodeDown}},
		{"a switchover under way", func(in *Input) {
			in.State.Request = &raftfsm.Request{Kind: raftfsm.RequestSwitchover, Target: "a2", Index: 9}
		}, api.HealthOK, []string{coded.CodeRequest}},
		{"a node that is to leave", func(in *Input) { in.State.Members[2].Leaving = true }, api.HealthOK, []string{coded.CodeLeaving}},
		{"host lost, no node can take over", func(in *Input) { lost(in); silence(in, "a3", time.Minute) }, api.HealthNoPrimary,
			[]string{coded.CodeNoPrimary, coded.CodeCannotClose, coded.CodeNodeDown, coded.CodeNodeDown}},
		{"paused and lost", func(in *Input) { lost(in); in.State.Policy.Paused = true }, api.HealthNoPrimary,
			[]string{coded.CodeNoPrimary, coded.CodeNodeDown, coded.CodePaused}},

		{"primary's agent killed", func(in *Input) { silence(in, "a1", 2*time.Second) }, api.HealthDegraded, []string{coded.CodeAgentDown}},
		{"primary's agent silent beyond its lease", func(in *Input) { silence(in, "a1", 6*time.Second) }, api.HealthNoPrimary,
			[]string{coded.CodeNoPrimary, coded.CodeAgentDown}},
		{"replica's agent killed", func(in *Input) { silence(in, "a3", 2*time.Second) }, api.HealthDegraded, []string{coded.CodeAgentDown}},
		{"replica's host lost", func(in *Input) {
			silence(in, "a3", time.Minute)
			in.Reports["a1"].Report.Attached, in.Reports["a1"].Report.Dumps = []string{uuid2}, []string{uuid2}
		}, api.HealthDegraded, []string{coded.CodeNodeDown}},
		{"replica's mysqld down", func(in *Input) { in.Reports["a3"].Report.Mysqld = raftfsm.MysqldDown }, api.HealthDegraded, []string{coded.CodeMysqldDown}},
		{"replica's mysqld starting", func(in *Input) { in.Reports["a3"].Report.Mysqld = raftfsm.MysqldStarting }, api.HealthDegraded, []string{coded.CodeMysqldStarting}},
		{"replica's mysqld hung", func(in *Input) { in.Reports["a3"].Report.Mysqld = raftfsm.MysqldHung }, api.HealthDegraded, []string{coded.CodeMysqldHung}},
		{"replica cannot connect", func(in *Input) {
			r := in.Reports["a3"].Report.Replica
			r.IORunning, r.IOError = false, "error 2003"
		}, api.HealthDegraded, []string{coded.CodeNotReplicating}},
		{"replica cannot apply", func(in *Input) {
			r := in.Reports["a3"].Report.Replica
			r.SQLRunning, r.SQLError = false, "error 1062"
		}, api.HealthDegraded, []string{coded.CodeNotReplicating}},
		{"replica without a source", func(in *Input) { in.Reports["a3"].Report.Replica = nil }, api.HealthDegraded, []string{coded.CodeNotReplicating}},
		{"replica follows another", func(in *Input) { in.Reports["a3"].Report.Replica.SourceUUID = uuid2 }, api.HealthDegraded, []string{coded.CodeNotReplicating}},
		{"replica writable", func(in *Input) {
			in.Reports["a3"].Report.ReadOnly, in.Reports["a3"].Report.SuperReadOnly = false, false
		}, api.HealthDegraded, []string{coded.CodeWritable}},
		{"replica errant", func(in *Input) {
			in.Reports["a3"].Report.Executed = gtid.MustParse(uuid1 + ":1-10," + uuid3 + ":1-2")
		}, api.HealthDegraded, []string{coded.CodeErrant}},
		{"replica ahead of the primary's report", func(in *Input) {
			in.Reports["a3"].Report.Executed = gtid.MustParse(uuid1 + ":1-12")
		}, api.HealthOK, nil},
		{"replica lags", func(in *Input) { in.Reports["a3"].Report.Replica.Lag = time.Minute }, api.HealthOK, []string{coded.CodeLag}},
		{"replicas far behind", func(in *Input) {
			for _, id := range []raftfsm.NodeID{"a2", "a3"} {
				seen := in.Reports[id]
				seen.Applying = raftfsm.Applying{Missing: 19000, Backlog: 19000, Rate: 100}
				in.Reports[id] = seen
			}
		}, api.HealthDegraded, []string{coded.CodeNoSuccessor}},
		{"one applier is stopped, the other one could take over", func(in *Input) {
			seen := in.Reports["a3"]
			seen.Applying = raftfsm.Applying{Missing: 19000, Backlog: 19000, StalledFor: time.Minute}
			in.Reports["a3"] = seen
		}, api.HealthOK, []string{coded.CodeStands}},
		{"both appliers stand", func(in *Input) {
			for _, id := range []raftfsm.NodeID{"a2", "a3"} {
				seen := in.Reports[id]
				seen.Applying = raftfsm.Applying{Missing: 1, Backlog: 1, StalledFor: time.Minute}
				in.Reports[id] = seen
			}
		}, api.HealthDegraded, []string{coded.CodeNoSuccessor, coded.CodeStands, coded.CodeStands}},
		{"both delayed on purpose, with something to apply", func(in *Input) {
			for _, id := range []raftfsm.NodeID{"a2", "a3"} {
				seen := in.Reports[id]
				seen.Applying = raftfsm.Applying{Missing: 1, Backlog: 1, StalledFor: time.Second}
				seen.Report.Problems = []raftfsm.Problem{{Code: coded.CodeDelay, Text: "delayed"}}
				in.Reports[id] = seen
			}
		}, api.HealthDegraded, []string{coded.CodeNoSuccessor, coded.CodeDelay, coded.CodeDelay}},
		{"no node is meant to take over", func(in *Input) {
			in.State.Members[1].NoPromote, in.State.Members[2].NoPromote = true, true
		}, api.HealthOK, nil},
		{"no node holds the virtual IP", func(in *Input) {
			for _, seen := range in.Reports {
				seen.Report.VIPs = []raftfsm.VIPReport{{Addr: "10.0.0.100", Interface: "eth0"}}
			}
		}, api.HealthDegraded, []string{coded.CodeVIPNobody}},
		{"replica not in the ack set", func(in *Input) {
			in.State.Ackers = in.State.Ackers[:1]
		}, api.HealthOK, []string{coded.CodeNotAcking}},
		{"unlogged sequence", func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeUnloggedSequence}}
		}, api.HealthDegraded, []string{coded.CodeUnloggedSequence}},
		{"table versioned by transaction IDs", func(in *Input) {
			in.Reports["a1"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeVersionedByID}}
		}, api.HealthDegraded, []string{coded.CodeVersionedByID}},
		{"unverified data that differ", func(in *Input) {
			in.State.Ackers, in.State.Gaps = in.State.Ackers[:1], []raftfsm.Gap{{Node: "a3", Kind: raftfsm.GapCompared}}
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeUnverified}}
		}, api.HealthDegraded, []string{coded.CodeUnverified, coded.CodeNotAcking}},
		{"old data kept", func(in *Input) { in.Reports["a3"].Report.OldWhy = "what they hold could not be read" }, api.HealthOK, []string{coded.CodeOldData}},
		{"old data on a full disk", func(in *Input) { in.Reports["a3"].Report.OldData, in.Reports["a3"].Report.DiskFree = 1<<20, 1 }, api.HealthOK, []string{coded.CodeOldData}},
		{"replica rebuilt", func(in *Input) {
			in.State.Ackers = in.State.Ackers[:1]
			in.State.Rebuilds = []raftfsm.Rebuild{{Recipient: "a3", Donor: "a2", Why: "errant"}}
			in.Reports["a3"].Report.Rebuild = &raftfsm.RebuildReport{Phase: "copy", Bytes: 1 << 20, Total: 4 << 20}
		}, api.HealthDegraded, []string{coded.CodeRebuild}},

		{"no acker attached, k lowered", func(in *Input) {
			in.State.K, in.Reports["a1"].Report.Attached = 0, nil
		}, api.HealthDegraded, []string{coded.CodeAsync, coded.CodeNotAcking, coded.CodeNotAcking}},
		{"no acker attached, k kept", func(in *Input) {
			r := in.Reports["a1"].Report
			r.Attached, r.Waiting, r.WaitingFor = nil, 3, 2*time.Second
		}, api.HealthDegraded, []string{coded.CodeAcksShort, coded.CodeWritesWait, coded.CodeNotAcking, coded.CodeNotAcking}},
		{"one of two wanted acks", func(in *Input) {
			in.State.Policy.Acks, in.Reports["a1"].Report.Attached = 2, []string{uuid2}
		}, api.HealthDegraded, []string{coded.CodeAcksShort, coded.CodeNotAcking}},
		{"an unmanaged replica acknowledges", func(in *Input) {
			r := in.Reports["a1"].Report
			r.Attached = append(r.Attached, "5eebe0f2-0000-0000-0000-000000000009")
		}, api.HealthDegraded, []string{coded.CodeStrayAcker}},
		{"async by policy", func(in *Input) {
			in.State.Policy.Acks, in.State.K = 0, 0
		}, api.HealthOK, []string{coded.CodeAsync}},

		{"paused", func(in *Input) { in.State.Policy.Paused = true }, api.HealthOK, []string{coded.CodePaused}},
		{"a problem reported", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: coded.CodeNotify, Text: "the webhook fails"}}
		}, api.HealthOK, []string{coded.CodeNotify}},
		{"a problem that this release does not know", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: "HA-NEW", Text: "something"}}
		}, api.HealthDegraded, []string{"HA-NEW"}},
		{"a replica's full disk", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: "HA-DISK-FULL", Text: "the disk is full"}}
		}, api.HealthDegraded, []string{"HA-DISK-FULL"}},
		{"a recovery point that is far behind", func(in *Input) {
			in.Reports["a3"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Behind: time.Hour, Limit: time.Minute}
		}, api.HealthDegraded, []string{"HA-RECOVERY-POINT"}},
		{"one of two recovery points is far behind", func(in *Input) {
			in.Reports["a2"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Limit: time.Minute}
			in.Reports["a3"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Behind: time.Hour, Limit: time.Minute}
		}, api.HealthOK, nil},
		{"a recent recovery point that cannot advance", func(in *Input) {
			in.Reports["a3"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Behind: time.Second, Limit: time.Minute, NeedsBackup: "a dump"}
		}, api.HealthOK, []string{"HA-RECOVERY-POINT"}},
		{"an older one that can", func(in *Input) {
			in.Reports["a2"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Behind: 9 * time.Second, Limit: time.Minute}
			in.Reports["a3"].Report.RecoveryPoint = &raftfsm.RecoveryPoint{Time: time.Unix(1, 0), Behind: time.Second, Limit: time.Minute, NeedsBackup: "a dump"}
		}, api.HealthOK, nil},
		{"an acker whose rows differ", func(in *Input) {
			in.State.Gaps = []raftfsm.Gap{{Node: "a2", Kind: raftfsm.GapCompared}}
		}, api.HealthDegraded, []string{coded.CodeUnverified}},
		{"it has left the ack set", func(in *Input) {
			in.State.Gaps, in.State.Ackers = []raftfsm.Gap{{Node: "a2", Kind: raftfsm.GapCompared}}, in.State.Ackers[1:]
			in.Reports["a1"].Report.Attached = []string{uuid3}
		}, api.HealthDegraded, []string{coded.CodeUnverified, coded.CodeNotAcking}},
		{"an archive that is stopped", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: "HA-ARCHIVE-GAP", Text: "it has a gap"}}
		}, api.HealthDegraded, []string{"HA-ARCHIVE-GAP", "HA-RECOVERY-POINT"}},
		{"binary logs that are kept", func(in *Input) {
			in.Reports["a3"].Report.Problems = []raftfsm.Problem{{Code: "HA-BINLOGS-KEPT", Text: "n2 lacks some"}}
		}, api.HealthOK, []string{"HA-BINLOGS-KEPT"}},
		{"two nodes", func(in *Input) {
			in.State.Members, in.State.Ackers = in.State.Members[:2], in.State.Ackers[:1]
			in.Raft, in.Reports["a1"].Report.Attached = in.Raft[:2], []string{uuid2}
		}, api.HealthOK, []string{coded.CodeNoWitness}},
		{"two nodes and a witness", func(in *Input) {
			w := &in.State.Members[2]
			w.Witness, w.ServerUUID, w.MySQLHost = true, "", ""
			in.State.Ackers, in.Reports["a1"].Report.Attached = in.State.Ackers[:1], []string{uuid2}
			in.Reports["a3"] = Seen{Report: &raftfsm.Report{Mysqld: raftfsm.MysqldNone}}
		}, api.HealthOK, nil},
		{"witness down", func(in *Input) {
			in.State.Members[2].Witness, in.State.Ackers = true, in.State.Ackers[:1]
			delete(in.Reports, "a3")
		}, api.HealthDegraded, []string{coded.CodeAgentDown}},
		{"one node", func(in *Input) {
			in.State.Members, in.State.Ackers, in.State.K, in.Raft = in.State.Members[:1], nil, 0, in.Raft[:1]
		}, api.HealthOK, []string{coded.CodeSingle}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			st := statusOf(tt.change)
			var codes []string
			for _, i := range st.Issues {
				codes = append(codes, i.Code)
				if i.Text == "" || i.Severity == "" {
					t.Errorf("issue without text or severity: %+v", i)
				}
			}
			if st.Health != tt.health || !slices.Equal(codes, tt.issues) {
				t.Errorf("health %s, issues %v; want %s, %v\n%+v", st.Health, codes, tt.health, tt.issues, st.Issues)
			}
		})
	}
}

func TestStatusNodes(t *testing.T) {
	st := statusOf(func(in *Input) {
		silence(in, "a3", time.Minute)
		in.Reports["a1"].Report.Dumps = nil
		in.State.Checkpoints = []raftfsm.Checkpoint{{Node: "a3", Set: gtid.MustParse(uuid1 + ":1-7")}}
		in.Raft = append(in.Raft, api.RaftServer{ID: "a9"})
	})
	if len(st.Nodes) != 4 {
		t.Fatalf("%d nodes", len(st.Nodes))
	}
	primary, replica, lost, leaving := st.Nodes[0], st.Nodes[1], st.Nodes[2], st.Nodes[3]
	if primary.Role != "primary" || primary.ReadOnly || primary.LagSeconds != nil || primary.MySQL != "10.0.0.1:3306" || primary.Raft != "voter" {
		t.Errorf("primary: %+v", primary)
	}
	if replica.Role != "replica" || !replica.ReadOnly || replica.LagSeconds == nil || !replica.Acker || !replica.Attached || replica.Raft != "leader" {
		t.Errorf("replica: %+v", replica)
	}
	if lost.Agent != "down" || lost.Mysqld != raftfsm.MysqldDown || lost.SeenMS != 60000 || lost.GTIDExecuted != uuid1+":1-10" {
		t.Errorf("lost: %+v", lost)
	}
	if leaving.Role != "leaving" || leaving.Raft != "nonvoter" {
		t.Errorf("leaving: %+v", leaving)
	}
	if st.Coordinator != "n2" || st.Primary != "n1" || !slices.Equal(st.AckSet, []string{"n2", "n3"}) || st.AcksWanted != 1 {
		t.Errorf("status: %+v", st)
	}
}

// The advice names the hosts that are needed to close the epoch (R1).
func TestStatusNamesHostsToStart(t *testing.T) {
	for _, tt := range []struct {
		silent []raftfsm.NodeID
		k      int
		next   string
	}{
		{[]raftfsm.NodeID{"a1"}, 1, "wait: a new primary is being chosen"},
		{[]raftfsm.NodeID{"a1", "a3"}, 1, "start n1, or n3"},
		{[]raftfsm.NodeID{"a1"}, 0, "start n1: only it has every acknowledged row"},
	} {
		st := statusOf(func(in *Input) {
			in.State.Phase, in.State.K = raftfsm.PhaseRevoke, tt.k
			for _, id := range tt.silent {
				delete(in.Reports, id)
			}
		})
		if i := st.Issues[0]; i.Code != coded.CodeNoPrimary || i.Next != tt.next {
			t.Errorf("silent %v: %+v, want next %q", tt.silent, i, tt.next)
		}
		reported := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeCannotClose && i.Next == tt.next })
		if reported != strings.HasPrefix(tt.next, "start") {
			t.Errorf("silent %v: %+v", tt.silent, st.Issues)
		}
	}
}

// The primary of an epoch that is being closed is shown only while it accepts writes.
func TestStatusPrimaryInRevoke(t *testing.T) {
	revoke := func(in *Input) { in.State.Phase = raftfsm.PhaseRevoke }
	if st := statusOf(revoke); st.Primary != "n1" || st.Health != api.HealthDegraded {
		t.Errorf("serving: %q %s", st.Primary, st.Health)
	}
	st := statusOf(func(in *Input) { revoke(in); in.Reports["a1"].Report.SuperReadOnly = true })
	if st.Primary != "" || st.Health != api.HealthNoPrimary || st.Nodes[0].Role != "replica" {
		t.Errorf("sealed: %q %s %s", st.Primary, st.Health, st.Nodes[0].Role)
	}
}

// Every problem that an agent reports comes with advice.
func TestProblemsHaveAdvice(t *testing.T) {
	for _, code := range append([]string{"HA-SYNC-BINLOG", "HA-ARCHIVE-GAP", "HA-VIP-NOT-SERVED"}, raftfsm.DiskProblems...) {
		st := statusOf(func(in *Input) { in.Reports["a2"].Report.Problems = []raftfsm.Problem{{Code: code, Text: "x"}} })
		if len(st.Issues) == 0 || st.Issues[0].Next == "" || strings.Contains(st.Issues[0].Next, "NODE") {
			t.Errorf("%s: %+v", code, st.Issues)
		}
		if slices.Contains(raftfsm.DiskProblems, code) == st.HealthyApartFromBackups() {
			t.Errorf("%s: %s", code, st.Health)
		}
	}
}

// Clients that use the virtual IP are refused although everything else is healthy.
func TestStatusOfUnservedVirtualIP(t *testing.T) {
	for id, want := range map[raftfsm.NodeID]api.Health{"a1": api.HealthDegraded, "a2": api.HealthOK} {
		st := statusOf(func(in *Input) {
			in.Reports[id].Report.Problems = []raftfsm.Problem{{Code: coded.CodeVIPNotServed, Text: "x"}}
		})
		if st.Health != want {
			t.Errorf("on %s: %s, want %s", id, st.Health, want)
		}
	}
}

// While some agents run an older release, the status reports that new features are disabled.
func TestStatusOfMixedReleases(t *testing.T) {
	state := raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}}}
	reports := map[raftfsm.NodeID]Seen{"a": {Report: &raftfsm.Report{Level: raftfsm.LevelCurrent}}, "b": {Report: &raftfsm.Report{}}}
	said := func() string {
		for _, i := range Build(Input{State: state, Reports: reports}).Issues {
			if i.Code == coded.CodeMixedReleases {
				return i.Text
			}
		}
		return ""
	}
	if got := said(); !strings.Contains(got, "n2 run an older release") {
		t.Errorf("one is older: %q", got)
	}
	delete(reports, "b")
	if got := said(); !strings.Contains(got, "n2 have not reported their release") {
		t.Errorf("one is away: %q", got)
	}
	state.Level = raftfsm.LevelCurrent
	if got := said(); got != "" {
		t.Errorf("in force: %q", got)
	}
}

// An empty member that cannot be provisioned is reported, with advice, until the cause is fixed.
func TestStatusOfUnprovisionedMember(t *testing.T) {
	leaves := raftfsm.EngineReport{Engine: raftfsm.EngineClone, SkippedTables: "shop.log (MyISAM)"}
	unlogged := raftfsm.EngineReport{Engine: raftfsm.EngineReplay, Unavailable: "some data may be in no binary log"}
	purged := func(in *Input) {
		in.Reports["a1"].Report.Engines = []raftfsm.EngineReport{leaves}
		in.Reports["a1"].Report.Purged = gtid.MustParse(uuid1 + ":1-3")
	}
	for name, tc := range map[string]struct {
		change func(*Input)
		next   string // of HA-NOT-FILLED; empty: there is none
	}{
		"rows that CLONE leaves behind":     {func(*Input) {}, "convert these tables to InnoDB (ALTER TABLE … ENGINE=InnoDB on n1), or install xtrabackup on n1 and n3"},
		"the same, and the logs are purged": {purged, "convert these tables to InnoDB (ALTER TABLE … ENGINE=InnoDB on n1), or install xtrabackup on n1 and n3"},
		"another version": {func(in *Input) {
			in.Reports["a1"].Report.Version, in.Reports["a1"].Report.Engines = "9.7.4", []raftfsm.EngineReport{unlogged}
			in.Reports["a3"].Report.Version = "8.4.3"
		}, "install the MySQL version of n1 on n3"},
		"the logs hold all":                      {func(in *Input) { in.Reports["a1"].Report.Engines = []raftfsm.EngineReport{leaves} }, ""},
		"a copy can be made":                     {func(in *Input) { in.Reports["a1"].Report.Engines = []raftfsm.EngineReport{unlogged} }, ""},
		"a replica that can be copied is giving": {func(in *Input) { in.Reports["a2"].Report.BackupRunning = true }, ""},
		"a tool that copies all tables": {func(in *Input) {
			for _, seen := range in.Reports {
				seen.Report.Engines = append(seen.Report.Engines, raftfsm.EngineReport{Engine: raftfsm.EngineXtraBackup})
			}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			st := statusOf(func(in *Input) {
				in.State.Ackers = in.State.Ackers[:1]
				in.Reports["a1"].Report.Engines = []raftfsm.EngineReport{leaves, unlogged}
				in.Reports["a2"].Report.Engines = []raftfsm.EngineReport{leaves}
				r := in.Reports["a3"].Report
				r.Blank, r.Executed, r.Replica = true, gtid.Set{}, nil
				tc.change(in)
			})
			var codes []string
			next := ""
			for _, i := range st.Issues {
				codes = append(codes, i.Code)
				if i.Code == coded.CodeNotFilled {
					next = i.Next
				}
			}
			if next != tc.next || slices.Contains(codes, coded.CodeNotReplicating) != (tc.next == "") || st.Health != api.HealthDegraded {
				t.Errorf("%s, next %q, want %q: %+v", st.Health, next, tc.next, st.Issues)
			}
		})
	}
}

// Enabling acknowledgements restarts the I/O thread, which must not degrade the cluster.
func TestReplicaThatConnects(t *testing.T) {
	connecting := func(err string) func(*Input) {
		return func(in *Input) {
			c := in.Reports["a2"].Report.Replica
			c.IORunning, c.IOWanted, c.IOError = false, true, err
		}
	}
	if st := statusOf(func(in *Input) { connecting("")(in); in.Reports["a2"].Report.Replica.SQLRunning = false }); st.Health != api.HealthDegraded {
		t.Errorf("with a stopped SQL thread: %s", st.Health)
	}
	if st := statusOf(connecting("")); st.Health != api.HealthOK || !slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeNotAcking && i.Node == "n2" }) {
		t.Errorf("%s: %+v", st.Health, st.Issues)
	}
	if st := statusOf(connecting("2003 Can't connect")); st.Health != api.HealthDegraded {
		t.Errorf("%s: %+v", st.Health, st.Issues)
	}
}

// Leaving the ack set restarts the I/O thread too. That clears its error, but repairs nothing.
func TestRestartedReceiverIsNotYetHealthy(t *testing.T) {
	for name, change := range map[string]func(*Input){
		"leaving the ack set": func(in *Input) {
			in.View = viewOf(in.Reports)
			in.View.Node("a3").Detached = in.State.Policy.AckerGone
		},
		"outside the ack set": func(in *Input) { in.State.Ackers = in.State.Ackers[:1] },
	} {
		for running, want := range map[bool]api.Health{true: api.HealthOK, false: api.HealthDegraded} {
			st := statusOf(func(in *Input) {
				change(in)
				in.Reports["a3"].Report.Replica.IORunning = running
			})
			if st.Health != want {
				t.Errorf("%s, receiver running %t: %s, %+v", name, running, st.Health, st.Issues)
			}
		}
	}
}

// mysqld starts without its replication threads. That is part of a planned restart, and no fault of the network.
func TestReceiverThatIsNotStartedYet(t *testing.T) {
	for ioError, planned := range map[string]bool{"": true, "13117 Fatal error": false} {
		st := statusOf(func(in *Input) {
			r := in.Reports["a3"].Report
			r.Restart = raftfsm.Restarted
			r.Replica.IORunning, r.Replica.IOWanted, r.Replica.SQLRunning, r.Replica.IOError = false, false, false, ioError
		})
		i := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeNotReplicating })
		if i < 0 || st.InProgress(st.Issues[i]) != planned || st.Health != api.HealthDegraded {
			t.Errorf("error %q: %s, %+v, progress %+v", ioError, st.Health, st.Issues, st.Progress)
		}
	}
}

// A replica outside a full ack set is no issue.
func TestStatusOfASpare(t *testing.T) {
	for _, limited := range []bool{true, false} {
		st := statusOf(func(in *Input) {
			const uuid = "44444444-4444-4444-4444-444444444444"
			in.State.Flavor.OneAck, in.State.Policy.Acks = limited, 1
			in.State.Members = append(in.State.Members, raftfsm.Member{ID: "a4", Name: "n4", ServerUUID: uuid})
			spare, channel := *in.Reports["a3"].Report, *in.Reports["a3"].Report.Replica
			channel.Ack, channel.AckWanted = false, false
			spare.ServerUUID, spare.Replica = uuid, &channel
			in.Reports["a4"] = Seen{Report: &spare}
		})
		if (len(st.Issues) == 0) != limited || st.Health != api.HealthOK {
			t.Errorf("limited %v: %s, %+v", limited, st.Health, st.Issues)
		}
	}
}

func TestUsualCauseOfErrantTransactions(t *testing.T) {
	former := func(server uint32, lossy bool) []raftfsm.EpochRecord {
		return []raftfsm.EpochRecord{{Epoch: 3, UUID: gtid.ServerIDUUID(server), Lossy: lossy}, {Epoch: 4, Primary: "a1", UUID: uuid1}}
	}
	const write, lost = "ignores read_only", "lost in a failover"
	for name, tc := range map[string]struct {
		errant  string
		history []raftfsm.EpochRecord
		ends    string
	}{
		"without domains":            {uuid3 + ":1-2", nil, ":1-2"},
		"its own":                    {"0-3-11", nil, write},
		"its own, after a handover":  {"0-3-11", former(3, false), write},
		"its own, after a loss":      {"0-3-11", former(3, true), lost},
		"another's":                  {"0-2-11", nil, "11"},
		"another's, after that loss": {"0-2-11", former(2, true), lost},
	} {
		st := statusOf(func(in *Input) {
			r := in.Reports["a3"].Report
			r.ServerUUID, r.Executed = gtid.ServerIDUUID(3), r.Executed.Union(gtid.MustParse(tc.errant))
			in.State.History = tc.history
		})
		if text := issueOf(st, coded.CodeErrant).Text; !strings.HasSuffix(text, tc.ends) {
			t.Errorf("%s: %q", name, text)
		}
	}
}

// The coordinator was elected after the former primary had fallen silent, so it has no report of that node.
func TestFormerPrimaryThatHasRejoinedIsAReplica(t *testing.T) {
	for had, warned := range map[string]bool{uuid1 + ":1-5": true, uuid1 + ":1-6": false} {
		st := statusOf(func(in *Input) {
			in.State.History = []raftfsm.EpochRecord{{Epoch: 3, Primary: "a3", UUID: uuid3}, {Epoch: 4, Primary: "a1", UUID: uuid1}}
			in.State.Floor, in.State.Checkpoints = gtid.MustParse(uuid1+":1-5"), []raftfsm.Checkpoint{{Node: "a3", Set: gtid.MustParse(had)}}
			in.Reports["a1"].Report.Dumps = []string{uuid2}
			delete(in.Reports, "a3")
		})
		if text := issueOf(st, coded.CodeNodeDown).Text; text == "" || strings.Contains(text, "It was the primary") != warned {
			t.Errorf("with %s: %q", had, text)
		}
	}
}
