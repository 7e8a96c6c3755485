package agent

import (
	"context"
	"log/slog"
	"net"
	"os"
	"time"
)

// notifySocket is the environment variable that names systemd's socket for a service of Type=notify.
const notifySocket = "NOTIFY_SOCKET"

// notifyTimeout is the timeout for writing to the init system.
const notifyTimeout = time.Second

// initNotifier returns a function that reports the agent's progress with sd_notify(3). mysqld and hooks do
// not inherit the socket, so they cannot report for the agent. The agent never sends STOPPING=1, because systemd
// would then kill the process even when [Run] is only restarting the agent.
func initNotifier(ctx context.Context, log *slog.Logger) (report func(state string)) {
	path := os.Getenv(notifySocket)
	_ = os.Unsetenv(notifySocket)
	if path == "" {
		return func(string) {}
	}
	report = func(state string) {
		if ctx.Err() != nil {
			return
		}
		c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
		if err == nil {
			_ = c.SetWriteDeadline(time.Now().Add(notifyTimeout))
			_, err = c.Write([]byte(state))
			_ = c.Close()
		}
		if err != nil {
			log.Warn("cannot notify the init system", "socket", path, "err", err)
		}
	}
	report("STATUS=not a member of a cluster yet; see the log")
	return report
}
