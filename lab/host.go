package lab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
	"ha/lab/hosts"
)

// Host is a machine of the lab.
type Host struct {
	Name    string
	Addr    string // IPv4
	Zone    string
	Witness bool // a witness has no mysqld

	lab    *Lab
	boot   boot
	images []*os.File // of boot.Disks
	relay  *relay

	machine atomic.Pointer[hosts.Host] // the most recent boot; nil before the first
	running atomic.Bool
	mu      sync.Mutex // guards the fields below and serializes power changes
	control *net.UnixConn
	answers *bufio.Reader
}

// Running reports whether the host is on.
func (h *Host) Running() bool { return h.running.Load() }

// On powers the host on and starts its agent.
func (h *Host) On() error {
	if err := h.switchOn(); err != nil {
		return fmt.Errorf("switch %s on: %w", h.Name, err)
	}
	return h.StartAgent()
}

func (h *Host) switchOn() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Running() {
		return nil
	}
	log, err := os.OpenFile(h.AgentLog(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "control"), os.NewFile(uintptr(pair[1]), "control")
	defer ours.Close()
	defer theirs.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return err
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{initName}
	cmd.Stderr = log
	cmd.ExtraFiles = append([]*os.File{theirs, log}, h.images...)
	// No signal at this process's exit: init sees the socket close, and must thaw the disks first.
	machine, err := h.lab.net.Start(h.Name, h.Addr, cmd, 0)
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	h.machine.Store(machine)
	h.running.Store(true)
	h.control, h.answers = conn.(*net.UnixConn), bufio.NewReader(conn)
	text, err := json.Marshal(h.boot)
	if err == nil {
		err = h.ask(string(text))
	}
	if err != nil {
		h.off()
	}
	return err
}

// ask sends a command to the init process. The caller holds h.mu.
func (h *Host) ask(order string) error {
	if !h.Running() {
		return fmt.Errorf("%s is off", h.Name)
	}
	if err := h.control.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(h.control, order); err != nil {
		return err
	}
	answer, err := h.answers.ReadString('\n')
	if err != nil {
		return err
	}
	if answer != "ok\n" {
		return errors.New(strings.TrimSpace(answer))
	}
	return nil
}

func (h *Host) order(order string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ask(order)
}

// StartAgent starts the agent and restarts it whenever it exits.
func (h *Host) StartAgent() error { return h.order("start") }

// HoldAgent prevents the agent from being restarted after it exits.
func (h *Host) HoldAgent() error { return h.order("hold") }

// Mute stops reading the agent's log, so that its pipe fills up.
func (h *Host) Mute() error { return h.order("mute") }

// Unmute undoes Mute.
func (h *Host) Unmute() error { return h.order("unmute") }

// PowerOff simulates a power failure: the host sends no more packets, all its processes die, and
// its disks keep only what was synced.
func (h *Host) PowerOff() error { return h.lab.PowerOff(h) }

// PowerOff is [Host.PowerOff] for several hosts at once. No process dies before all disks have stopped, so that
// no host has the time to sync what it has received.
func (l *Lab) PowerOff(which ...*Host) error {
	var running []*Host
	for _, h := range l.Hosts { // always lock in this order
		if slices.Contains(which, h) {
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.Running() {
				running = append(running, h)
			}
		}
	}
	errs := make([]error, len(running))
	var cut sync.WaitGroup
	for i, h := range running {
		cut.Go(func() { errs[i] = h.cutPower() })
	}
	cut.Wait()
	for _, h := range running {
		h.off()
	}
	for _, h := range running {
		errs = append(errs, h.released())
	}
	return errors.Join(errs...)
}

// cutPower stops the host's network and disks.
func (h *Host) cutPower() error {
	errs := []error{h.lab.net.SetCarrier(hosts.Cable(h.Name), false)}
	for _, d := range h.boot.Disks {
		_ = h.Thaw(d) // a frozen disk keeps processes from dying
		errs = append(errs, h.losePower(d))
	}
	return errors.Join(errs...)
}

// off kills all processes of the host and waits for them. The caller holds h.mu.
func (h *Host) off() {
	if !h.Running() {
		return
	}
	if h.relay != nil {
		h.relay.close()
		h.relay = nil
	}
	h.machine.Load().Stop()
	h.control.Close()
	h.running.Store(false)
}

// released waits until no loop device uses the disks, which can outlast the last process.
func (h *Host) released() error {
	for _, image := range h.images {
		if _, err := polltest.Until(context.Background(), 20*time.Second, func() error {
			if dev, err := loopOf(image); err != nil || dev != "" {
				return fmt.Errorf("the disk %s is still in use by %s (%w)", image.Name(), dev, err)
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// Path translates a path on the host to a path that this process can open.
func (h *Host) Path(path string) string { return h.machine.Load().Path(path) }

// AgentLog returns the path of the agent's log, which spans restarts.
func (h *Host) AgentLog() string { return filepath.Join(h.lab.Dir, h.Name+".log") }

// Enter returns a command that opens a shell on the host.
func (h *Host) Enter() string {
	return fmt.Sprintf("nsenter -t %d -m -u -i -n -p env HA_CONFIG=%s PATH=%s:$PATH bash", h.machine.Load().PID(), configFile, h.lab.Dir)
}

// Start starts a program on the host and does not wait for it.
func (h *Host) Start(argv ...string) error {
	cmd := h.machine.Load().Command(context.Background(), argv...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Wait() }() // it ends with the host, or before
	return nil
}

// The kinds of processes.
const (
	Agent  = hosts.Agent
	Mysqld = hosts.Mysqld
)

// PIDs returns the host's processes of a kind, or of all kinds if kind is empty. The ids are
// those of the caller's PID namespace.
func (h *Host) PIDs(kind string) []int {
	if !h.Running() {
		return nil
	}
	return h.machine.Load().PIDs(kind)
}

// Addresses returns the addresses on the running host's interfaces.
func (h *Host) Addresses() ([]string, error) { return h.machine.Load().Addresses() }

// Signal signals the processes of a kind and returns their number.
func (h *Host) Signal(kind string, sig unix.Signal) int {
	n := 0
	for _, pid := range h.PIDs(kind) {
		if unix.Kill(pid, sig) == nil {
			n++
		}
	}
	return n
}
