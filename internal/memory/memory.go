// Package memory says how much memory this process and its children may use: the host's, or less in a control group.
package memory

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// TemporaryServer is what the second mysqld needs that opens each backup.
const TemporaryServer = 512 << 20

// Amounts are in bytes. Both are 0 if they are unknown.
type Amounts struct{ Total, Available int64 }

// hierarchy names the files of one version of control groups.
type hierarchy struct{ controller, dir, limit, usage, reclaimable string }

var hierarchies = []hierarchy{
	{"", "sys/fs/cgroup", "memory.max", "memory.current", "inactive_file "},
	{"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file "},
}

// Read reads the amounts from the system's files below root.
func Read(root string) Amounts {
	meminfo := text(root, "proc/meminfo")
	a := Amounts{Total: numberAfter(meminfo, "MemTotal:") << 10, Available: numberAfter(meminfo, "MemAvailable:") << 10}
	for _, h := range hierarchies {
		group, found := ownGroup(root, h.controller)
		for found {
			a = h.restrict(a, filepath.Join(root, h.dir, group))
			found = group != "/"
			group = filepath.Dir(group)
		}
	}
	return a
}

// restrict applies the limit of the control group in dir, if it has one.
func (h hierarchy) restrict(a Amounts, dir string) Amounts {
	limit, err := strconv.ParseInt(text(dir, h.limit), 10, 64)
	if err != nil || limit >= a.Total {
		return a
	}
	used := numberAfter(text(dir, h.usage), "") - numberAfter(text(dir, "memory.stat"), h.reclaimable)
	return Amounts{Total: limit, Available: min(a.Available, max(limit-used, 0))}
}

func ownGroup(root, controller string) (path string, found bool) {
	for line := range strings.SplitSeq(text(root, "proc/self/cgroup"), "\n") {
		if fields := strings.SplitN(line, ":", 3); len(fields) == 3 && fields[1] == controller {
			return filepath.Clean("/" + fields[2]), true
		}
	}
	return "", false
}

func text(dir, name string) string {
	content, _ := os.ReadFile(filepath.Join(dir, name)) // a missing file means no limit
	return strings.TrimSpace(string(content))
}

func numberAfter(text, label string) (n int64) {
	_, rest, _ := strings.Cut(text, label)
	_, _ = fmt.Sscan(rest, &n) // stays 0 if there is none
	return n
}
