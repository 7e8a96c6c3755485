package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
)

func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		drainable, running, delay := true, true, time.Duration(0)
		h := New(Config{Metrics: http.NotFoundHandler(), Node: func() Node { return Node{Name: "a", Running: running} },
			Status: func(context.Context) (api.Status, error) {
				time.Sleep(delay)
				return api.Status{Nodes: []api.NodeStatus{{Name: "a", Drainable: drainable}, {Name: "b", Drainable: true}}}, nil
			}}).Handler()
		check := func(when string, want int) {
			for path, want := range map[string]int{"/drainable": want, "/live": 200} {
				w := httptest.NewRecorder()
				if h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)); w.Code != want {
					t.Errorf("%s: %s returns %d", when, path, w.Code)
				}
			}
			time.Sleep(statusTimeout)
			synctest.Wait()
		}
		check("healthy", 200)
		running = false
		check("mysqld has just died", 503)
		running, delay = true, 2*drainWait
		check("the last answer is old", 503)
		drainable, delay = false, 0
		check("refused", 503)
	})
}
