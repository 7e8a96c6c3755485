// Package metrics tells Prometheus of one agent's node and, where that agent coordinates, of the
// cluster. One table has all metrics: what is exported and docs/reference/metrics.md are both made from it.
package metrics

import (
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"ha/api"
	"ha/backup"
	"ha/raftfsm"
)

// maxScrapes is how many are answered at once; Prometheus servers ask every few seconds.
const maxScrapes = 4

// Input is what a scrape is made of. All of it is in memory.
type Input struct {
	Node    string // name
	Version string // of the agent
	Role    string // as balancers are told
	Epoch   uint64 // as far as this node's copy of the state says
	Raft    Raft
	Witness bool
	// Report is the node's last one; nil: there is none yet.
	Report *raftfsm.Report
	// Backups are those given since the agent was started.
	Backups backup.Given
	// Archive says that binary logs are archived here, ArchiveFails that it does not go on.
	Archive, ArchiveFails bool
	// Cluster is set by the agent that coordinates, and by no other: nothing is counted twice.
	Cluster *Cluster
}

// Raft is how a node's part in the group is.
type Raft struct {
	Leader  bool // one is known
	Leads   bool
	Voter   bool
	Full    bool // its disk
	Term    uint64
	Applied uint64 // index
}

// Cluster is what only a coordinator knows.
type Cluster struct {
	Status api.Status
	Copies int // under way
	// Failed are the copies onto a node that failed in a row, by its name.
	Failed map[string]int
}

// Exporter answers Prometheus.
type Exporter struct {
	look     func() Input
	descs    []*prometheus.Desc // as the table
	outages  *prometheus.HistogramVec
	registry *prometheus.Registry
}

// New makes one for the node of that name. Look gives what is so now, at once.
func New(look func() Input) *Exporter {
	e := &Exporter{look: look, registry: prometheus.NewRegistry()}
	for _, m := range Table {
		e.descs = append(e.descs, prometheus.NewDesc(m.Name, m.Help, m.Labels, nil))
		if m.Name == outageName {
			e.outages = prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: m.Name, Help: m.Help, Buckets: outageBuckets}, m.Labels)
		}
	}
	for _, kind := range []string{kindFailover, kindSwitchover} { // the first one counts, too
		e.outages.WithLabelValues(kind)
	}
	e.registry.MustRegister(e, e.outages)
	return e
}

// Outage notes that the primary was changed, and for how long nobody took writes.
func (e *Exporter) Outage(took time.Duration, switchover bool) {
	kind := kindFailover
	if switchover {
		kind = kindSwitchover
	}
	e.outages.WithLabelValues(kind).Observe(took.Seconds())
}

// Handler serves them.
func (e *Exporter) Handler(log *slog.Logger) http.Handler {
	return promhttp.HandlerFor(e.registry, promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxScrapes})
}

// Describe is for the registry.
func (e *Exporter) Describe(to chan<- *prometheus.Desc) {
	for i, m := range Table {
		if m.values != nil {
			to <- e.descs[i]
		}
	}
}

// Collect is for the registry.
func (e *Exporter) Collect(to chan<- prometheus.Metric) {
	in := e.look()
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
