package stage

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"ha/internal/wait"
)

// ticksPerSec is USER_HZ, the same on every Linux.
const ticksPerSec = 100

// Settles is how long a cluster needs to become idle after a start or write. Agents poll faster for 10 s.
const Settles = 15 * time.Second

// Used is a process's resource usage so far.
type Used struct {
	CPU time.Duration // user and system time
	RSS int           // MB
	Own int           // MB of RSS not backed by files such as the binary
}

// Share is a process's resource usage over a period.
type Share struct {
	CPU float64 // percent of a core
	RSS int     // MB, at the end
	Own int
}

func (s Share) String() string {
	return fmt.Sprintf("%.2f %% of a core, %d MB resident (%d MB without the program's pages)", s.CPU, s.RSS, s.Own)
}

// Shares calls used before and after period and returns each process's usage in between.
func Shares(ctx context.Context, period time.Duration, used func() (map[string]Used, error)) (map[string]Share, error) {
	before, err := used()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := wait.For(ctx, period); err != nil {
		return nil, err
	}
	after, err := used()
	if err != nil {
		return nil, err
	}
	elapsed := time.Since(began)
	shares := make(map[string]Share, len(after))
	for name, u := range after {
		shares[name] = Share{float64(u.CPU-before[name].CPU) / float64(elapsed) * 100, u.RSS, u.Own}
	}
	return shares, nil
}

// UsedBy returns a process's resource usage.
func UsedBy(pid int) (Used, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return Used{}, err
	}
	// The command's name, in parentheses, may hold anything.
	_, rest, _ := strings.Cut(string(text), ") ")
	f := strings.Fields(rest)
	if len(f) < 22 {
		return Used{}, fmt.Errorf("/proc/%d/stat has %d fields", pid, len(f))
	}
	user, err1 := strconv.ParseInt(f[11], 10, 64)
	system, err2 := strconv.ParseInt(f[12], 10, 64)
	if err1 != nil || err2 != nil {
		return Used{}, fmt.Errorf("/proc/%d/stat: not numbers", pid)
	}
	if text, err = os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)); err != nil {
		return Used{}, err
	}
	var all, resident, files int
	if _, err := fmt.Sscan(string(text), &all, &resident, &files); err != nil {
		return Used{}, fmt.Errorf("/proc/%d/statm: %w", pid, err)
	}
	page := os.Getpagesize()
	return Used{time.Duration(user+system) * time.Second / ticksPerSec, resident * page >> 20, (resident - files) * page >> 20}, nil
}

// UsedByAgents returns the resource usage of each node's agent.
func (st *Stage) UsedByAgents() (map[string]Used, error) {
	out := map[string]Used{}
	for _, n := range st.Nodes {
		pids := st.PIDs(n.Name, "agent")
		if len(pids) != 1 {
			return nil, fmt.Errorf("%s has %d agents", n.Name, len(pids))
		}
		u, err := UsedBy(pids[0])
		if err != nil {
			return nil, err
		}
		out[n.Name] = u
	}
	return out, nil
}
