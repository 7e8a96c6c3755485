package process

import (
	"time"

	"github.com/prometheus/procfs"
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
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return w
	}
	if stat, err := proc.Stat(); err == nil {
		w.CPU = time.Duration(stat.UTime+stat.STime) * time.Second / userHZ
	}
	if io, err := proc.IO(); err == nil {
		w.Bytes = int64(io.ReadBytes + io.WriteBytes)
	}
	return w
}

// Busy reports whether the process used more CPU or I/O than an idle mysqld would, between an earlier sample
// and this one. d is the time between the two samples.
func (w Usage) Busy(before Usage, d time.Duration) bool {
	return float64(w.CPU-before.CPU) > busyShare*float64(d) || float64(w.Bytes-before.Bytes) > busyBytes*d.Seconds()
}
