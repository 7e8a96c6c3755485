package router

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/router/link"
)

// probeInterval is the pause after a probe that has reached the primary, where it counts as a failed login.
const probeInterval = 5 * time.Second

// health answers whether clients should use this router.
type health struct {
	// grace is how long the router stays healthy after it has lost the primary. Clients wait for that long without
	// an error, so a change of the primary must not take the application out of service.
	grace time.Duration
	// obstacle returns what keeps the router from following its cluster.
	obstacle func() link.Obstacle

	mu       sync.Mutex
	primary  bool
	lost     time.Time // zero until a primary has been lost
	broken   error     // the result of the last probe
	stopping bool
}

func (h *health) setPrimary(known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.primary && !known {
		h.lost = time.Now()
	}
	h.primary = known
}

// watch probes the last known primary while an obstacle keeps the agents from telling the router about it.
func (h *health) watch(ctx context.Context, probe func(context.Context) error) {
	for pause := time.Second; wait.Sleep(ctx, pause); {
		var err error
		pause = time.Second
		h.mu.Lock()
		due := h.primary && h.obstacle().Summary != ""
		h.mu.Unlock()
		if due {
			if err = probe(ctx); err == nil {
				pause = probeInterval
			}
		}
		h.mu.Lock()
		h.broken = err
		h.mu.Unlock()
	}
}

func (h *health) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopping = true
}

func (h *health) check() (status int, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := h.obstacle()
	switch {
	case h.stopping:
		return http.StatusServiceUnavailable, "stopping"
	case h.primary && o.Summary != "" && h.broken != nil:
		return http.StatusServiceUnavailable, fmt.Sprintf("no primary: %v; %s", h.broken, o.Advice)
	case h.primary && o.Summary != "":
		// Queries still work. Failing the check would take all application hosts out of service at a rotation.
		return http.StatusOK, "degraded: " + o.Summary
	case h.primary:
		return http.StatusOK, "ok"
	case !h.lost.IsZero() && time.Since(h.lost) < h.grace:
		return http.StatusOK, "waiting for a new primary"
	case o.Summary != "":
		return http.StatusServiceUnavailable, "no primary: " + o.Advice
	}
	return http.StatusServiceUnavailable, "no primary"
}

func (h *health) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	status, text := h.check()
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
