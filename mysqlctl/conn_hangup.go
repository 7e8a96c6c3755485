package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// hangUp closes the TCP connections of sessions from outside the server, and gives the
// sessions that are left: they came over the socket, or it is not clear whose a connection
// is. It gives all where the agent may not look into mysqld.
func (s *connections) hangUp(ctx context.Context, ids []uint64) (left []uint64) {
	proc := s.proc.current.Load()
	if proc == nil || proc.fd == nil || s.cfg.Port == 0 || len(ids) == 0 {
		return ids
	}
	from, err := s.clientPorts(ctx)
	if err != nil {
		s.log.Debug("clients' ports not known", "err", err)
		return ids
	}
	open := setOf(ids)
	var sockets []int
	hang := func() {
		shutAll(sockets)
		sockets = sockets[:0]
	}
	raw, err := proc.fd.SyscallConn()
	if err == nil {
		err = errors.Join(err, raw.Control(func(pidfd uintptr) {
			err = eachSocket(ctx, proc.pid, int(pidfd), hang, func(socket int) bool {
				id := from[peerPort(socket, s.cfg.Port)]
				if !open[id] {
					return false
				}
				delete(open, id)
				sockets = append(sockets, socket)
				return true
			})
		}))
	}
	hang()
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		s.log.Warn("clients' sessions are ended one by one: closing them at once needs Linux 5.6 and CAP_SYS_PTRACE", "sessions", len(open), "err", err)
	} else if err != nil {
		s.log.Debug("clients' connections not closed", "err", err)
	}
	return slices.DeleteFunc(ids, func(id uint64) bool { return !open[id] })
}

// KernelCanHangUp reports whether the kernel has pidfd_getfd (Linux 5.6), with which the connections
// of all clients are closed at once.
func KernelCanHangUp() bool {
	_, err := unix.PidfdGetfd(-1, 0, 0)
	return !errors.Is(err, unix.ENOSYS)
}

// shutAll ends connections in one go. All threads that wait for them wake up, and would
// keep this one from going on: it goes before them, where it may.
func shutAll(sockets []int) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if before, err := unix.SchedGetAttr(0, 0); err == nil {
		first := unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}
		if unix.SchedSetAttr(0, &first, 0) == nil {
			defer func() { _ = unix.SchedSetAttr(0, before, 0) }()
		}
	}
	for _, socket := range sockets {
		_ = unix.Shutdown(socket, unix.SHUT_RDWR)
		_ = unix.Close(socket)
	}
}

// clientPorts says which session came from which port. Where two hosts use the same one,
// it is nobody's.
func (s *connections) clientPorts(ctx context.Context) (map[int]uint64, error) {
	var from map[int]uint64
	err := s.read(ctx, func(rows *sql.Rows) error {
		from = make(map[int]uint64)
		columns, err := rows.Columns()
		if err != nil {
			return err
		}
		var id uint64
		var host sql.NullString
		dest := make([]any, len(columns))
		for i, name := range columns {
			switch name {
			case "Id":
				dest[i] = &id
			case "Host":
				dest[i] = &host
			default:
				dest[i] = new(sql.RawBytes)
			}
		}
		for rows.Next() {
			if err := rows.Scan(dest...); err != nil {
				return err
			}
			port, err := strconv.Atoi(host.String[strings.LastIndex(host.String, ":")+1:])
			if err != nil {
				continue
			}
			if _, twice := from[port]; twice {
				id = 0
			}
			from[port] = id
		}
		return nil
	}, "SHOW PROCESSLIST")
	return from, err
}

// eachSocket gives keep the sockets that a process has open, one after the other, and closes
// what it does not keep. It calls full when no more can be open here.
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
		socket, err := unix.PidfdGetfd(pidfd, number, 0)
		if errors.Is(err, unix.EMFILE) {
			full()
			socket, err = unix.PidfdGetfd(pidfd, number, 0)
		}
		if errors.Is(err, unix.EBADF) { // closed meanwhile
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

// peerPort is where a TCP connection to port comes from; -1: it is none.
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
