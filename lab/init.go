package lab

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// initName is argv[0] of a host's init process.
const initName = "lab-host"

// File descriptors that a host's init process inherits.
const (
	fdControl = 3 + iota // a socket for commands and replies; closing it stops the host
	fdLog                // the agent's log
	fdDisks              // the images of the disks, one file each
)

// restartDelay is RestartSec of deploy/systemd/ha.service.
const restartDelay = 200 * time.Millisecond

// boot is the configuration that a host receives at power-on.
type boot struct {
	Name  string
	Disks []string          // where the disks are mounted
	Files map[string]string // path → text
	Agent []string          // command line
	Env   []string
}

// Main must be called first in the main or TestMain of any program that uses this package,
// because each host re-executes that program. In a host, Main does not return.
func Main() {
	if os.Args[0] != initName {
		return
	}
	err := runHost()
	fmt.Fprintln(os.NewFile(fdControl, "control"), "error:", err)
	os.Exit(1)
}

// hostInit is a host's init process. It is PID 1 in its own namespaces, so the host dies with it.
// It mounts the disks, and starts and restarts the agent as systemd would.
type hostInit struct {
	boot
	control *os.File
	disks   []*os.File // their roots

	mu    sync.Mutex
	hold  bool // do not restart the agent
	agent int  // the agent's PID, or 0
	out   *os.File
	gate  sync.Mutex // held while the agent's log is not read
}

func runHost() error {
	h := &hostInit{control: os.NewFile(fdControl, "control"), hold: true}
	in := bufio.NewReader(h.control)
	text, err := in.ReadBytes('\n')
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &h.boot); err != nil {
		return err
	}
	if err := h.mounts(); err != nil {
		return err
	}
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	h.out = write
	go h.copyLog(read, os.NewFile(fdLog, "log"))
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go h.reap(ended)
	fmt.Fprintln(h.control, "ok")
	for {
		order, err := in.ReadString('\n')
		if err != nil {
			h.end()
		}
		fmt.Fprintln(h.control, h.obey(order[:len(order)-1]))
	}
}

// end stops the host. It thaws the disks first, since a frozen disk keeps processes from dying.
func (h *hostInit) end() {
	for _, d := range h.disks {
		_ = unix.IoctlSetInt(int(d.Fd()), fiThaw, 0)
	}
	os.Exit(0)
}

func (h *hostInit) obey(order string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch order {
	case "start": // start the agent and keep restarting it
		h.hold = false
		if h.agent != 0 {
			return "ok"
		}
		if err := h.start(); err != nil {
			return "error: " + err.Error()
		}
	case "hold": // stop restarting the agent
		h.hold = true
	case "mute": // stop reading the agent's log
		h.gate.Lock()
		if err := h.fillPipe(); err != nil {
			return "error: " + err.Error()
		}
	case "unmute":
		h.gate.Unlock()
	default:
		return "error: unknown command " + order
	}
	return "ok"
}

// start starts the agent. The caller holds h.mu, so the PID is recorded before it can be reaped.
func (h *hostInit) start() error {
	pid, err := syscall.ForkExec(h.Agent[0], h.Agent, &syscall.ProcAttr{
		Dir: "/", Env: h.Env, Files: []uintptr{0, h.out.Fd(), h.out.Fd()}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err == nil {
		h.agent = pid
	}
	return err
}

// reap reaps exited processes, including orphans, and schedules the agent's restart.
func (h *hostInit) reap(ended <-chan os.Signal) {
	for range ended {
		for {
			var status syscall.WaitStatus
			pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
			if err == syscall.EINTR {
				continue
			}
			if pid <= 0 {
				break
			}
			h.mu.Lock()
			if pid == h.agent {
				h.agent = 0
				// As with RestartPreventExitStatus: a restart does not help after these exit codes.
				if code := status.ExitStatus(); code != 2 && code != 3 {
					time.AfterFunc(restartDelay, h.again)
				}
			}
			h.mu.Unlock()
		}
	}
}

func (h *hostInit) again() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.hold && h.agent == 0 {
		if err := h.start(); err != nil {
			fmt.Fprintln(h.out, "lab: start the agent:", err)
		}
	}
}

// copyLog forwards the agent's log, as journald would.
func (h *hostInit) copyLog(from io.Reader, to io.Writer) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		h.gate.Lock()
		_, _ = to.Write(buf[:n])
		h.gate.Unlock()
	}
}

// fillPipe fills the agent's log pipe, since the agent logs too little to do so. The reader
// consumes one last chunk, so fillPipe writes until the pipe stays full.
func (h *hostInit) fillPipe() error {
	// Reopen the pipe, so that the agent's descriptor stays blocking.
	fd, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", h.out.Fd()), unix.O_WRONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for full := 0; full < 10; <-time.After(10 * time.Millisecond) {
		n, err := unix.Write(fd, make([]byte, 1024))
		for err == nil && n > 0 {
			n, err = unix.Write(fd, make([]byte, 1024))
			full = 0
		}
		if err != unix.EAGAIN {
			return err
		}
		full++
	}
	return nil
}

// mounts sets up the host's private /proc, /run and disks.
func (h *hostInit) mounts() error {
	if err := unix.Sethostname([]byte(h.Name)); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	for _, m := range []struct{ kind, at string }{{"proc", "/proc"}, {"tmpfs", "/run"}, {"tmpfs", disksAt}} {
		if err := unix.Mount(m.kind, m.at, m.kind, 0, ""); err != nil {
			return fmt.Errorf("mount %s: %w", m.at, err)
		}
	}
	for i, at := range h.Disks {
		if err := mountImage(os.NewFile(uintptr(fdDisks+i), at), at); err != nil {
			return fmt.Errorf("mount %s: %w", at, err)
		}
		root, err := os.Open(at)
		if err != nil {
			return err
		}
		h.disks = append(h.disks, root)
	}
	h.Files[bootID] = uuid()
	for path, text := range h.Files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return err
		}
	}
	if h.Files[resolvFile] != "" {
		if err := unix.Mount(resolvFile, "/etc/resolv.conf", "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount /etc/resolv.conf: %w", err)
		}
	}
	// A lease saved before the reboot must not appear current.
	return unix.Mount(bootID, "/proc/sys/kernel/random/boot_id", "", unix.MS_BIND, "")
}

// bootID replaces the kernel's boot id, which all hosts would share.
const bootID = "/run/boot_id"

func uuid() string {
	text, err := os.ReadFile("/proc/sys/kernel/random/uuid")
	if err != nil {
		panic(err) // the file exists on every Linux
	}
	return string(text)
}
