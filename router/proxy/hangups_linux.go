package proxy

import (
	"errors"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// hangups reports the connections that their other end has closed. A session reads from only one of its two connections at
// a time, and this saves a second goroutine for the other.
type hangups struct {
	epoll   *os.File
	raw     syscall.RawConn
	stopped chan struct{}

	mu        sync.Mutex
	callbacks map[int32]func()
	lastKey   int32
}

func watchHangups() (*hangups, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	err = unix.SetNonblock(fd, true) // lets Go's own poller wait for it
	h := &hangups{epoll: os.NewFile(uintptr(fd), "epoll"), stopped: make(chan struct{}), callbacks: map[int32]func(){}}
	if err == nil {
		h.raw, err = h.epoll.SyscallConn()
	}
	if err != nil {
		_ = h.epoll.Close()
		return nil, err
	}
	go h.run()
	return h, nil
}

func (h *hangups) run() {
	defer close(h.stopped)
	var events [128]unix.EpollEvent
	_ = h.raw.Read(func(fd uintptr) (done bool) {
		for {
			n, err := unix.EpollWait(int(fd), events[:], 0)
			if n <= 0 && !errors.Is(err, unix.EINTR) {
				return false
			}
			for _, event := range events[:max(n, 0)] {
				if callback := h.remove(event.Fd); callback != nil {
					callback()
				}
			}
		}
	})
}

func (h *hangups) remove(key int32) func() {
	h.mu.Lock()
	defer h.mu.Unlock()
	callback := h.callbacks[key]
	delete(h.callbacks, key)
	return callback
}

// watch calls callback once when the other end closes conn. The caller must call stop when it closes conn.
func (h *hangups) watch(conn syscall.RawConn, callback func()) (stop func(), err error) {
	h.mu.Lock()
	for h.lastKey++; h.callbacks[h.lastKey] != nil; {
		h.lastKey++
	}
	key := h.lastKey
	h.callbacks[key] = callback
	h.mu.Unlock()
	err = os.ErrClosed
	_ = h.raw.Control(func(epoll uintptr) {
		_ = conn.Control(func(fd uintptr) {
			err = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_ADD, int(fd), &unix.EpollEvent{Events: unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: key})
		})
	})
	if err != nil {
		h.remove(key)
	}
	return func() { h.remove(key) }, err
}

func (h *hangups) close() {
	_ = h.epoll.Close()
	<-h.stopped
}
