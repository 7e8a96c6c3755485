package cores

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// While there is work that thread sleeps and looks, as no other of Go's does, and it alone wakes late.
func TestWatcher(t *testing.T) {
	tid, err := watcher()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", tid)); err != nil {
		t.Skipf("no system calls are told here: %v", err)
	}
	end := time.Now().Add(10 * time.Second)
	for naps := 0; naps < 10; runtime.Gosched() {
		in, err := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", tid))
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(string(in), fmt.Sprintf("%d ", syscall.SYS_NANOSLEEP)) {
			naps++
		}
		if time.Now().After(end) {
			t.Fatalf("thread %d naps %d times only; last: %s", tid, naps, in)
		}
	}
	if os.Geteuid() != 0 {
		t.Skip("only root may set how late a thread wakes")
	}
	defer use(runtime.GOMAXPROCS(0), false)
	if err := slacken(lazy); err != nil {
		t.Fatal(err)
	}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		got, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if err != nil {
			t.Fatal(err)
		}
		want := punctual
		if thread.Name() == fmt.Sprint(tid) {
			want = lazy
		}
		if strings.TrimSpace(string(got)) != fmt.Sprint(want.Nanoseconds()) {
			t.Errorf("thread %s is up to %s ns late, want %s", thread.Name(), got, want)
		}
	}
}
