package process

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	// mysqld counts as busy if it uses more than busyShare of one processor, or more than busyBytes of I/O per second.
	busyShare = 0.05
	busyBytes = 16 << 10
	// userHZ is the clock tick rate in /proc, which is the same on every Linux.
	userHZ = 100
)

// Usage is the cumulative resource usage of a process, as the kernel counts it.
type Usage struct {
	CPU   time.Duration
	Bytes int64 // disk reads and writes
}

// ReadUsage returns the resource usage of a process. Values that cannot be read are 0.
func ReadUsage(pid int) Usage {
	var w Usage
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if f := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(f) > 12 {
		user, _ := strconv.ParseInt(f[11], 10, 64)
		system, _ := strconv.ParseInt(f[12], 10, 64)
		w.CPU = time.Duration(user+system) * time.Second / userHZ
	}
	io, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	for line := range strings.Lines(string(io)) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), ": "); name == "read_bytes" || name == "write_bytes" {
			n, _ := strconv.ParseInt(value, 10, 64)
			w.Bytes += n
		}
	}
	return w
}

// Busy reports whether the process used more CPU or I/O than an idle mysqld would since the sample
// before, which was taken d ago.
func (w Usage) Busy(before Usage, d time.Duration) bool {
	return float64(w.CPU-before.CPU) > busyShare*float64(d) || float64(w.Bytes-before.Bytes) > busyBytes*d.Seconds()
}
