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
	// A mysqld that only waits uses less than this share of a processor, and of bytes a second.
	busyShare = 0.05
	busyBytes = 16 << 10
	// userHZ is that of /proc, the same on every Linux.
	userHZ = 100
)

// Work is what a process has done so far, as the kernel counts it.
type Work struct {
	CPU   time.Duration
	Bytes int64 // read from disks and written to them
}

// WorkOf reads that of a process. What cannot be read is 0.
func WorkOf(pid int) Work {
	var w Work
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

// Busy says that a process that had done before at the beginning of d and w at its end did
// something meanwhile, and not only waited.
func (w Work) Busy(before Work, d time.Duration) bool {
	return float64(w.CPU-before.CPU) > busyShare*float64(d) || float64(w.Bytes-before.Bytes) > busyBytes*d.Seconds()
}
