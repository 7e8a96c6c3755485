package hosts

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// AwaitSystemd is a script that waits until a host's systemd has started its units.
const AwaitSystemd = `timeout 300 sh -c 'until systemctl is-system-running 2>&1 | grep -qxE "running|degraded"; do sleep 0.5; done'`

// OwnServerUUID is a [Config.Setup] script for a root with a server package. It makes the first boot create a
// server_uuid, as each real installation does.
const OwnServerUUID = `[ -e etc/booted ] || { rm -f var/lib/mysql/auto.cnf; touch etc/booted; }`

// Cgroup is a control group. A separate process removes it, so that it also ends with a creator that is killed.
type Cgroup struct {
	*os.File
	remover *exec.Cmd
	release io.Closer // the remover's input
}

// removeScript removes the group $1 when its input ends. The host's processes may still be exiting then.
const removeScript = `read -r; SECONDS=0
until find "$1" -depth -type d -exec rmdir {} +; do ((SECONDS < 20)) || exit 1; sleep 0.1; done`

// NewCgroup creates a control group for [Config.Cgroup].
func NewCgroup() (*Cgroup, error) {
	at, err := exec.Command("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Output()
	mounted, _, _ := strings.Cut(strings.TrimSpace(string(at)), "\n")
	if err != nil || mounted == "" {
		return nil, errors.New("cgroup2, which systemd needs, is not mounted")
	}
	dir, err := os.MkdirTemp(mounted, "ha-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		return nil, fmt.Errorf("create a control group: %w", err)
	}
	g := &Cgroup{remover: exec.Command("bash", "-c", removeScript, "remove-cgroup", dir)}
	g.remover.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must survive Ctrl-C
	g.release, err = g.remover.StdinPipe()
	if err == nil {
		err = g.remover.Start()
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	g.File, err = os.Open(dir)
	if err != nil {
		return nil, errors.Join(err, g.release.Close(), g.remover.Wait())
	}
	return g, nil
}

// RemoveCgroup removes the control group of a stopped host, with the groups of its services.
func RemoveCgroup(g *Cgroup) error {
	if err := errors.Join(g.Close(), g.release.Close(), g.remover.Wait()); err != nil {
		return fmt.Errorf("remove the control group %s, which may still have processes: %w", g.Name(), err)
	}
	return nil
}

// Exited is closed when the host's init process has ended.
func (h *Host) Exited() <-chan struct{} { return h.exited }
