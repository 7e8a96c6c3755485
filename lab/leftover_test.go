package lab_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/lab"
)

// child runs in a re-executed test binary. It creates a scratch directory, a busy loop and (for
// TestNothingStays) a small lab, prints the directory and the PIDs, and exits as how specifies.
func child(how string) {
	dir, err := lab.Scratch()
	if err != nil {
		panic(err)
	}
	pids, _, err := lab.Busy(2)
	if err != nil {
		panic(err)
	}
	fmt.Print(dir)
	for _, pid := range pids {
		fmt.Print(" ", pid)
	}
	if how == "no lab" {
		fmt.Println()
		awaitKill()
	}
	l, err := lab.Up(context.Background(), lab.Options{Hosts: 1, Clients: 1, Dir: dir, Mysqld: os.Getenv("HA_MYSQLD")})
	if err != nil {
		panic(err)
	}
	for _, h := range l.Hosts {
		if err := h.Freeze(lab.MySQLDisk); err != nil { // the hardest case to clean up
			panic(err)
		}
		for _, pid := range h.PIDs("") {
			fmt.Print(" ", pid)
		}
	}
	fmt.Println()
	if how == "panic" {
		panic("requested by the test")
	}
	awaitKill()
}

// awaitKill keeps a child alive. An empty select would end it at once as a deadlock if no other goroutine runs.
func awaitKill() {
	time.Sleep(10 * time.Minute)
	os.Exit(1)
}

// A lab leaves nothing behind, however its program exits.
func TestNothingStays(t *testing.T) {
	needLab(t)
	ends := []string{"SIGKILL"}
	if *all {
		ends = append(ends, "panic", "SIGINT")
	}
	for _, how := range ends {
		t.Run(how, func(t *testing.T) {
			cmd, line := startChild(t, how)
			var err error
			switch how {
			case "SIGKILL":
				err = cmd.Process.Kill()
			case "SIGINT":
				err = cmd.Process.Signal(syscall.SIGINT)
			}
			if err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			swept(t, cmd.Process.Pid, strings.Fields(line), 2+2)
		})
	}
}

// swept waits until an exited process's directory and its children (no fewer than least) are gone.
func swept(t *testing.T, maker int, had []string, least int) {
	t.Helper()
	dir, pids := had[0], had[1:]
	if len(pids) < least {
		t.Errorf("it had the processes %q", pids)
	}
	polltest.Succeeds(t, 20*time.Second, "nothing remains", polltest.Described(func() (bool, string) {
		left := remains(maker, pids)
		return left == "", left
	}))
	next, err := lab.Scratch()
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(next)
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("still there: %s (%v)", dir, err)
	}
}

// Cleanup also works without a lab, and spares kept directories and those of live processes.
//
//ha:run none=test
func TestScratchAndLoops(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	kept, err := lab.Scratch()
	if err != nil {
		t.Fatal(err)
	}
	own, err := lab.Scratch()
	if err != nil {
		t.Fatal(err)
	}
	lab.Keep(kept)
	cmd, line := startChild(t, "no lab")
	had := strings.Fields(line)
	if left := remains(cmd.Process.Pid, had[1:]); left == "" {
		t.Error("no loop runs")
	}
	if next, err := lab.Scratch(); err != nil || os.RemoveAll(next) != nil {
		t.Error(err)
	}
	for _, dir := range []string{had[0], own, kept} {
		if _, err := os.Stat(dir); err != nil {
			t.Errorf("gone while its owner lives: %v", err)
		}
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	swept(t, cmd.Process.Pid, had, 2)
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("not kept: %v", err)
	}
}

// remains describes what is left of a process's lab.
func remains(maker int, pids []string) string {
	for _, pid := range pids {
		if n, err := strconv.Atoi(pid); err != nil || syscall.Kill(n, 0) == nil {
			return "process " + pid
		}
	}
	files, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, f := range files {
		if text, err := os.ReadFile(f); err == nil && strings.Contains(string(text), fmt.Sprintf("lab-%d-", maker)) {
			return "disk " + string(text)
		}
	}
	return ""
}

// Ctrl-C cancels the wait for an unhealthy cluster, which leaves time to remove the hosts.
//
//ha:run none=test
func TestCancelEndsTheWait(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	began := time.Now()
	if _, err := (&lab.Lab{}).AwaitHealthy(ctx, 5*time.Second); err == nil || time.Since(began) > time.Second {
		t.Errorf("%v after %s", err, time.Since(began))
	}
}

// startChild runs child in a new process and returns the line that it prints.
func startChild(t *testing.T, how string) (*exec.Cmd, string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=none")
	cmd.Env = append(os.Environ(), "HA_LAB_CHILD="+how)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return cmd, line
}
