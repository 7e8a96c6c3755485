package raftfsm

import (
	"strings"
	"testing"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// healthyThree returns the primary a with two equal replicas, b and c.
func healthyThree(t *testing.T) (State, View) {
	s, v := replicated(t)
	s.Members, v.Nodes = s.Members[:3], v.Nodes[:3]
	a, b := v.Nodes[0].Report, v.Nodes[1].Report
	a.Token.Epoch, a.LeaseEpoch, a.ClusterOnDisk, b.ClusterOnDisk = s.Epoch, s.Epoch, s.Cluster, s.Cluster
	c, channel := *b, *b.Replica
	c.Node, c.ServerUUID, c.Replica = "c", uuidC, &channel
	v.Nodes[2].Report = &c
	v.Nodes[0].Seen = 9
	return s, v
}

// TestFitness has a row for each kind of unfit server, with a verdict for every use: the
// code without its "HA-", or "-" for fit. A new use fails every row until it has a verdict.
func TestFitness(t *testing.T) {
	type change func(s *State, primary, b *Report)
	says := func(code string) change {
		return func(_ *State, _, b *Report) { b.Problems = []Problem{{Code: code}} }
	}
	broken := func(code string, lost bool) change {
		return func(s *State, _, _ *Report) {
			s.Break = &Break{ID: "1", Code: code, Lost: lost, Outdated: []Acker{{Node: "b", ServerUUID: uuidB}}}
		}
	}
	columns := []Use{UseAck, UsePromote, UseCutover, UseDonate, UseBackup, UseArchive, UseReplace, UseOverwrite}
	for _, row := range []struct {
		name   string
		member NodeID
		change change
		want   string
	}{
		{"healthy", "b", func(*State, *Report, *Report) {}, "- - - - - - - -"},
		{"the primary", "a", func(*State, *Report, *Report) {}, "IS-PRIMARY - - - - - IS-PRIMARY IS-PRIMARY"},
		{"its receiver restarts", "b", func(_ *State, _, b *Report) { b.Replica.IORunning = false }, "- - - - - - - -"},
		{"filtered", "b", says(coded.CodeFilter), "FILTER FILTER FILTER UNVERIFIED FILTER FILTER - -"},
		{"a filtered primary", "a", func(_ *State, a, _ *Report) { a.Problems = []Problem{{Code: coded.CodeFilter}} },
			"IS-PRIMARY - - - - - IS-PRIMARY IS-PRIMARY"},
		{"a filtered receiver", "b", func(s *State, _, b *Report) {
			s.External, b.Problems = &ExternalSource{Receiver: "b"}, []Problem{{Code: coded.CodeFilter}}
		}, "IS-PRIMARY FILTER FILTER UNVERIFIED FILTER FILTER IS-PRIMARY IS-PRIMARY"},
		{"skips errors", "b", says("HA-SKIP-ERRORS"), "- - - UNVERIFIED SKIP-ERRORS SKIP-ERRORS - -"},
		{"idempotent", "b", says("HA-EXEC-MODE"), "- - - UNVERIFIED EXEC-MODE EXEC-MODE - -"},
		{"delayed", "b", says(coded.CodeDelay), "DELAY - DELAY - - - - -"},
		{"unverified", "b", says(coded.CodeUnverified), "UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED - UNVERIFIED"},
		{"stopped by a conflict", "b", func(_ *State, _, b *Report) {
			b.Suspicion, b.Replica.SQLRunning, b.Replica.SQLError = "error 1062", false, "1062 duplicate"
		}, "- NOT-FOLLOWING NOT-FOLLOWING NOT-FOLLOWING NOT-FOLLOWING - - UNVERIFIED"},
		{"past a conflict", "b", func(_ *State, _, b *Report) { b.Suspicion = "error 1062" }, "- UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED - - UNVERIFIED"},
		{"delayed, and past a conflict", "b", func(_ *State, _, b *Report) {
			b.Suspicion, b.Problems = "error 1062", []Problem{{Code: coded.CodeDelay}}
		},
			"DELAY UNVERIFIED DELAY UNVERIFIED UNVERIFIED - - UNVERIFIED"},
		{"started unverified", "b", func(s *State, _, b *Report) {
			s.Members[1].NoPromote, b.Problems = true, []Problem{{Code: coded.CodeUnverified}}
		}, "UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED UNVERIFIED - UNVERIFIED"},
		{"not durable", "b", says("HA-SYNC-BINLOG"), "SYNC-BINLOG - - - - - - -"},
		{"keeps clients out", "b", says("HA-OFFLINE-MODE"), "- OFFLINE-MODE OFFLINE-MODE - - - - -"},
		{"refuses writes", "b", says("HA-REFUSES-WRITES"), "- REFUSES-WRITES REFUSES-WRITES - - - - -"},
		{"without semi-sync", "b", says("HA-NO-SEMISYNC"), "NO-SEMISYNC NO-SEMISYNC NO-SEMISYNC - - - - -"},
		{"cannot open a tablespace", "b", func(_ *State, _, b *Report) { b.Problems = []Problem{{Code: coded.CodeTablespace, Text: "x"}} },
			"- TABLESPACE TABLESPACE TABLESPACE TABLESPACE - - -"},
		{"nor can the primary", "b", func(_ *State, a, b *Report) {
			a.Problems = []Problem{{Code: coded.CodeTablespace, Text: "x"}}
			b.Problems = a.Problems
		}, "- - - - - - - -"},
		{"its files were removed", "b", says(coded.CodeDataRemoved), "DATA-REMOVED DATA-REMOVED DATA-REMOVED DATA-REMOVED DATA-REMOVED DATA-REMOVED - -"},
		{"without TLS", "b", says(coded.CodeNoTLS), "- NO-TLS - - - - - -"},
		{"errant", "b", func(_ *State, _, b *Report) { b.Executed = b.Executed.Union(gtid.MustParse(uuidB + ":1")) },
			"ERRANT ERRANT ERRANT ERRANT ERRANT - - ERRANT"},
		{"its set shrank", "b", func(s *State, a, b *Report) {
			s.Checkpoints, b.Executed = []Checkpoint{{Node: "b", Set: a.Executed}}, gtid.MustParse(uuidA+":1-50")
		}, "- GTID-SHRUNK GTID-SHRUNK GTID-SHRUNK GTID-SHRUNK - - -"},
		{"numbers issued twice", "b", broken(coded.CodeGTIDReset, false), "GTID-RESET GTID-RESET GTID-RESET GTID-RESET GTID-RESET GTID-RESET - -"},
		{"a reset that is not recorded yet", "b", func(_ *State, a, _ *Report) {
			a.Integrity = &Integrity{Break: &Break{ID: "1", Code: coded.CodeGTIDReset}}
		},
			"GTID-RESET GTID-RESET GTID-RESET GTID-RESET GTID-RESET GTID-RESET - NEEDED"},
		{"missed an import", "b", broken(coded.CodeUnlogged, false), "UNLOGGED UNLOGGED UNLOGGED UNLOGGED UNLOGGED UNLOGGED - -"},
		{"holds an import that was given up", "b", broken(coded.CodeUnlogged, true), "UNLOGGED UNLOGGED UNLOGGED UNLOGGED UNLOGGED UNLOGGED NEEDED NEEDED"},
		{"a primary that is loading", "a", func(_ *State, a, _ *Report) { a.Integrity = &Integrity{Loading: "session 7"} },
			"IS-PRIMARY - - LOADING LOADING - IS-PRIMARY IS-PRIMARY"},
		{"lacks a schema", "b", func(_ *State, a, _ *Report) { a.Integrity = &Integrity{Gaps: []Gap{{Node: "b"}}} },
			"- UNLOGGED UNLOGGED UNLOGGED UNLOGGED - - -"},
		{"its primary filters its log", "b", func(_ *State, a, _ *Report) { a.Problems = []Problem{{Code: coded.CodeBinlogFilter}} },
			"- - - BINLOG-FILTER BINLOG-FILTER - - NEEDED"},
		{"it filters its own log", "b", func(_ *State, _, b *Report) { b.Problems = []Problem{{Code: coded.CodeBinlogFilter, Text: "x"}} },
			"- BINLOG-FILTER - - - BINLOG-FILTER - -"},
		{"data of another cluster", "b", func(_ *State, _, b *Report) { b.ClusterOnDisk = "other" }, "- - - - - - UNVERIFIED -"},
		{"down", "b", func(_ *State, _, b *Report) { b.Mysqld = MysqldDown }, "SILENT SILENT SILENT SILENT SILENT SILENT - -"},
		{"being rebuilt", "b", func(s *State, _, _ *Report) { s.Rebuilds = []Rebuild{{Recipient: "b", Donor: "a"}} },
			"REBUILDING REBUILDING REBUILDING REBUILDING REBUILDING - - -"},
		{"a follower", "b", func(s *State, _, _ *Report) { s.Members[1].Follower, s.Members[1].NoPromote = true, true },
			"NO-PROMOTE NO-PROMOTE NO-PROMOTE - - - - -"},
		{"a witness", "b", func(s *State, _, _ *Report) { s.Members[1].Witness = true }, strings.Repeat("NO-DATA ", 8)},
	} {
		t.Run(row.name, func(t *testing.T) {
			s, v := healthyThree(t)
			row.change(&s, v.Nodes[0].Report, v.Nodes[1].Report)
			want := map[Use]string{}
			for i, verdict := range strings.Fields(row.want) {
				want[columns[i]] = verdict
			}
			for _, use := range Uses {
				no := Fitness(&s, &v, row.member, use)
				got := "-"
				if no.Code != "" {
					got = strings.TrimPrefix(no.Code, "HA-")
				}
				if got != want[use] || no.Code != "" && !strings.HasPrefix(no.Text, string(row.member)+" ") {
					t.Errorf("%s: %s (%s), want %q", use, got, no.Text, want[use])
				}
			}
		})
	}
}

func TestPromotionKeepsLogins(t *testing.T) {
	s, v := healthyThree(t)
	lockedOut := []Problem{{Code: coded.CodeLoginPlugin, Text: "account shop@% cannot log in"}}
	v.Nodes[1].Report.Problems = lockedOut
	v.Nodes[0].Report.Level = levelBreaks - 1
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != "" {
		t.Errorf("beside a primary whose agent does not check logins: %+v", no)
	}
	v.Nodes[0].Report.Level = LevelCurrent
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != coded.CodeLoginPlugin {
		t.Errorf("promotion of a server that locks an account out: %+v", no)
	}
	if no := Fitness(&s, &v, "b", UseAck); no.Code != "" {
		t.Errorf("it may not acknowledge: %+v", no)
	}
	v.Nodes[0].Report.Problems = lockedOut
	if no := Fitness(&s, &v, "b", UsePromote); no.Code != "" {
		t.Errorf("the account cannot log in to the primary either: %+v", no)
	}
}

func TestArchiveSources(t *testing.T) {
	s := &mariaCluster(t, "   ").m.State
	if got := memberIDs(ArchiveSources(s, true)); len(got) != 1 || got[0] != s.Primary {
		t.Errorf("a replica's log may lack the rows of a skipped transaction, but the sources are %v", got)
	}
	if got := memberIDs(ArchiveSources(s, false)); len(got) != 3 {
		t.Errorf("every log has all rows, but the sources are %v", got)
	}
}
