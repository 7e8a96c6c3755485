package metrics

import (
	"math"
	"time"

	"ha/agent/monitor/web"
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Type is a Prometheus metric type.
type Type string

// The metric types that ha uses.
const (
	Gauge     Type = "gauge"
	Counter   Type = "counter"
	Histogram Type = "histogram"
)

// Metric describes one metric. A published name must never change.
type Metric struct {
	Name   string
	Type   Type
	Help   string
	Labels []string
	// values emits the metric's current samples; the `node` label defaults to this node's name.
	// values is nil for the outage histogram, which is updated at each change of primary.
	values values
}

type (
	values = func(in *Input, put emit)
	emit   = func(v float64, labels ...string)
)

// Group is a set of related metrics.
type Group struct {
	Title string
	// Text describes which agents export the metrics.
	Text    string
	Metrics []Metric
}

const (
	outageName     = "ha_outage_seconds"
	kindFailover   = "failover"
	kindSwitchover = "switchover"
)

var outageBuckets = []float64{.05, .1, .2, .5, 1, 2, 5, 10, 30, 60, 300}

var (
	nodeLabel = []string{"node"}
	roles     = []string{web.RolePrimary, web.RoleReplica, web.RoleWitness, web.RoleNone}
	health    = []api.Health{api.HealthOK, api.HealthDegraded, api.HealthNoPrimary}
)

// Groups lists all metrics, grouped as in docs/reference/metrics.md.
var Groups = []Group{
	{"Node", "These metrics are available even without a quorum. A witness has no mysqld metrics.", []Metric{
		{"ha_agent_info", Gauge, "Always 1; the labels show the agent and MySQL versions",
			[]string{"node", "version", "mysql_version"}, func(in *Input, put emit) {
				mysql := ""
				if in.Report != nil {
					mysql = in.Report.Version
				}
				put(1, in.Node, in.Version, mysql)
			}},
		{"ha_role", Gauge, "1 for the current role of the node: primary (accepts writes), replica, witness, none",
			[]string{"node", "role"}, func(in *Input, put emit) {
				for _, r := range roles {
					put(boolValue(r == in.Role), r)
				}
			}},
		{"ha_epoch", Gauge, "Latest epoch known to the node; increases by one with each primary change",
			nodeLabel, func(in *Input, put emit) { put(float64(in.Epoch)) }},
		{"ha_mysqld_up", Gauge, "Whether mysqld responds",
			nodeLabel, mysqld(func(r *raftfsm.Report, put func(float64)) { put(boolValue(r.Mysqld == raftfsm.MysqldRunning)) })},
		{"ha_commits_waiting", Gauge, "Commits that wait for acknowledgements",
			nodeLabel, running(func(r *raftfsm.Report, put func(float64)) { put(float64(r.Waiting)) })},
		{"ha_commits_waiting_seconds", Gauge, "Time that commits have been waiting without any acknowledgement",
			nodeLabel, running(func(r *raftfsm.Report, put func(float64)) { put(r.WaitingFor.Seconds()) })},
		{"ha_commits_unacknowledged_total", Counter, "Commits completed without an acknowledgement since mysqld started",
			nodeLabel, running(func(r *raftfsm.Report, put func(float64)) { put(float64(r.NoTx)) })},
		{"ha_acks_throttled", Gauge, "Whether the agent delays acknowledgements so that its replica can take over within max_takeover",
			nodeLabel, replica(func(r *raftfsm.Report, put func(float64)) { put(boolValue(raftfsm.HasProblem(r, coded.CodeThrottled))) })},
		{"ha_replication_up", Gauge,
			"Whether the replication I/O and SQL threads are both running", nodeLabel, replica(func(r *raftfsm.Report, put func(float64)) {
				put(boolValue(r.Replica.IORunning && r.Replica.SQLRunning))
			})},
		{"ha_replication_lag_seconds", Gauge, "Replication lag according to MySQL timestamps; used by /replica?lag=",
			nodeLabel, replica(func(r *raftfsm.Report, put func(float64)) { put(r.Replica.Lag.Seconds()) })},
		{"ha_replication_backlog_transactions", Gauge,
			"Transactions that a replica has received and not applied", nodeLabel, replica(func(r *raftfsm.Report, put func(float64)) {
				put(float64(r.Backlog()))
			})},
	}},
	{"Raft", "Each agent exports these metrics for its own node.", []Metric{
		{"ha_raft_leader_known", Gauge, "Whether the node knows which agent is the coordinator; if this is 0 on all nodes, there is no quorum",
			nodeLabel, func(in *Input, put emit) {
				put(boolValue(in.Raft.Leader))
			}},
		{"ha_raft_leader", Gauge, "Whether the node is the coordinator", nodeLabel, func(in *Input, put emit) { put(boolValue(in.Raft.Leads)) }},
		{"ha_raft_voter", Gauge, "Whether the node has a vote", nodeLabel, func(in *Input, put emit) { put(boolValue(in.Raft.Voter)) }},
		{"ha_raft_term", Gauge, "Current Raft term; increases with each election", nodeLabel, func(in *Input, put emit) { put(float64(in.Raft.Term)) }},
		{"ha_raft_applied_index", Gauge, "Index of the last Raft log entry that the node has applied", nodeLabel, func(in *Input, put emit) {
			put(float64(in.Raft.Applied))
		}},
		{"ha_raft_disk_full", Gauge, "Whether the agent's data_dir is out of disk space", nodeLabel, func(in *Input, put emit) {
			put(boolValue(in.Raft.Full))
		}},
	}},
	{"Disks, copies, backups, the archive and virtual IPs",
		"Each agent exports these metrics for its own node. Unknown values and unconfigured features are omitted.", []Metric{
			{"ha_data_bytes", Gauge, "Size of the MySQL data that a rebuild would copy from this node",
				nodeLabel, size(func(r *raftfsm.Report) int64 { return r.DataSize })},
			{"ha_disk_free_bytes", Gauge, "Free space on the file system of the MySQL data directory",
				nodeLabel, size(func(r *raftfsm.Report) int64 { return r.DiskFree })},
			{"ha_old_data_bytes", Gauge, "Disk space still used by old data that rebuilds replaced",
				nodeLabel, mysqld(func(r *raftfsm.Report, put func(float64)) { put(float64(r.OldData)) })},
			{"ha_copy_done_bytes", Gauge, "Bytes received so far by the running rebuild of this node",
				nodeLabel, copying(func(r *raftfsm.RebuildReport) int64 { return r.Bytes })},
			{"ha_copy_size_bytes", Gauge, "Estimated total size of the running rebuild of this node",
				nodeLabel, copying(func(r *raftfsm.RebuildReport) int64 { return r.Total })},
			{"ha_backups_total", Counter, "Backups taken from this node since its agent was started, by result: done, failed",
				[]string{"node", "result"}, func(in *Input, put emit) {
					if !in.Witness {
						put(float64(in.Backups.Done), "done")
						put(float64(in.Backups.Failed), "failed")
					}
				}},
			{"ha_backup_last_timestamp_seconds", Gauge, "Completion time of the last successful backup of this node since its agent started",
				nodeLabel, func(in *Input, put emit) { stamp(in.Backups.Last, put) }},
			{"ha_archive_up", Gauge, "Whether binary log archiving is working", nodeLabel, func(in *Input, put emit) {
				if in.Archive {
					put(boolValue(!in.ArchiveFails))
				}
			}},
			{"ha_archive_last_timestamp_seconds", Gauge, "Commit time of the newest archived transaction", nodeLabel, func(in *Input, put emit) {
				if in.Report != nil {
					stamp(in.Report.Archived, put)
				}
			}},
			{"ha_recovery_point_timestamp_seconds", Gauge,
				"Newest moment that could be restored from this node's bucket, or else its directories, if all hosts were lost now",
				nodeLabel, func(in *Input, put emit) {
					if r := in.Report; r != nil && r.RecoveryPoint != nil {
						stamp(r.RecoveryPoint.Time, put)
					}
				}},
			{"ha_recovery_point_behind_seconds", Gauge,
				"Period whose writes would be lost with all hosts; 0 if the stored logs have every transaction", nodeLabel, func(in *Input, put emit) {
					if r := in.Report; r != nil && r.RecoveryPoint != nil && !r.RecoveryPoint.Time.IsZero() {
						put(r.RecoveryPoint.Behind.Seconds())
					}
				}},
			{"ha_vip_held", Gauge, "Whether the node holds the virtual IP", []string{"node", "address"}, func(in *Input, put emit) {
				if in.Report != nil {
					for _, v := range in.Report.VIPs {
						put(boolValue(v.Held), v.Addr)
					}
				}
			}},
		}},
	{"Primary changes",
		"Each agent counts the changes that it coordinated; sum over all agents for the cluster total. " +
			"An outage is measured from the time when the former primary was last seen alive.", []Metric{
			{outageName, Histogram, "Duration of write outages, by kind: failover, switchover", []string{"kind"}, nil},
		}},
	{"Cluster",
		"Only the coordinator exports these metrics, so that nothing is counted twice. " +
			"Their `instance` label changes with the coordinator, and they are missing without a quorum.", []Metric{
			{"ha_cluster_health", Gauge,
				"1 for the current health in `ha status`: ok, degraded, no_primary", []string{"health"}, cluster(func(c *Cluster, put emit) {
					for _, h := range health {
						put(boolValue(c.Status.Health == h), string(h))
					}
				})},
			{"ha_cluster_issue", Gauge,
				"1 for each `HA-` code currently in `ha status`, with its severity (critical, warning, info); node is empty for cluster-wide issues",
				[]string{"code", "severity", "node"}, cluster(func(c *Cluster, put emit) {
					type issue struct{ code, severity, node string }
					seen := map[issue]bool{}
					for _, i := range c.Status.Issues {
						if x := (issue{i.Code, string(i.Severity), i.Node}); !seen[x] { // an issue may appear twice with different texts
							seen[x] = true
							put(1, x.code, x.severity, x.node)
						}
					}
				})},
			{"ha_cluster_failover_seconds", Gauge, "Estimated failover time if the primary's host failed now; +Inf if no node could take over",
				nil, cluster(func(c *Cluster, put emit) {
					if v := c.Status.Verdict; v != nil && v.HostDies != nil && v.HostDies.Not == "" {
						put(v.HostDies.After)
					} else {
						put(math.Inf(1))
					}
				})},
			{"ha_cluster_paused", Gauge, "Whether automatic failover is paused", nil, cluster(func(c *Cluster, put emit) { put(boolValue(c.Status.Paused)) })},
			{"ha_cluster_acks", Gauge, "Number of replicas that currently must acknowledge each commit",
				nil, cluster(func(c *Cluster, put emit) { put(float64(c.Status.Acks)) })},
			{"ha_cluster_acks_wanted", Gauge, "Number of acknowledgements per commit that the policy requests",
				nil, cluster(func(c *Cluster, put emit) { put(float64(c.Status.AcksWanted)) })},
			{"ha_cluster_node_up", Gauge, "Whether the node's agent is sending reports",
				nodeLabel, nodes(func(n *api.NodeStatus, put emit) { put(boolValue(n.Agent == "up"), n.Name) })},
			{"ha_cluster_node_acknowledges", Gauge, "Whether the primary currently counts this replica's semi-sync acknowledgements",
				nodeLabel, nodes(func(n *api.NodeStatus, put emit) {
					if n.Role != "witness" && n.Role != "primary" {
						put(boolValue(n.Attached), n.Name)
					}
				})},
			{"ha_cluster_node_lag_seconds", Gauge, "Age of the oldest transaction of the primary that the replica lacks; absent while it is not replicating",
				nodeLabel, nodes(func(n *api.NodeStatus, put emit) {
					if n.LagSeconds != nil {
						put(*n.LagSeconds, n.Name)
					}
				})},
			{"ha_cluster_node_lag_transactions", Gauge,
				"Transactions that the primary has executed and the replica has not", nodeLabel, nodes(func(n *api.NodeStatus, put emit) {
					if n.Missing != nil {
						put(float64(*n.Missing), n.Name)
					}
				})},
			{"ha_cluster_node_takeover_seconds", Gauge,
				"Estimated time for the replica to become the primary; +Inf if it cannot", nodeLabel, nodes(func(n *api.NodeStatus, put emit) {
					switch {
					case n.TakeoverSeconds != nil:
						put(*n.TakeoverSeconds, n.Name)
					case n.TakeoverNot != "":
						put(math.Inf(1), n.Name)
					}
				})},
			{"ha_cluster_copies", Gauge,
				"Number of data copies in progress between nodes", nil, cluster(func(c *Cluster, put emit) { put(float64(c.Copies)) })},
			{"ha_cluster_node_copies_failed", Gauge, "Number of consecutive failed rebuilds of the node", nodeLabel, cluster(func(c *Cluster, put emit) {
				for name, n := range c.Failed {
					put(float64(n), name)
				}
			})},
		}},
}

// Table has the metrics of all groups.
var Table = func() (all []Metric) {
	for _, g := range Groups {
		all = append(all, g.Metrics...)
	}
	return all
}()

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func stamp(t time.Time, put emit) {
	if !t.IsZero() {
		put(float64(t.UnixMilli()) / 1000)
	}
}

// mysqld builds a metric that is exported by every node with a mysqld, whether or not mysqld responds.
func mysqld(get func(r *raftfsm.Report, put func(float64))) values {
	return func(in *Input, put emit) {
		if in.Report != nil && !in.Witness {
			get(in.Report, func(v float64) { put(v) })
		}
	}
}

func running(get func(r *raftfsm.Report, put func(float64))) values {
	return mysqld(func(r *raftfsm.Report, put func(float64)) {
		if r.Mysqld == raftfsm.MysqldRunning {
			get(r, put)
		}
	})
}

// replica builds a metric that only replicas export. A primary omits it even if it still has a replication channel.
func replica(get func(r *raftfsm.Report, put func(float64))) values {
	of := running(func(r *raftfsm.Report, put func(float64)) {
		if r.Replica != nil {
			get(r, put)
		}
	})
	return func(in *Input, put emit) {
		if in.Role != web.RolePrimary {
			of(in, put)
		}
	}
}

// size builds a size metric that is omitted while the size is unknown.
func size(get func(r *raftfsm.Report) int64) values {
	return mysqld(func(r *raftfsm.Report, put func(float64)) {
		if n := get(r); n > 0 {
			put(float64(n))
		}
	})
}

func copying(get func(r *raftfsm.RebuildReport) int64) values {
	return mysqld(func(r *raftfsm.Report, put func(float64)) {
		if c := r.Rebuild; c != nil && !c.Done && c.Err == "" {
			put(float64(get(c)))
		}
	})
}

func cluster(get func(c *Cluster, put emit)) values {
	return func(in *Input, put emit) {
		if in.Cluster != nil {
			get(in.Cluster, put)
		}
	}
}

func nodes(get func(n *api.NodeStatus, put emit)) values {
	return cluster(func(c *Cluster, put emit) {
		for i := range c.Status.Nodes {
			get(&c.Status.Nodes[i], put)
		}
	})
}
