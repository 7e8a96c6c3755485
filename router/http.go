package router

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	httpTimeout = 10 * time.Second
	// maxScrapes limits concurrent scrapes, because each one visits every session.
	maxScrapes = 4
)

// newHTTPServer returns the server for /health and /metrics.
func newHTTPServer(h *health, metrics collector, log *slog.Logger) *http.Server {
	errorLog := slog.NewLogLogger(log.Handler(), slog.LevelWarn)
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), collectors.NewGoCollector())
	mux := http.NewServeMux()
	mux.Handle("GET /health", h)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{ErrorLog: errorLog, MaxRequestsInFlight: maxScrapes}))
	return &http.Server{Handler: mux, ErrorLog: errorLog, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout}
}
