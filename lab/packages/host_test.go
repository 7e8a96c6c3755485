package packages_test

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	patience = 3 * time.Minute  // for what a host is to become
	forEver  = 15 * time.Minute // for one command there
)

//go:embed boot.sh
var boot string

// host is a machine with systemd: a root directory and namespaces. The hosts reach each other,
// and nothing else.
type host struct {
	*testing.T
	name string
	pid  int    // its first process
	disk string // the directory of this machine with the files that it has written
}

// newSwitch returns the PID of a process in the switch's namespace.
func newSwitch(t *testing.T) int {
	t.Helper()
	cmd := exec.Command("bash", "-c", "ip link add br0 type bridge && ip link set br0 up && echo up && read -r")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
	if _, err := out.Read(make([]byte, 8)); err != nil {
		t.Fatal("no switch:", err)
	}
	return cmd.Process.Pid
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cgroup creates a control group for the test, which systemd treats as a machine's root.
func cgroup(t *testing.T, name string) *os.File {
	t.Helper()
	at, err := exec.Command("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Output()
	mounted, _, _ := strings.Cut(strings.TrimSpace(string(at)), "\n")
	if err != nil || mounted == "" {
		t.Skip("no cgroup2 here, which systemd needs")
	}
	dir := filepath.Join(mounted, fmt.Sprintf("ha-%d-%s", os.Getpid(), name))
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Skip("no control group can be made here:", err)
	}
	t.Cleanup(func() {
		for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			// Those of its services are within: the innermost come first.
			_ = exec.Command("find", dir, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";").Run()
			if _, err := os.Stat(dir); err != nil {
				return
			}
		}
		t.Errorf("%s is left", dir)
	})
	f, err := os.Open(dir)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// newHost boots one with an address.
func newHost(t *testing.T, sw int, name, addr string) *host {
	t.Helper()
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "console"))
	must(t, err)
	defer log.Close()
	mysql, err := filepath.Abs(filepath.Join(filepath.Dir(mysqld(t)), ".."))
	must(t, err)
	cmd := exec.Command("bash", "-c", boot, "bash", *root, dir, name, mysql)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, UseCgroupFD: true, CgroupFD: int(cgroup(t, name).Fd()),
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC | syscall.CLONE_NEWCGROUP}
	must(t, cmd.Start())
	h := &host{T: t, name: name, pid: cmd.Process.Pid, disk: filepath.Join(dir, "upper")}
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			said, _ := h.try("systemctl --no-pager status ha; journalctl --no-pager -n 40 -u ha; tail -n 40 /var/log/ha.log; ha status")
			t.Logf("%s:\n%s\n%s", name, text, said)
		}
		_ = cmd.Process.Kill() // and all others there with it
		_ = cmd.Wait()
	})
	plug := exec.Command("nsenter", "-t", strconv.Itoa(sw), "-n", "bash", "-e", "-c",
		`ip link add "$1" type veth peer name eth0 netns "$2"; ip link set "$1" master br0 up`, "bash", name, strconv.Itoa(h.pid))
	if out, err := plug.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	h.until("it is up", time.Minute, func() bool {
		out, _ := h.try("systemctl is-system-running")
		return strings.HasPrefix(out, "running") || strings.HasPrefix(out, "degraded")
	})
	h.run("ip addr add " + addr + "/24 dev eth0 && ip link set eth0 up && useradd --system mysql")
	return h
}

// command returns a command that runs as root on the host.
func (h *host) command(text string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), forEver)
	h.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "nsenter", "-t", strconv.Itoa(h.pid), "-a", "-r", "-w", "--",
		"/usr/bin/env", "-i", "HOME=/root", "USER=root", "TERM=dumb", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "/bin/bash", "-c", text)
	cmd.WaitDelay = time.Second
	return cmd
}

func (h *host) try(text string) (string, error) {
	out, err := h.command(text).CombinedOutput()
	return string(out), err
}

// run runs commands that must succeed.
func (h *host) run(text string) string {
	h.Helper()
	began := time.Now()
	out, err := h.try(text)
	h.Logf("%s (%s)# %s\n%s", h.name, time.Since(began).Round(100*time.Millisecond), strings.TrimSpace(text), out)
	if err != nil {
		h.Fatalf("%s: %v", h.name, err)
	}
	return strings.TrimSpace(out)
}

// says checks that the commands' output contains want.
func (h *host) says(want, text string) {
	h.Helper()
	if out := h.run(text); !strings.Contains(out, want) {
		h.Errorf("%s: %s does not say %q", h.name, text, want)
	}
}

func (h *host) until(what string, bound time.Duration, is func() bool) {
	h.Helper()
	for end := time.Now().Add(bound); !is(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			h.Fatalf("%s: not within %s: %s", h.name, bound, what)
		}
	}
}

// write copies a file of this machine to the host, or a text.
func (h *host) write(to string, text []byte) {
	h.Helper()
	cmd := h.command("umask 077; cat >" + to)
	cmd.Stdin = bytes.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.Fatalf("%s: write %s: %v: %s", h.name, to, err, out)
	}
}
