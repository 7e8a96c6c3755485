package router

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

// health answers whether clients should use this router.
type health struct {
	// grace is how long the router stays healthy after it has lost the primary. Clients wait for that long without
	// an error, so a change of the primary must not take the application out of service.
	grace time.Duration
	// lockedOut, if set, reports whether the agents refuse the credential.
	lockedOut func() bool

	mu       sync.Mutex
	primary  bool
	lost     time.Time // zero until a primary has been lost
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

func (h *health) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopping = true
}

func (h *health) check() (status int, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.stopping:
		return http.StatusServiceUnavailable, "stopping"
	case h.primary && h.lockedOut != nil && h.lockedOut():
		// Queries still work. Failing the check would take all application hosts out of service at a rotation.
		return http.StatusOK, "degraded: the credential is not valid"
	case h.primary:
		return http.StatusOK, "ok"
	case !h.lost.IsZero() && time.Since(h.lost) < h.grace:
		return http.StatusOK, "waiting for a new primary"
	}
	return http.StatusServiceUnavailable, "no primary"
}

func (h *health) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	status, text := h.check()
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
