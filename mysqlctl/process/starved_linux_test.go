package process

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
)

func TestStarved(t *testing.T) {
	var allowed, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if allowed.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	var pid int
	for range 6 {
		spin := exec.CommandContext(t.Context(), "sh", "-c", "i=0; while [ $i -lt 10000000 ]; do i=$((i+1)); done")
		if err := spin.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = spin.Wait() })
		pid = spin.Process.Pid
		if err := unix.SchedSetaffinity(pid, &one); err != nil {
			t.Fatal(err)
		}
	}
	if !Starved(t.Context(), pid, time.Second) {
		t.Error("a process with a sixth of a processor is not starved")
	}
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	polltest.Eventually(t, 10*time.Second, "the process stops", func() bool {
		status, _ := readStatus(pid)
		return strings.HasPrefix(status["State"], "T")
	})
	if Starved(t.Context(), pid, 200*time.Millisecond) {
		t.Error("a stopped process is starved")
	}
}
