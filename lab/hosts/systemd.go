package hosts

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// AwaitSystemd is a script that waits until a host's systemd has started its units.
const AwaitSystemd = `timeout 300 sh -c 'until systemctl is-system-running 2>&1 | grep -qxE "running|degraded"; do sleep 0.5; done'`

// OwnServerUUID is a [Config.Setup] script for a root with a server package. It makes the first boot create a
// server_uuid, as each real installation does.
const OwnServerUUID = `[ -e etc/booted ] || { rm -f var/lib/mysql/auto.cnf; touch etc/booted; }`

// NewCgroup creates a control group for [Config.Cgroup].
func NewCgroup() (*os.File, error) {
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
	return os.Open(dir)
}

// RemoveCgroup removes the control group of a stopped host, with the groups of its services.
func RemoveCgroup(group *os.File) error {
	defer group.Close()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		out, err := exec.Command("find", group.Name(), "-depth", "-type", "d", "-exec", "rmdir", "{}", "+").CombinedOutput()
		if err == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("remove a control group: %w: %s", err, out)
		}
	}
}

// Exited is closed when the host's init process has ended.
func (h *Host) Exited() <-chan struct{} { return h.exited }
