package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// transport carries memberlist's UDP packets and TCP streams over the agent's port.
type transport struct {
	cfg     Config
	ctx     context.Context
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	wg      sync.WaitGroup

	mu     sync.Mutex
	failed map[string]error // the last dial error for each address
}

func startTransport(ctx context.Context, cfg Config) *transport {
	t := &transport{
		cfg:     cfg,
		ctx:     ctx,
		packets: make(chan *memberlist.Packet, 64),
		streams: make(chan net.Conn),
		done:    make(chan struct{}),
		failed:  map[string]error{},
	}
	_ = cfg.Packets.SetReadDeadline(time.Time{}) // clear the deadline that an earlier Stop has set
	t.wg.Go(t.readPackets)
	t.wg.Go(t.acceptStreams)
	return t
}

func (t *transport) readPackets() {
	buf := make([]byte, 1<<16)
	for {
		n, from, err := t.cfg.Packets.ReadFrom(buf)
		now := time.Now()
		switch {
		case t.stopped() || errors.Is(err, net.ErrClosed):
			return
		case err != nil: // the kernel reports that an earlier packet was refused
			t.pause()
		default:
			t.pass(&memberlist.Packet{Buf: append([]byte(nil), buf[:n]...), From: from, Timestamp: now})
		}
	}
}

func (t *transport) pass(p *memberlist.Packet) {
	select {
	case t.packets <- p:
	case <-t.done:
	}
}

func (t *transport) acceptStreams() {
	for {
		conn, err := t.cfg.Streams.Accept()
		switch {
		case t.stopped() || errors.Is(err, net.ErrClosed):
			if conn != nil {
				conn.Close()
			}
			return
		case err != nil:
			t.pause()
			continue
		}
		select {
		case t.streams <- conn:
		case <-t.done:
			conn.Close()
			return
		}
	}
}

// pause sleeps briefly, so that a loop does not spin on a repeating error.
func (t *transport) pause() {
	select {
	case <-time.After(50 * time.Millisecond):
	case <-t.done:
	}
}

func (t *transport) stopped() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// Shutdown stops reading packets and accepting streams, but leaves the UDP socket open.
func (t *transport) Shutdown() error {
	if t.stopped() {
		return nil
	}
	close(t.done)
	t.cfg.Streams.Close()
	_ = t.cfg.Packets.SetReadDeadline(time.Now())
	t.wg.Wait()
	return nil
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.cfg.Packets.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return time.Now(), err
}

func (t *transport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, addr.Addr)
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	conn, err := t.cfg.Dial(ctx, addr)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.failed, addr)
	} else {
		t.failed[addr] = err
	}
	return conn, err
}

func (t *transport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(addr.Addr, timeout)
}

// cause returns the last dial error for addr, or else err. It is needed because memberlist keeps only the text of a dial error.
func (t *transport) cause(addr string, err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if dialled := t.failed[addr]; dialled != nil {
		return dialled
	}
	return err
}
