package process

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// big is a process with as much memory as has to be given back for a while, and threads that come and go. It
// does not return.
func big() {
	pages := make([]byte, 1<<29)
	for i := 0; i < len(pages); i += os.Getpagesize() {
		pages[i] = 1
	}
	fmt.Println("ready")
	for {
		go runtime.LockOSThread() // its thread ends with it
		time.Sleep(10 * time.Millisecond)
		runtime.KeepAlive(pages)
	}
}

// A killed process is known to be dead before it has given its memory back. One whose threads end lives.
func TestDeadBeforeItsEnd(t *testing.T) {
	if os.Getenv("HA_TEST_BIG") != "" {
		big()
	}
	if fd, err := unix.PidfdOpen(os.Getpid(), pidfdThread); errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		t.Skip("this kernel does not tell of threads")
	} else if err == nil {
		unix.Close(fd)
	}
	early := 0
	for try := 0; try < 5 && early == 0; try++ { // a busy machine may look too late
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDeadBeforeItsEnd$") //nolint:gosec // this very program
		cmd.Env = append(os.Environ(), "HA_TEST_BIG=1")
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		p, err := Watch(cmd.Process.Pid, cmd)
		if err != nil {
			t.Fatal(err)
		}
		p.WatchThreads()
		select {
		case <-p.Dead:
			t.Fatal("dead while it lives")
		case <-time.After(300 * time.Millisecond):
		}
		killed := time.Now()
		if err := p.Signal(unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		<-p.Dead
		known := time.Since(killed)
		<-p.Exited
		if known < time.Since(killed)/2 {
			early++
		}
	}
	if early == 0 {
		t.Error("it is known to be dead only when its process has ended")
	}
}

// Where the kernel does not tell of threads a look finds it.
func TestRunsNoMore(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "/bin/sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pid := cmd.Process.Pid
	if runsNoMore(pid) {
		t.Error("it runs")
	}
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Millisecond)
	if runsNoMore(pid) {
		t.Error("it was only frozen")
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(20 * time.Second); !runsNoMore(pid); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("it was killed")
		}
	}
	_ = cmd.Wait()
	if !runsNoMore(pid) {
		t.Error("it is gone")
	}
}

func TestThreadsInOrder(t *testing.T) {
	for pid, want := range map[int][]int{
		100:   {100, 101, 102, 1000},
		32767: {32767, 100, 101, 102, 1000},
	} {
		got := inOrder(pid, []int{1000, 102, 100, 101})
		if !slices.Equal(got, want) {
			t.Errorf("threads of %d: %v, want %v", pid, got, want)
		}
	}
}
