package router

import (
	"cmp"
	"log/slog"
	"math"
	"os"
	"runtime"
	"syscall"

	"ha/internal/coded"
	"ha/internal/platform"
	"ha/internal/sdnotify"
)

const (
	filesPerSession = 2 // the client's connection and the server's
	// spareFiles are for listeners, agents, scrapes, and the second server connection of sessions that are moving.
	spareFiles = 256
)

// configureProcess applies the settings that affect the whole process.
func configureProcess(threads int) error {
	// The router keeps the clients' passwords in memory.
	if err := platform.ProtectMemory(); err != nil {
		return coded.Failed("cannot disable core dumps: %w", err).WithHint("Allow the system calls prctl and prlimit64.")
	}
	// The router shares its host with the application. Unlike NumCPU, GOMAXPROCS reflects a container's CPU limit.
	runtime.GOMAXPROCS(cmp.Or(min(threads, runtime.NumCPU()), max(runtime.GOMAXPROCS(0)/2, 1)))
	return nil
}

// openFileLimit returns the soft limit, which Go has already raised as far as it can.
func openFileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// connectionLimit returns how many sessions the router accepts with the given open-file limit. It lowers the
// default to fit, but refuses a number that the user asked for.
func connectionLimit(wanted, files int, log *slog.Logger) (int, error) {
	const fix = "Raise the limit (ulimit -n, or LimitNOFILE in the systemd unit), or lower --max-connections."
	possible := max((files-spareFiles)/filesPerSession, 0)
	limit := cmp.Or(wanted, DefaultMaxConnections)
	switch {
	case limit <= possible:
		return limit, nil
	case wanted > 0 || possible == 0:
		return 0, coded.Usage("--max-connections: the limit of %d open files allows %d connections, not %d", files, possible, limit).
			WithHint("%s The router needs %d files per connection, and %d more.", fix, filesPerSession, spareFiles)
	}
	log.Warn("the open-file limit lowers the connection limit", "files", files, "connections", possible, "next", fix)
	return possible, nil
}

func notifyInit(log *slog.Logger, state string) {
	if err := sdnotify.Send(os.Getenv(sdnotify.SocketVariable), state); err != nil {
		log.Warn("cannot notify the init system", "err", err)
	}
}
