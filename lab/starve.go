// This file limits the CPU time of a host's processes with a cgroup. The rest of the machine is not slowed down.

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
)

// Starve lets the host's processes of a kind, or all of them if kind is empty, run for only quota in each period.
func (h *Host) Starve(kind string, quota, period time.Duration) (end func() error, err error) {
	own, v2, err := ownCPUGroup()
	if err != nil {
		return nil, err
	}
	parent := own
	limits := [][2]string{{"cpu.cfs_period_us", fmt.Sprint(period.Microseconds())}, {"cpu.cfs_quota_us", fmt.Sprint(quota.Microseconds())}}
	if v2 { // a group that has processes cannot limit its children
		parent, limits = cgroupRoot, [][2]string{{"cpu.max", fmt.Sprint(quota.Microseconds(), period.Microseconds())}}
	}
	group, err := os.MkdirTemp(parent, "ha-lab-"+h.Name+"-")
	if err != nil {
		return nil, err
	}
	end = sync.OnceValue(func() error { return removeGroup(group, own) })
	for _, pid := range h.PIDs(kind) {
		err = errors.Join(err, moveProcess(strconv.Itoa(pid), group))
	}
	for _, limit := range limits {
		err = errors.Join(err, os.WriteFile(filepath.Join(group, limit[0]), []byte(limit[1]), 0))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("limit the CPU time of %s: %w", h.Name, err), end())
	}
	return end, nil
}

// removeGroup moves the processes of a cgroup to another one, and removes it. That can take several attempts, because
// they may fork meanwhile, and one that is exiting cannot be moved.
func removeGroup(group, to string) error {
	_, err := polltest.Until(context.Background(), 30*time.Second, func() error {
		pids, err := os.ReadFile(filepath.Join(group, "cgroup.procs"))
		for pid := range strings.FieldsSeq(string(pids)) {
			err = errors.Join(err, moveProcess(pid, to))
		}
		return errors.Join(err, os.Remove(group))
	})
	return err
}

const cgroupRoot = "/sys/fs/cgroup"

// ownCPUGroup returns the directory of the cgroup that controls this process's CPU time.
func ownCPUGroup() (dir string, v2 bool, err error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	for line := range strings.FieldsSeq(string(text)) {
		switch f := strings.SplitN(line, ":", 3); {
		case len(f) < 3:
		case strings.Contains(","+f[1]+",", ",cpu,"):
			return filepath.Join(cgroupRoot, "cpu", f[2]), false, nil
		case f[1] == "":
			dir = filepath.Join(cgroupRoot, f[2])
		}
	}
	return dir, true, err
}

func moveProcess(pid, group string) error {
	if err := os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(pid), 0); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil // it has exited
}
