package process

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

func TestAdoptingAgainHoldsNothingMore(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	before := runtime.NumGoroutine()
	var p *Process
	for range 100 {
		var err error
		if p, err = Adopt(cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
		p.WatchThreads()
	}
	if more := runtime.NumGoroutine() - before; more > 1+threadsWatched {
		t.Errorf("%d goroutines watch one process", more)
	}
	if err := p.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := Adopt(cmd.Process.Pid); !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("adopting a process that has exited: %v", err)
	}
}
