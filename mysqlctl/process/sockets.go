package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"ha/internal/platform"
)

// CanCloseSockets reports whether the kernel has pidfd_getfd (Linux 5.6), which CloseSockets needs.
func CanCloseSockets() bool {
	_, err := platform.PidfdGetfd(-1, 0, 0)
	return !errors.Is(err, unix.ENOSYS)
}

// shutdownAll shuts down and closes sockets. It runs at real-time priority if permitted, because each
// shutdown wakes a mysqld thread that would otherwise preempt it.
func shutdownAll(sockets []int) {
	defer platform.RaisePriority()()
	for _, socket := range sockets {
		_ = unix.Shutdown(socket, unix.SHUT_RDWR)
		_ = unix.Close(socket)
	}
}

// eachSocket calls keep with a duplicate of each socket of a process, and closes the duplicate if keep
// returns false. It calls full when this process runs out of file descriptors.
func eachSocket(ctx context.Context, pid, pidfd int, full func(), keep func(socket int) bool) error {
	dir, err := os.Open(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return err
	}
	link := make([]byte, len("socket:"))
	for _, name := range names {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		n, err := unix.Readlink(dir.Name()+"/"+name, link)
		if err != nil || string(link[:n]) != "socket:" {
			continue
		}
		number, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		socket, err := platform.PidfdGetfd(pidfd, number, 0)
		if errors.Is(err, unix.EMFILE) {
			full()
			socket, err = platform.PidfdGetfd(pidfd, number, 0)
		}
		if errors.Is(err, unix.EBADF) { // the process has closed this socket since it was listed
			continue
		}
		if err != nil {
			return os.NewSyscallError("pidfd_getfd", err)
		}
		if !keep(socket) {
			_ = unix.Close(socket)
		}
	}
	return nil
}

// peerPort returns the client port of a TCP connection to port, or -1 for any other socket.
func peerPort(socket, port int) int {
	portOf := func(a unix.Sockaddr, err error) int {
		switch a := a.(type) {
		case *unix.SockaddrInet4:
			return a.Port
		case *unix.SockaddrInet6:
			return a.Port
		}
		return -1
	}
	if portOf(unix.Getsockname(socket)) != port {
		return -1
	}
	return portOf(unix.Getpeername(socket))
}

// HasPidfd reports whether a pidfd is open for the process. CloseSockets needs one.
func (p *Process) HasPidfd() bool { return p.fd != nil }

// CloseSockets shuts down each socket of the process for which match returns true. match receives the
// client's port if the socket is a TCP connection to port, and -1 for any other socket.
func (p *Process) CloseSockets(ctx context.Context, port int, match func(clientPort int) bool) error {
	var sockets []int
	hang := func() {
		shutdownAll(sockets)
		sockets = sockets[:0]
	}
	defer hang()
	raw, err := p.fd.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(pidfd uintptr) {
		err = eachSocket(ctx, p.PID, int(pidfd), hang, func(socket int) bool {
			if !match(peerPort(socket, port)) {
				return false
			}
			sockets = append(sockets, socket)
			return true
		})
	})
	return errors.Join(err, controlErr)
}
