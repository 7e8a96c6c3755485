package router

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"ha/router/proxy"
)

// snapshot is the data for one scrape.
type snapshot struct {
	proxy.Stats
	name, version  string
	routes         proxy.Routes
	agents         int
	maxConnections int
}

// Metric describes one of the router's metrics. A published name must never change.
type Metric struct {
	Name   string
	Help   string
	Labels []string
	values func(*snapshot, emit)
}

type emit func(value float64, labels ...string)

// Metrics defines both the exported metrics and their section of docs/reference/metrics.md.
var Metrics = []Metric{
	{"ha_router_info", "Always 1; the labels give the router's name and version", []string{"router", "version"},
		func(s *snapshot, put emit) { put(1, s.name, s.version) }},
	single("ha_router_agents", "Agents that the router reaches; with 0 it cannot learn of a new primary",
		func(s *snapshot) int { return s.agents }),
	single("ha_router_primary_known", "1 if the router knows a primary", func(s *snapshot) int {
		if s.routes.Primary == nil {
			return 0
		}
		return 1
	}),
	single("ha_router_epoch", "The latest epoch that the router knows",
		func(s *snapshot) uint64 { return s.routes.Epoch }),
	single("ha_router_replicas", "Replicas that the read port can use",
		func(s *snapshot) int { return len(s.routes.Replicas) }),
	{"ha_router_sessions", "Open sessions; the port is `write` or `read`", []string{"port"}, func(s *snapshot, put emit) {
		for _, port := range []proxy.Port{proxy.Write, proxy.Read} {
			put(float64(s.Sessions[port]), string(port))
		}
	}},
	single("ha_router_sessions_limit", "The limit on sessions, for both ports together",
		func(s *snapshot) int { return s.maxConnections }),
	single("ha_router_sessions_waiting", "Sessions that wait for a server or for a switchover",
		func(s *snapshot) int { return s.Waiting }),
	single("ha_router_sessions_without_password", "Sessions that cannot be moved because the router cannot repeat their login",
		func(s *snapshot) int { return s.WithoutPassword }),
	single("ha_router_sessions_moved_total", "Sessions that were moved to another server",
		func(s *snapshot) uint64 { return s.Moved }),
	{"ha_router_sessions_closed_total", "Sessions that were closed because they could not be moved", []string{"reason"}, func(s *snapshot, put emit) {
		for reason, n := range s.Closed {
			put(float64(n), reason)
		}
	}},
	{"ha_router_interrupted_commits_total", "Commits that a primary never answered; the outcome is `committed`, `rolled_back` or `unknown`",
		[]string{"outcome"}, func(s *snapshot, put emit) {
			put(float64(s.Commits.Committed), "committed")
			put(float64(s.Commits.RolledBack), "rolled_back")
			put(float64(s.Commits.Unknown), "unknown")
		}},
	single("ha_router_connections_accepted_total", "Connections that the router accepted",
		func(s *snapshot) uint64 { return s.Accepted }),
	single("ha_router_connections_refused_total", "Connections that were over the limit, or got no server in time",
		func(s *snapshot) uint64 { return s.Refused }),
	single("ha_router_logins_failed_total", "Logins that failed",
		func(s *snapshot) uint64 { return s.FailedLogins }),
}

// single returns a metric without labels.
func single[N int | uint64](name, help string, value func(*snapshot) N) Metric {
	return Metric{Name: name, Help: help, values: func(s *snapshot, put emit) { put(float64(value(s))) }}
}

// IsCounter reports whether the metric is a counter. All others are gauges.
func (m Metric) IsCounter() bool { return strings.HasSuffix(m.Name, "_total") }

func (m Metric) desc() *prometheus.Desc { return prometheus.NewDesc(m.Name, m.Help, m.Labels, nil) }

// collector is a [prometheus.Collector] that takes one snapshot for each scrape.
type collector func() snapshot

func (collector) Describe(to chan<- *prometheus.Desc) {
	for _, m := range Metrics {
		to <- m.desc()
	}
}

func (c collector) Collect(to chan<- prometheus.Metric) {
	s := c()
	for _, m := range Metrics {
		kind := prometheus.GaugeValue
		if m.IsCounter() {
			kind = prometheus.CounterValue
		}
		m.values(&s, func(value float64, labels ...string) {
			to <- prometheus.MustNewConstMetric(m.desc(), kind, value, labels...)
		})
	}
}
