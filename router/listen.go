package router

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"ha/internal/coded"
	"ha/router/proxy"
)

const httpFlag = "--http"

// socketMode lets every local user connect, as with mysqld's own socket or a loopback port. The permissions of the
// socket's directory can restrict that.
const socketMode = 0o666

// endpoint is an address that the router listens on.
type endpoint struct {
	flag    string
	address string
	port    proxy.Port // empty for HTTP
}

func (o *Options) endpoints() []endpoint {
	var all []endpoint
	for _, address := range o.Listen {
		all = append(all, endpoint{"--listen", address, proxy.Write})
	}
	for _, address := range o.ReadListen {
		all = append(all, endpoint{"--read-listen", address, proxy.Read})
	}
	if o.HTTP != "" {
		all = append(all, endpoint{flag: httpFlag, address: o.HTTP})
	}
	return all
}

func isSocket(address string) bool { return strings.Contains(address, "/") }

type listener struct {
	net.Listener
	port proxy.Port // empty for HTTP
}

// listenAll opens either all endpoints or none.
func listenAll(endpoints []endpoint) ([]listener, error) {
	var all []listener
	for _, e := range endpoints {
		l, err := e.listen()
		if err != nil {
			for _, opened := range all {
				_ = opened.Close()
			}
			return nil, err
		}
		all = append(all, listener{l, e.port})
	}
	return all, nil
}

func (e endpoint) listen() (l net.Listener, err error) {
	hint := "Use an address of this host, and a port above 1023."
	if isSocket(e.address) {
		hint = "Use a new path in an existing directory that this user can write to."
		l, err = listenUnix(e.address)
	} else {
		l, err = net.Listen("tcp", e.address)
	}
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, coded.Failed("%s: %s is in use", e.flag, e.address).
			WithHint("Stop the program that listens there (`ss -lnp` shows it), or choose another address.")
	case err != nil:
		return nil, coded.Failed("%s: %w", e.flag, err).WithHint("%s", hint)
	}
	return l, nil
}

func listenUnix(path string) (net.Listener, error) {
	if err := removeStaleSocket(path); err != nil {
		return nil, err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, socketMode); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// removeStaleSocket removes the socket that a killed process left behind. It never removes a socket that is in use,
// or any other kind of file.
func removeStaleSocket(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return errors.New(path + " exists and is not a socket")
	}
	c, err := net.DialTimeout("unix", path, time.Second)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return os.Remove(path)
	}
	if err == nil {
		_ = c.Close()
	}
	return syscall.EADDRINUSE
}
