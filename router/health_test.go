package router

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ha/router/link"
)

func TestHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &health{grace: 10 * time.Second, obstacle: func() link.Obstacle { return link.Obstacle{} }}
		want := func(status int, when string) {
			t.Helper()
			if got, text := h.check(); got != status {
				t.Errorf("%s: %d %s, want %d", when, got, text, status)
			}
		}
		h.setPrimary(false)
		want(503, "before the first primary")
		h.setPrimary(true)
		time.Sleep(time.Hour)
		want(200, "with a primary")
		h.setPrimary(false)
		time.Sleep(9 * time.Second)
		want(200, "while clients wait")
		h.setPrimary(false) // must not extend the grace
		time.Sleep(time.Second)
		want(503, "once clients get errors")
		h.setPrimary(true)
		want(200, "with a new primary")
		h.stop()
		want(503, "while stopping")
	})
}

func TestHealthWithAnObstacle(t *testing.T) {
	other, gone := link.Obstacle{Summary: "cause", Advice: "fix"}, errors.New("gone")
	for want, c := range map[string]struct {
		obstacle link.Obstacle
		primary  bool
		probe    error
	}{
		"200 ok":                    {link.Obstacle{}, true, gone},
		"200 degraded: cause":       {other, true, nil},
		"503 no primary: gone; fix": {other, true, gone},
		"503 no primary: fix":       {other, false, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &health{primary: c.primary, obstacle: func() link.Obstacle { return c.obstacle }}
			go h.watch(t.Context(), func(context.Context) error { return c.probe })
			time.Sleep(probeInterval)
			if status, text := h.check(); fmt.Sprint(status, " ", text) != want {
				t.Errorf("%d %s, want %s", status, text, want)
			}
		})
	}
}
