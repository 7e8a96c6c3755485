package agent

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"
)

// notifySocket is where systemd listens for a service of Type=notify.
const notifySocket = "NOTIFY_SOCKET"

// initBound is how long the agent waits for an init system that does not read.
const initBound = time.Second

// heedInit gives what tells the init system how far the agent is, in the words of sd_notify(3).
// mysqld and the hooks do not inherit the socket: they would speak for the agent. Nothing is said when the
// agent ends: after STOPPING=1 systemd kills the process in time, where [Run] starts another agent in it.
func heedInit(ctx context.Context, log *slog.Logger) (tell func(state string)) {
	path := os.Getenv(notifySocket)
	_ = os.Unsetenv(notifySocket)
	if path == "" {
		return func(string) {}
	}
	tell = func(state string) {
		if ctx.Err() != nil {
			return
		}
		c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
		if err == nil {
			_ = c.SetWriteDeadline(time.Now().Add(initBound))
			_, err = c.Write([]byte(state))
			_ = c.Close()
		}
		if err != nil {
			log.Warn("the init system does not hear the agent", "socket", path, "err", err)
		}
	}
	tell("STATUS=it is no member of a cluster yet: the log says what it waits for")
	return tell
}
