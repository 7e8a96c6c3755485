package metrics

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"ha/agent/monitor/web"
	"ha/api"
	"ha/backup"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func scrape(t *testing.T, e *Exporter) string {
	t.Helper()
	w := httptest.NewRecorder()
	e.Handler(slog.New(slog.DiscardHandler)).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusOK {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func set(t *testing.T, text string) gtid.Set {
	t.Helper()
	s, err := gtid.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// busy returns the input of a replica on the coordinator's host, with a value for every metric.
func busy(t *testing.T) Input {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	lag, takeover, missing := 2.5, 1.5, uint64(7)
	return Input{Node: "db2", Version: "v1", Role: web.RoleReplica, Epoch: 3, Archive: true,
		Raft:    Raft{Leader: true, Leads: true, Voter: true, Term: 4, Applied: 99},
		Backups: backup.DonorStats{Done: 2, Failed: 1, Last: time.Unix(1700000000, 0)},
		Report: &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Version: "9.7.0", Waiting: 3, WaitingFor: 1500 * time.Millisecond, NoTx: 5,
			Executed: set(t, uuid+":1-10"), Received: set(t, uuid+":1-14"), DataSize: 1000, DiskFree: 5000, Archived: time.Unix(1700000001, 5e8),
			RecoveryPoint: &raftfsm.RecoveryPoint{Time: time.Unix(1700000001, 0), Behind: 4 * time.Second},
			Replica:       &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true, Lag: 2 * time.Second},
			VIPs:          []raftfsm.VIPReport{{Addr: "192.0.2.9", Held: true}},
			Rebuild:       &raftfsm.RebuildReport{Phase: "copy", Bytes: 10, Total: 100}},
		Cluster: &Cluster{Copies: 1, Failed: map[string]int{"db3": 2}, Status: api.Status{Health: api.HealthDegraded, Acks: 1, AcksWanted: 1,
			Nodes: []api.NodeStatus{{Name: "db1", Role: "primary", Agent: "up"}, {Name: "db2", Role: "replica", Agent: "up", Attached: true, LagSeconds: &lag, Missing: &missing, TakeoverSeconds: &takeover},
				{Name: "db3", Role: "replica", Agent: "down", TakeoverNot: "is silent"}},
			Issues: []api.Issue{{Code: "HA-LAG", Severity: api.Warning, Node: "db2", Text: "one"}, {Code: "HA-LAG", Severity: api.Warning, Node: "db2", Text: "two"}, {Code: "HA-PAUSED", Severity: api.Info}}}}}
}

func TestScrape(t *testing.T) {
	in := busy(t)
	e := New(func() Input { return in })
	e.Outage(300*time.Millisecond, false)
	got := scrape(t, e)
	for _, m := range Table {
		if !strings.Contains(got, "\n# TYPE "+m.Name+" "+string(m.Type)+"\n") {
			t.Errorf("%s is not exported", m.Name)
		}
	}
	for _, want := range []string{
		`ha_agent_info{mysql_version="9.7.0",node="db2",version="v1"} 1`, `ha_role{node="db2",role="replica"} 1`, `ha_role{node="db2",role="primary"} 0`,
		`ha_commits_waiting_seconds{node="db2"} 1.5`, `ha_replication_backlog_transactions{node="db2"} 4`, `ha_backups_total{node="db2",result="failed"} 1`,
		`ha_archive_last_timestamp_seconds{node="db2"} 1.7000000015e+09`, `ha_vip_held{address="192.0.2.9",node="db2"} 1`,
		`ha_outage_seconds_bucket{kind="failover",le="0.5"} 1`, `ha_outage_seconds_count{kind="switchover"} 0`,
		`ha_cluster_issue{code="HA-LAG",node="db2",severity="warning"} 1`, `ha_cluster_issue{code="HA-PAUSED",node="",severity="info"} 1`,
		`ha_cluster_node_takeover_seconds{node="db2"} 1.5`, `ha_cluster_node_takeover_seconds{node="db3"} +Inf`, `ha_cluster_node_lag_transactions{node="db2"} 7`,
		`ha_cluster_node_copies_failed{node="db3"} 2`, `ha_recovery_point_behind_seconds{node="db2"} 4`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no %s", want)
		}
	}
	if t.Failed() {
		t.Log(got)
	}
}

// Only the coordinator exports cluster metrics. An agent that has just started, or has no mysqld,
// exports no mysqld metrics.
func TestOmittedMetrics(t *testing.T) {
	replica, down, witness := busy(t), busy(t), busy(t)
	replica.Cluster = nil
	r := *down.Report
	r.Mysqld = raftfsm.MysqldDown
	down.Report, witness.Witness = &r, true
	for name, c := range map[string]struct {
		in  Input
		not string
	}{
		"not the coordinator": {replica, `ha_cluster_\w+`},
		"starting":            {Input{Node: "db2", Role: web.RoleNone}, `ha_(cluster|mysqld|replication|commits|data|disk|copy|archive|vip)_\w+`},
		"mysqld is down":      {down, `ha_(replication|commits)_\w+`},
		"a witness":           {witness, `ha_(mysqld|replication|commits|data|disk|backups)_\w+`},
	} {
		if found := regexp.MustCompile(`(?m)^` + c.not).FindString(scrape(t, New(func() Input { return c.in }))); found != "" {
			t.Errorf("%s: it exports %s", name, found)
		}
	}
}
