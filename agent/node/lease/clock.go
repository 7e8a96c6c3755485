package lease

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Clock returns the time since boot, including suspend. Go's monotonic clock stops while the
// machine sleeps, and a lease must not.
type Clock interface {
	Boottime() time.Duration
}

// SystemClock is CLOCK_BOOTTIME.
type SystemClock struct{}

// Boottime implements Clock.
func (SystemClock) Boottime() time.Duration {
	var ts unix.Timespec
	// The call never blocks, so bypass the Go scheduler, which would wake a thread each time.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic("clock_gettime(CLOCK_BOOTTIME): " + err.Error()) // exists since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
