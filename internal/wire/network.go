package wire

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"ha/internal/wait"
)

// Network carries the connections and packets of an [Identity]. Tests replace the host's network.
type Network interface {
	// Listen binds addr (host:port) for TCP and UDP.
	Listen(ctx context.Context, addr string) (net.Listener, net.PacketConn, error)
	// Dial opens a TCP connection. ctx applies only to connecting.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

type hostNetwork struct{}

// keepAlive makes TCP detect a dead peer within about 10 s. HTTP/2 connections use pings and detect it within about 3 s.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 4 * time.Second, Interval: 2 * time.Second, Count: 3}

const (
	portTries = 20              // attempts to find a port that is free for both TCP and UDP
	portWait  = 2 * time.Second // how long to wait for a port in use, because a killed agent may hold it until the kernel closes its sockets
	portRetry = 20 * time.Millisecond
)

// Listen binds an address; port 0 lets the kernel choose.
func (hostNetwork) Listen(ctx context.Context, addr string) (net.Listener, net.PacketConn, error) {
	_, port, _ := net.SplitHostPort(addr)
	began := time.Now()
	for try := 1; ; try++ {
		tcp, udp, err := listen(ctx, addr)
		switch {
		case !errors.Is(err, syscall.EADDRINUSE):
			return tcp, udp, err
		case port == "0" && try < portTries:
		case port == "0" || time.Since(began) > portWait:
			return nil, nil, err
		default:
			if !wait.Sleep(ctx, portRetry) {
				return nil, nil, err
			}
		}
	}
}

func listen(ctx context.Context, addr string) (net.Listener, net.PacketConn, error) {
	lc := net.ListenConfig{KeepAliveConfig: keepAlive}
	tcp, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, nil, err
	}
	udp, err := lc.ListenPacket(ctx, "udp", tcp.Addr().String())
	if err != nil {
		tcp.Close()
		return nil, nil, err
	}
	return tcp, udp, nil
}

// Dial opens a TCP connection with keepalives.
func (hostNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive}
	return d.DialContext(ctx, "tcp", addr)
}
