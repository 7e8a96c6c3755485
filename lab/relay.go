package lab

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ha/lab/hosts"
)

// reorderDelay is the extra delay of a reordered frame.
const reorderDelay = 20 * time.Millisecond

// relay delays a host's frames between two TAP devices, since netem is not available. It exists
// only while a delay is set.
type relay struct {
	near, far *os.File
	net       *hosts.Network
	links     []string // the links to remove on close
}

// Delay delays each frame from and to the host, and reorders a fraction of them (0 to 1).
// Delay(0, 0) removes the delay.
func (h *Host) Delay(delay time.Duration, reordered float64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.relay != nil {
		if err := h.lab.net.Join(hosts.Cable(h.Name), hosts.MainBridge); err != nil {
			return err
		}
		h.relay.close()
		h.relay = nil
	}
	if delay == 0 && reordered == 0 {
		return nil
	}
	r := &relay{net: h.lab.net}
	err := r.open(h.Name)
	if err == nil {
		err = h.lab.net.Join(hosts.Cable(h.Name), "box-"+h.Name)
	}
	if err != nil {
		r.close()
		return fmt.Errorf("relay of %s: %w", h.Name, err)
	}
	h.relay = r
	r.start(delay, reordered)
	return nil
}

func (r *relay) start(delay time.Duration, reordered float64) {
	go forward(r.near, r.far, delay, reordered)
	go forward(r.far, r.near, delay, reordered)
}

func (r *relay) open(name string) (err error) {
	if err := r.net.AddBridge("box-" + name); err != nil {
		return err
	}
	r.links = append(r.links, "box-"+name)
	r.near, err = r.tap("near-"+name, "box-"+name)
	if err != nil {
		return err
	}
	r.far, err = r.tap("far-"+name, hosts.MainBridge)
	return err
}

func (r *relay) close() {
	for _, f := range []*os.File{r.near, r.far} {
		if f != nil {
			f.Close() // also removes the device
		}
	}
	for _, name := range r.links {
		r.net.Remove(name)
	}
}

// tap creates a TAP device on a bridge.
func (r *relay) tap(name, bridge string) (*os.File, error) {
	ifr, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	ifr.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	fd := -1
	err = r.net.Do(func() error {
		var err error
		if fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return err
		}
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, ifr); err != nil {
			return err
		}
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		return netlink.LinkSetTxQLen(link, 10000) // long enough for 300 ms of traffic
	})
	file := os.NewFile(uintptr(fd), name)
	if err == nil {
		err = r.net.Join(name, bridge)
	}
	if err != nil {
		if file != nil {
			file.Close()
		}
		return nil, fmt.Errorf("TAP device %s: %w", name, err)
	}
	return file, nil
}

// forward copies frames with a delay until either file is closed.
func forward(from, to *os.File, delay time.Duration, reordered float64) {
	type frame struct {
		data []byte
		due  time.Time
	}
	queue := make(chan frame, 10000)
	go func() {
		for f := range queue {
			if wait := time.Until(f.due); wait > 0 {
				<-time.After(wait)
			}
			_, _ = to.Write(f.data)
		}
	}()
	defer close(queue)
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		if err != nil {
			continue // the link is down
		}
		data := append([]byte(nil), buf[:n]...)
		if rand.Float64() < reordered {
			time.AfterFunc(delay+reorderDelay, func() { _, _ = to.Write(data) })
			continue
		}
		select {
		case queue <- frame{data, time.Now().Add(delay)}:
		default: // queue full: drop the frame
		}
	}
}
