// Package metrics exports Prometheus metrics for a node and, on the coordinator, for the cluster. One table defines
// both the exported metrics and docs/reference/metrics.md. It is in table.go. The router's metrics are in package
// router, and the alert rules in the directory deploy.
package metrics

import (
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"ha/api"
	"ha/backup"
	"ha/raftfsm"
)

// maxScrapes limits concurrent scrapes.
const maxScrapes = 4

// Input is the in-memory data for one scrape.
type Input struct {
	Node    string // the node's name
	Version string // the agent's version
	Role    string // the role that is reported to load balancers
	Epoch   uint64 // from this node's copy of the state
	Raft    Raft
	Witness bool
	// Report is the node's latest report, or nil.
	Report *raftfsm.Report
	// Backups counts the backups taken since the agent started.
	Backups backup.DonorStats
	// Archive is true if this node archives binary logs, and ArchiveFails if archiving is failing.
	Archive, ArchiveFails bool
	// Cluster holds the cluster-wide values. It is set only on the coordinator, so that only one agent exports them.
	Cluster *Cluster
}

// Raft is the node's Raft status.
type Raft struct {
	Leader  bool // a leader is known
	Leads   bool
	Voter   bool
	Full    bool // the disk is full
	Term    uint64
	Applied uint64 // index of the last applied log entry
}

// Cluster holds the values for the cluster-wide metrics, which only the coordinator exports.
type Cluster struct {
	Status api.Status
	Copies int // rebuilds in progress
	// Failed counts consecutive failed rebuilds by node name.
	Failed map[string]int
}

// Exporter serves the metrics to Prometheus.
type Exporter struct {
	input    func() Input
	descs    []*prometheus.Desc // in the order of Table
	outages  *prometheus.HistogramVec
	registry *prometheus.Registry
}

// New returns an Exporter. It calls input for each scrape, and input must not block.
func New(input func() Input) *Exporter {
	e := &Exporter{input: input, registry: prometheus.NewRegistry()}
	for _, m := range Table {
		e.descs = append(e.descs, prometheus.NewDesc(m.Name, m.Help, m.Labels, nil))
		if m.Name == outageName {
			e.outages = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: m.Name, Help: m.Help, Buckets: outageBuckets}, m.Labels)
		}
	}
	for _, kind := range []string{kindFailover, kindSwitchover} { // export zeros, so that the first change shows as an increase
		e.outages.WithLabelValues(kind)
	}
	e.registry.MustRegister(e, e.outages, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), collectors.NewGoCollector())
	return e
}

// Outage records a primary change and the duration of its write outage.
func (e *Exporter) Outage(took time.Duration, switchover bool) {
	kind := kindFailover
	if switchover {
		kind = kindSwitchover
	}
	e.outages.WithLabelValues(kind).Observe(took.Seconds())
}

// Handler returns the HTTP handler for scrapes.
func (e *Exporter) Handler(log *slog.Logger) http.Handler {
	return promhttp.HandlerFor(e.registry, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxScrapes})
}

// Describe implements prometheus.Collector.
func (e *Exporter) Describe(to chan<- *prometheus.Desc) {
	for i, m := range Table {
		if m.values != nil {
			to <- e.descs[i]
		}
	}
}

// Collect implements prometheus.Collector.
func (e *Exporter) Collect(to chan<- prometheus.Metric) {
	in := e.input()
	for i, m := range Table {
		if m.values == nil {
			continue
		}
		kind := prometheus.GaugeValue
		if m.Type == Counter {
			kind = prometheus.CounterValue
		}
		put := func(v float64, labels ...string) {
			if slices.Contains(m.Labels, "node") && len(labels) < len(m.Labels) {
				labels = append([]string{in.Node}, labels...)
			}
			to <- prometheus.MustNewConstMetric(e.descs[i], kind, v, labels...)
		}
		m.values(&in, put)
	}
}
