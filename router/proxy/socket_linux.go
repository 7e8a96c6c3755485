package proxy

import (
	"io"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socketIO reads and writes without telling Go's scheduler. The calls never block, but on loopback they take long enough for
// the scheduler to hand the processor to another thread, which costs more than the call. One goroutine uses it at a time.
type socketIO struct {
	call  uintptr
	data  []byte
	count int
	errno syscall.Errno
	try   func(fd uintptr) (done bool) // kept, to save an allocation for each call
	poll  func(fd uintptr)             // likewise
}

func (o *socketIO) attempt(fd uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall6(o.call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(o.data))), uintptr(len(o.data)), unix.MSG_NOSIGNAL, 0, 0)
		if errno != unix.EINTR {
			o.count, o.errno = int(n), errno
			return errno != unix.EAGAIN
		}
	}
}

func (s *socket) transfer(call uintptr, data []byte) (n int, err error) {
	o := &s.io
	o.call, o.data = call, data
	if o.try == nil {
		o.try = o.attempt
	}
	if call == unix.SYS_RECVFROM {
		err = s.raw.Read(o.try)
	} else {
		err = s.raw.Write(o.try)
	}
	o.data = nil
	switch {
	case err != nil:
	case o.errno != 0:
		err = o.errno
	case o.count == 0 && len(data) > 0:
		err = io.EOF
	default:
		return o.count, nil
	}
	s.gone.Store(true)
	return 0, err
}

func (s *socket) Read(p []byte) (int, error) { return s.transfer(unix.SYS_RECVFROM, p) }

func (s *socket) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = s.transfer(unix.SYS_SENDTO, p[written:])
		written += n
	}
	return written, err
}

func (o *socketIO) pollHangup(fd uintptr) {
	watched, noWait := unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP}, unix.Timespec{}
	_, _, _ = unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&watched)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
	o.count = int(watched.Revents)
}

// hungUp asks the kernel whether the other end has closed the connection.
func (s *socket) hungUp() bool {
	if s.io.poll == nil {
		s.io.poll = s.io.pollHangup
	}
	return s.raw.Control(s.io.poll) != nil || s.io.count != 0
}

// limitSilence makes the connection fail if the other host acknowledges nothing for the given time. 0 is the system's default.
func (s *socket) limitSilence(limit time.Duration) {
	_ = s.raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
	})
}
