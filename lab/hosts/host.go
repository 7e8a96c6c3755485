package hosts

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Missing returns why this machine cannot run hosts, or "" if it can.
func Missing() string {
	if os.Geteuid() != 0 {
		return "network namespaces and mounts need root"
	}
	for _, tool := range []string{"mount", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return "there is no " + tool
		}
	}
	n, err := NewNetwork()
	if err != nil {
		return err.Error()
	}
	n.Close()
	return ""
}

// Host is an endpoint with its own processes, mounts and host name. It runs as long as its init process.
type Host struct {
	*Endpoint
	network *Network
	init    *os.Process
	exited  chan struct{}

	files, home string   // set by Boot
	relay       []string // see Through
}

// Start adds a host whose first process is init. If deathSignal is not 0, init receives it when this process exits.
// Otherwise init must notice that by itself, for example on a socket, and exit.
func (n *Network) Start(name, addr string, init *exec.Cmd, deathSignal syscall.Signal) (*Host, error) {
	if init.SysProcAttr == nil {
		init.SysProcAttr = &syscall.SysProcAttr{}
	}
	init.SysProcAttr.Cloneflags |= syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC
	init.SysProcAttr.Setsid = true // only this process receives Ctrl-C
	init.SysProcAttr.Pdeathsig = deathSignal
	h := &Host{Endpoint: &Endpoint{Name: name, Addr: addr}, network: n, exited: make(chan struct{})}
	started := make(chan error)
	go func() {
		defer close(h.exited)
		runtime.LockOSThread() // deathSignal is sent when the starting thread ends
		err := init.Start()
		started <- err
		if err == nil {
			_ = init.Wait() // it usually ends by a signal
		}
	}()
	err := <-started
	if err != nil {
		return nil, err
	}
	h.init = init.Process
	h.file, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", h.PID()))
	if err == nil {
		err = n.plug(h.Endpoint)
	}
	if err != nil {
		h.kill()
		h.Close()
		return nil, err
	}
	return h, nil
}

func (h *Host) kill() {
	_ = h.init.Kill() // it may have exited
	<-h.exited
}

// Stop kills all processes of the host, waits for them, and removes the host from its network.
func (h *Host) Stop() {
	h.kill()
	h.network.Remove(Cable(h.Name)) // the kernel would remove it only later
	h.Close()
}

// PID returns the id of the host's init process in the caller's PID namespace.
func (h *Host) PID() int { return h.init.Pid }

// Path translates a path on the running host to one that this process can open. The path must not contain absolute
// symbolic links, which would lead out of the host.
func (h *Host) Path(path string) string { return fmt.Sprintf("/proc/%d/root%s", h.PID(), path) }

// Command returns a command that runs a program on the host.
func (h *Host) Command(ctx context.Context, argv ...string) *exec.Cmd {
	if h.relay != nil {
		var line []string
		for _, arg := range argv {
			line = append(line, "'"+strings.ReplaceAll(arg, "'", `'\''`)+"'")
		}
		argv = append(slices.Clip(h.relay), strings.Join(line, " "))
	}
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"-t", strconv.Itoa(h.PID()), "-a", "-r", "-w", "--"}, argv...)...)
	cmd.WaitDelay = time.Second
	return cmd
}

// Through returns the machine at addr, such as a guest of this host, whose commands are run by relay on this host. Like
// ssh, that gets them as one argument for a shell. Stopping that machine stops this host.
func (h *Host) Through(addr string, relay ...string) *Host {
	other := *h
	other.Endpoint, other.relay = &Endpoint{h.Namespace, h.Name, addr}, relay
	return &other
}

// The kinds of processes.
const (
	Agent  = "agent"
	Mysqld = "mysqld"
)

// PIDs returns the host's processes of a kind, or all except init if kind is empty. The ids are those of the caller's
// PID namespace.
func (h *Host) PIDs(kind string) (pids []int) {
	here, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", h.PID()))
	if err != nil {
		return nil
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == h.PID() {
			continue
		}
		if ns, err := os.Readlink("/proc/" + e.Name() + "/ns/pid"); err != nil || ns != here {
			continue
		}
		text, _ := os.ReadFile("/proc/" + e.Name() + "/cmdline") // empty if the process has exited
		if len(text) > 0 && (kind == "" || kindOf(string(text)) == kind) {
			pids = append(pids, pid)
		}
	}
	return pids
}

func kindOf(cmdline string) string {
	args := strings.Split(cmdline, "\x00")
	if len(args) > 1 && args[1] == "agent" {
		return Agent
	}
	if strings.Contains(cmdline, "--datadir=") { // it may run under a loader
		return Mysqld
	}
	return ""
}
