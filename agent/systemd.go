package agent

import (
	"context"
	"log/slog"
	"os"

	"ha/internal/sdnotify"
)

// initNotifier returns a function that reports the agent's progress with sd_notify(3). mysqld and hooks do
// not inherit the socket, so they cannot report for the agent. The agent never sends STOPPING=1, because systemd
// would then kill the process even when [Run] is only restarting the agent.
func initNotifier(ctx context.Context, log *slog.Logger) (report func(state string)) {
	path := os.Getenv(sdnotify.SocketVariable)
	_ = os.Unsetenv(sdnotify.SocketVariable)
	if path == "" {
		return func(string) {}
	}
	report = func(state string) {
		if ctx.Err() != nil {
			return
		}
		if err := sdnotify.Send(path, state); err != nil {
			log.Warn("cannot notify the init system", "socket", path, "err", err)
		}
	}
	report("STATUS=not a member of a cluster yet; see the log")
	return report
}
