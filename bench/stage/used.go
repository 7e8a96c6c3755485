package stage

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"ha/agent/wait"
)

// ticksPerSec is USER_HZ, the same on every Linux.
const ticksPerSec = 100

// Used is what a process has used of the machine.
type Used struct {
	CPU time.Duration // user and system time
	RSS int           // MB
}

// Share is what a process takes for as long as it is looked at.
type Share struct {
	CPU float64 // percent of a core
	RSS int     // MB, at the end
}

func (s Share) String() string { return fmt.Sprintf("%.1f %% of a core, %d MB resident", s.CPU, s.RSS) }

// Shares has used say twice what processes have used, and gives what they took in between.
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
		shares[name] = Share{float64(u.CPU-before[name].CPU) / float64(elapsed) * 100, u.RSS}
	}
	return shares, nil
}

// UsedBy tells it of a process.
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
	pages, err3 := strconv.ParseInt(f[21], 10, 64)
	if err1 != nil || err2 != nil || err3 != nil {
		return Used{}, fmt.Errorf("/proc/%d/stat: not numbers", pid)
	}
	return Used{time.Duration(user+system) * time.Second / ticksPerSec, int(pages * int64(os.Getpagesize()) >> 20)}, nil
}

// UsedByAgents tells it of each node's agent.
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
