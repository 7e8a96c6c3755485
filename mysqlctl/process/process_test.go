package process

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forbid makes pidfd_open fail in this process, as an older kernel or a container does: always, or
// only when it is called with flags.
func forbid(t *testing.T, errno unix.Errno, onlyFlags bool) {
	t.Helper()
	stmt := func(code uint16, k uint32) unix.SockFilter { return unix.SockFilter{Code: code, K: k} }
	jump := func(k uint32, yes, no uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: k, Jt: yes, Jf: no}
	}
	flags := jump(0, 0, 0) // falls through to the error for any flags
	if onlyFlags {
		flags = jump(0, 1, 0)
	}
	filter := []unix.SockFilter{
		stmt(unix.BPF_LD|unix.BPF_W|unix.BPF_ABS, 0), // the number of the call
		jump(unix.SYS_PIDFD_OPEN, 0, 3),
		stmt(unix.BPF_LD|unix.BPF_W|unix.BPF_ABS, 24), // its second argument
		flags,
		stmt(unix.BPF_RET|unix.BPF_K, unix.SECCOMP_RET_ERRNO|uint32(errno)),
		stmt(unix.BPF_RET|unix.BPF_K, unix.SECCOMP_RET_ALLOW),
	}
	prog := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Fatal(err)
	}
	if _, _, err := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&prog))); err != 0 {
		t.Skip("no seccomp here:", err)
	}
}

// An exit is detected on every kernel: before 5.10 pidfd_open takes no flags, before 5.3 it does not
// exist, and containers may forbid it.
func TestExitIsDetectedOnOldKernels(t *testing.T) {
	if how := os.Getenv("HA_TEST_PIDFD"); how != "" {
		errno, err := strconv.Atoi(how[1:])
		if err != nil {
			t.Fatal(err)
		}
		forbid(t, unix.Errno(errno), how[0] == 'f')
		cmd := exec.CommandContext(t.Context(), "/bin/sleep", "60")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		p, err := Watch(cmd.Process.Pid, cmd)
		if err != nil {
			t.Fatal("watch:", err)
		}
		if (p.fd != nil) != (how[0] == 'f') {
			t.Errorf("a pidfd: %v", p.fd != nil)
		}
		if err := p.Signal(unix.SIGKILL); err != nil {
			t.Error("signal:", err)
		}
		select {
		case <-p.Exited:
		case <-time.After(20 * time.Second):
			t.Error("the exit was not detected")
		}
		return
	}
	for name, how := range map[string]string{
		"5.4: no flags": "f" + strconv.Itoa(int(unix.EINVAL)),
		"4.19: none":    "a" + strconv.Itoa(int(unix.ENOSYS)),
		"forbidden":     "a" + strconv.Itoa(int(unix.EPERM)),
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestExitIsDetectedOnOldKernels$")
			cmd.Env = append(os.Environ(), "HA_TEST_PIDFD="+how)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

func TestProcessIDWhenAPidIsReused(t *testing.T) {
	id := func(start string) string {
		return (&Process{PID: 7, start: start, Exited: make(chan struct{})}).ID()
	}
	if first, second := id("100"), id("200"); first == "" || first == second {
		t.Errorf("two processes have the ids %q and %q", first, second)
	}
}

// An old pid file may name a thread of a process that is named like mysqld.
func TestThreadIsNoServer(t *testing.T) {
	if os.Args[0] == "mysqld" {
		time.Sleep(time.Minute)
		return
	}
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestThreadIsNoServer$")
	cmd.Args[0] = "mysqld"
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	var threads []os.DirEntry
	for end := time.Now().Add(time.Minute); len(threads) < 2; time.Sleep(time.Millisecond) {
		if threads, _ = os.ReadDir("/proc/" + strconv.Itoa(cmd.Process.Pid) + "/task"); time.Now().After(end) {
			t.Fatal("the process has no second thread")
		}
	}
	for _, thread := range threads {
		if id, _ := strconv.Atoi(thread.Name()); IsServer(id, "") != (id == cmd.Process.Pid) {
			t.Errorf("wrong result for thread %d of process %d", id, cmd.Process.Pid)
		}
	}
}

// The agent and `ha doctor` have mysqld check its options, also while the server is being restarted.
func TestCheckOfOptionsIsNoServer(t *testing.T) {
	for option, want := range map[string]bool{"--verbose": true, "--help": false, "--validate-config": false} {
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", "echo; read line", "mariadbd", option)
		cmd.Dir = t.TempDir()
		_, inErr := cmd.StdinPipe()
		out, outErr := cmd.StdoutPipe()
		if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if found := Find(cmd.Dir) == cmd.Process.Pid; found != want {
			t.Errorf("with %s, the process is taken for a server: %t", option, found)
		}
	}
}
