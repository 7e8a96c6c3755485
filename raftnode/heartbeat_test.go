package raftnode

import (
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/wait"
)

func TestHeartbeatLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const apart = 200 * time.Millisecond
		time.Sleep(wait.Next())
		s, stop := newHeartbeatLimiter(apart), make(chan struct{})
		took := func(what string, want time.Duration) {
			t.Helper()
			began := time.Now()
			if !s.wait("a", stop) {
				t.Errorf("%s: given up", what)
			}
			if took := time.Since(began); took != want {
				t.Errorf("%s: after %s, want %s", what, took, want)
			}
		}
		took("the first", 0)
		took("the next", apart)
		time.Sleep(apart / 4)
		took("one that comes later", apart*3/4)
		time.Sleep(2 * apart)
		took("one that is late", 0)

		answered := s.bypass()
		took("one while a caller asks", 0)
		answered()
		took("one after that", apart)

		time.AfterFunc(apart/2, func() { defer s.bypass()() })
		took("one that waits when a caller asks", apart/2)
		synctest.Wait() // until that caller has its answer

		time.AfterFunc(apart/4, func() { close(stop) })
		if s.wait("a", stop) {
			t.Error("one at the end is sent")
		}
	})
}
