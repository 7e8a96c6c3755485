// Package porttest reserves ports for tests that must name a port before their server listens on it.
package porttest

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// The ports are below the range from which the kernel assigns ports. A port from that range could go to any other
// socket while the server is starting or restarting.
const (
	firstPort = 24000
	ports     = 8000
)

// Reserve returns a port that is free on host. No other caller, in any process, gets it until the test ends.
func Reserve(t testing.TB, host string) int {
	t.Helper()
	var err error
	for range 100 {
		port := firstPort + rand.IntN(ports)
		if err = reserve(t, host, strconv.Itoa(port)); err == nil {
			return port
		}
	}
	t.Fatalf("no free port on %s: %v", host, err)
	return 0
}

// Address is like Reserve, and returns host:port.
func Address(t testing.TB, host string) string {
	t.Helper()
	return net.JoinHostPort(host, strconv.Itoa(Reserve(t, host)))
}

func reserve(t testing.TB, host, port string) error {
	// An abstract socket is a lock that the kernel releases when its process dies.
	lock, err := net.Listen("unix", "@ha-test-port-"+port)
	if err != nil {
		return err
	}
	t.Cleanup(func() { _ = lock.Close() })
	l, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return err
	}
	return l.Close()
}
