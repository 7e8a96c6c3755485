package router

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &health{grace: 10 * time.Second}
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
