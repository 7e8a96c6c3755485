// Package sdnotify reports the state of a service to systemd, as described in sd_notify(3).
package sdnotify

import (
	"net"
	"time"
)

// SocketVariable is the environment variable that names systemd's socket for a service of Type=notify.
const SocketVariable = "NOTIFY_SOCKET"

const timeout = time.Second

// Send writes a state such as "READY=1" to the socket. It does nothing if socket is empty.
func Send(socket, state string) error {
	if socket == "" {
		return nil
	}
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetWriteDeadline(time.Now().Add(timeout))
	_, err = c.Write([]byte(state))
	return err
}
