package cores

import (
	"context"
	"runtime"
	"testing"
	"time"
)

func TestNeed(t *testing.T) {
	n := need{all: 8, now: 8}
	say := func(share float64, looks, want int) {
		t.Helper()
		for range looks {
			n.after(share, false)
		}
		if n.now != want {
			t.Errorf("after %d looks at %.2f: %d processors, want %d", looks, share, n.now, want)
		}
	}
	say(0.02, calm-1, 8)
	say(0.2, 1, 8) // it begins to count anew
	say(0.02, calm-1, 8)
	say(0.02, 1, 1)
	say(0.3, 5, 1)
	say(0.5, 1, 8)
	say(0.02, calm, 1)
	if n.after(0.02, true) != 8 {
		t.Error("clients wait, and not all processors are used")
	}
}

// A process that computes gets all its processors within two looks, and has them when Keep has ended.
func TestKeep(t *testing.T) {
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("this machine has one processor")
	}
	t.Setenv("GOMAXPROCS", "")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan struct{})
	go func() { Keep(ctx); close(done) }()
	for end := time.Now().Add(2 * look); time.Now().Before(end); {
		if got := runtime.GOMAXPROCS(0); got != all {
			t.Fatalf("%d processors while it computes, want %d", got, all)
		}
	}
	cancel()
	<-done
	if got := runtime.GOMAXPROCS(0); got != all {
		t.Errorf("%d processors afterwards, want %d", got, all)
	}
}
