package mysqlctl

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Ours says that the running mysqld was started by a Server like this, and not by a
// person, a package or an init system, with whatever settings those give it.
func (s *serverProcess) Ours() bool {
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.PID()))
	return err != nil || StartedFor(string(args), s.cfg.Socket)
}

// StartedFor says that a mysqld with these arguments, as /proc has them, was started by a
// Server with this socket.
func StartedFor(args, socket string) bool {
	return slices.Contains(strings.Split(args, "\x00"), "--init-file="+initFileOf(socket))
}

// Terminate tells mysqld to end in an orderly way, also where it cannot be logged in to,
// and waits until it is gone. Commits that wait are answered OK: it is for no primary.
func (s *Server) Terminate(ctx context.Context) error {
	p := s.current.Load()
	if p == nil || !p.alive() {
		return nil
	}
	if err := p.signal(unix.SIGTERM); err != nil {
		return fmt.Errorf("terminate mysqld %d: %w", p.pid, err)
	}
	select {
	case <-p.exited:
		return s.Close()
	case <-ctx.Done():
		return fmt.Errorf("terminate mysqld %d: %w", p.pid, ctx.Err())
	}
}
