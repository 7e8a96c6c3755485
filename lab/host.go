package lab

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Host is a machine of the lab.
type Host struct {
	Name    string
	Addr    string // IPv4
	Zone    string
	Witness bool // a witness has no mysqld

	lab    *Lab
	mac    net.HardwareAddr
	boot   boot
	images []*os.File // of boot.Disks
	relay  *relay

	pid     atomic.Int64 // of the init process; 0 while the host is off
	mu      sync.Mutex   // guards the fields below and serializes power changes
	cmd     *exec.Cmd
	control *net.UnixConn
	answers *bufio.Reader
}

// Running reports whether the host is on.
func (h *Host) Running() bool { return h.pid.Load() != 0 }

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
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid:     true, // only this process receives Ctrl-C
		Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
	}
	if err := cmd.Start(); err != nil {
		return errors.Join(err, conn.Close())
	}
	h.pid.Store(int64(cmd.Process.Pid))
	h.cmd, h.control = cmd, conn.(*net.UnixConn)
	h.answers = bufio.NewReader(conn)
	ns, err := h.netns()
	if err == nil {
		err = h.lab.net.plug(cable(h.Name), ns, h.mac, h.Addr+"/24")
		err = errors.Join(err, ns.Close())
	}
	var text []byte
	if err == nil {
		text, err = json.Marshal(h.boot)
	}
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

// Hear undoes Mute.
func (h *Host) Hear() error { return h.order("hear") }

// PowerOff simulates a power failure: the host sends no more packets, all its processes die, and
// its disks keep only what was synced.
func (h *Host) PowerOff() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.Running() {
		return nil
	}
	errs := []error{h.lab.net.carrier(cable(h.Name), false)}
	for _, d := range h.boot.Disks {
		_ = h.Thaw(d) // a frozen disk keeps processes from dying
		errs = append(errs, h.losePower(d))
	}
	h.off()
	errs = append(errs, h.released())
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
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait()
	_ = h.control.Close()
	h.pid.Store(0)
	h.lab.net.unplug(cable(h.Name))
}

// released waits until no loop device uses the disks, which can outlast the last process.
func (h *Host) released() error {
	for _, image := range h.images {
		if err := Eventually(20*time.Second, func() error {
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
func (h *Host) Path(path string) string { return fmt.Sprintf("/proc/%d/root%s", h.pid.Load(), path) }

// AgentLog returns the path of the agent's log, which spans restarts.
func (h *Host) AgentLog() string { return filepath.Join(h.lab.Dir, h.Name+".log") }

// Enter returns a command that opens a shell on the host.
func (h *Host) Enter() string {
	return fmt.Sprintf("nsenter -t %d -m -u -i -n -p env HA_CONFIG=%s PATH=%s:$PATH bash", h.pid.Load(), configFile, h.lab.Dir)
}

// run runs a command in the host's mount namespace.
func (h *Host) run(argv ...string) error {
	args := append([]string{"-t", strconv.FormatInt(h.pid.Load(), 10), "-m", "--"}, argv...)
	if out, err := exec.Command("nsenter", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%v on %s: %w: %s", argv, h.Name, err, out)
	}
	return nil
}

// Start starts a program on the host and does not wait for it.
func (h *Host) Start(argv ...string) error {
	args := append([]string{"-t", strconv.FormatInt(h.pid.Load(), 10), "-m", "-u", "-i", "-n", "-p", "--"}, argv...)
	cmd := exec.Command("nsenter", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	go cmd.Wait() //nolint:errcheck // it ends with the host, or before
	return nil
}

// The kinds of processes.
const (
	Agent  = "agent"
	Mysqld = "mysqld"
)

// PIDs returns the host's processes of a kind, or of all kinds if kind is empty. The ids are
// those of the caller's PID namespace.
func (h *Host) PIDs(kind string) []int {
	if !h.Running() {
		return nil
	}
	return PIDsBeside(int(h.pid.Load()), kind)
}

// PIDsBeside returns the other processes of a kind in first's PID namespace.
func PIDsBeside(first int, kind string) []int { return pidsIn("pid", first, kind) }

// pidsIn returns the other processes of a kind that share a namespace ("pid", "mnt") with first.
func pidsIn(namespace string, first int, kind string) []int {
	here, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", first, namespace))
	if err != nil {
		return nil
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var out []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == first {
			continue
		}
		if ns, err := os.Readlink("/proc/" + e.Name() + "/ns/" + namespace); err != nil || ns != here {
			continue
		}
		text, _ := os.ReadFile("/proc/" + e.Name() + "/cmdline")
		if len(text) > 0 && (kind == "" || kindOf(string(text)) == kind) {
			out = append(out, pid)
		}
	}
	return out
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
