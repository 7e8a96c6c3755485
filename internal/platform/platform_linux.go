package platform

import (
	"fmt"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// GetTermios is the ioctl that reads a terminal's settings.
	GetTermios = unix.TCGETS
	// RenameNoReplace makes [Rename] fail if the target exists.
	RenameNoReplace = unix.RENAME_NOREPLACE
	// RenameExchange makes [Rename] swap the two paths.
	RenameExchange = unix.RENAME_EXCHANGE
)

// These variables expose the Linux system calls fdatasync, pidfd_open and pidfd_getfd.
var (
	Fdatasync  = unix.Fdatasync
	PidfdOpen  = unix.PidfdOpen
	PidfdGetfd = unix.PidfdGetfd
)

// PidfdSendSignal sends a signal to the process of a pidfd.
func PidfdSendSignal(fd int, sig unix.Signal) error { return unix.PidfdSendSignal(fd, sig, nil, 0) }

// SetParentDeathSignal makes a child process receive sig when its parent exits.
func SetParentDeathSignal(attr *unix.SysProcAttr, sig unix.Signal) { attr.Pdeathsig = sig }

// RaisePriority gives this thread real-time priority, if permitted, until done is called.
func RaisePriority() (done func()) {
	runtime.LockOSThread()
	before, err := unix.SchedGetAttr(0, 0)
	if err == nil {
		err = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
	}
	return func() {
		if err == nil {
			_ = unix.SchedSetAttr(0, before, 0)
		}
		runtime.UnlockOSThread()
	}
}

// Boottime returns the time since boot, including suspend.
func Boottime() time.Duration {
	var ts unix.Timespec
	// The call never blocks, so bypass the Go scheduler, which would wake a thread each time.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic("clock_gettime(CLOCK_BOOTTIME): " + err.Error()) // cannot happen: Linux has had this clock since 2.6.39
	}
	return time.Duration(ts.Nano())
}

// ClockUnsynchronised reports whether the kernel knows that its clock is not synchronised.
func ClockUnsynchronised() bool {
	var t unix.Timex
	_, err := unix.Adjtimex(&t)
	return err == nil && t.Status&unix.STA_UNSYNC != 0
}

// Rename renames a file atomically. It fails with EINVAL if the file system does not support flags.
func Rename(from, to string, flags uint) error {
	return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, flags)
}

// SyncAll syncs everything below dir, in one call that syncs the whole file system.
func SyncAll(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Syncfs(int(d.Fd()))
}

// Writeback starts writing n bytes of f to the disk (all the rest if n is 0), and optionally waits until
// they are written. Not all file systems can do this, so the caller must still sync f.
func Writeback(f *os.File, offset, n int64, wait bool) {
	flags := unix.SYNC_FILE_RANGE_WRITE
	if wait {
		flags |= unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	}
	_ = unix.SyncFileRange(int(f.Fd()), offset, n, flags)
}

// GrowPipe asks for a pipe buffer of size bytes. The pipe keeps its size if the system refuses.
func GrowPipe(f *os.File, size int) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, size) })
	}
}

// WatchWrites returns a file that becomes readable whenever path is modified.
func WatchWrites(path string) (*os.File, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, err
	}
	if _, err := unix.InotifyAddWatch(fd, path, unix.IN_MODIFY); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "inotify"), nil
}

// IsMountRoot reports whether path is a mount point. known is false before Linux 5.8, which cannot tell.
func IsMountRoot(path string) (mount, known bool) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &st)
	return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, err == nil && st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// BirthTime returns when f was created, in Unix seconds, if the file system records that.
func BirthTime(f *os.File) (sec int64, ok bool) {
	var st unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st)
	return st.Btime.Sec, err == nil && st.Mask&unix.STATX_BTIME != 0
}

// FileID identifies a file by its inode number and creation time. IDs are stored on disk, so keep the format.
func FileID(path string) (string, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return fmt.Sprintf("%d.%d.%d", st.Ino, st.Btime.Sec, st.Btime.Nsec), nil
}

// ProtectMemory disables core dumps, and keeps unprivileged processes of the same user from reading this
// process's memory. The size limit alone is not enough: the kernel ignores it if dumps are piped to a program.
func ProtectMemory() error {
	if err := unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}); err != nil {
		return err
	}
	return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
}
