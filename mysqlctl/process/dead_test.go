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

// big runs forever with short-lived threads and enough memory that freeing it takes a while.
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

// A killed process is reported dead before its memory is freed. An exiting thread does not count as death.
func TestDeadBeforeExit(t *testing.T) {
	if os.Getenv("HA_TEST_BIG") != "" {
		big()
	}
	if fd, err := unix.PidfdOpen(os.Getpid(), pidfdThread); errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		t.Skip("this kernel has no pidfds for threads")
	} else if err == nil {
		unix.Close(fd)
	}
	early := 0
	for try := 0; try < 5 && early == 0; try++ { // a busy machine may check too late
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDeadBeforeExit$")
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
			t.Fatal("a live process is reported dead")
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
		t.Error("Dead was not closed before the process exited")
	}
}

// Polling detects death on kernels without pidfds for threads.
func TestIsDead(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "/bin/sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pid := cmd.Process.Pid
	if isDead(pid) {
		t.Error("a running process is reported dead")
	}
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Millisecond)
	if isDead(pid) {
		t.Error("a frozen process is reported dead")
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(20 * time.Second); !isDead(pid); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("a killed process is not reported dead")
		}
	}
	_ = cmd.Wait()
	if !isDead(pid) {
		t.Error("an exited process is not reported dead")
	}
}

func TestThreadsInOrder(t *testing.T) {
	for pid, want := range map[int][]int{
		100:   {100, 101, 102, 1000},
		32767: {32767, 100, 101, 102, 1000},
	} {
		got := inStartOrder(pid, []int{1000, 102, 100, 101})
		if !slices.Equal(got, want) {
			t.Errorf("threads of %d: %v, want %v", pid, got, want)
		}
	}
}
