package sandbox

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/platform"
	"ha/mysqlctl/process"
)

// proc is a sandbox process, identified by a sandbox path in its command line. Unlike a pid
// file, the command line cannot get lost or refer to an unrelated process with a reused pid.
type proc struct {
	pid  int
	node string // the node's name, which is also its subdirectory in the sandbox
	kind string // "agent", "mysqld" or "router"
}

// procs lists the sandbox's running processes. Zombies have no command line and are skipped.
func (s *Sandbox) procs() []proc {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var out []proc
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if p, ok := s.identify(pid); ok {
			out = append(out, p)
		}
	}
	return out
}

// identify reports whether pid belongs to the sandbox, and returns its node and kind.
func (s *Sandbox) identify(pid int) (proc, bool) {
	args, _ := process.CommandLine(pid)
	if len(args) == 0 {
		return proc{}, false
	}
	kind, path := classify(args)
	if kind == "" {
		return proc{}, false
	}
	rel, err := filepath.Rel(s.Dir, path)
	if err != nil || rel == "." || strings.HasPrefix(rel, "..") {
		return proc{}, false
	}
	node, _, _ := strings.Cut(rel, "/")
	return proc{pid: pid, node: node, kind: kind}, true
}

// classify finds an agent's configuration file, a router's state directory or a mysqld's data directory in
// a command line.
func classify(args []string) (kind, path string) {
	if len(args) > 3 && args[1] == "agent" && args[2] == "--config" {
		return "agent", args[3]
	}
	if len(args) > 3 && args[1] == "router" && args[2] == "--state-dir" {
		return RouterName, args[3]
	}
	// mysqld need not be the first word: a shell or a dynamic loader may have started it.
	if !slices.ContainsFunc(args[:min(len(args), 7)], isServer) {
		return "", ""
	}
	for _, a := range args {
		if dir, ok := strings.CutPrefix(a, "--datadir="); ok {
			return "mysqld", dir
		}
	}
	return "", ""
}

// serverNames are the names of the server programs of MySQL and MariaDB.
var serverNames = []string{"mysqld", "mariadbd"}

func isServer(program string) bool { return slices.Contains(serverNames, filepath.Base(program)) }

// find returns the sandbox's processes of the given node and kind. An empty
// node or kind matches every process.
func (s *Sandbox) find(node, kind string) []proc {
	return slices.DeleteFunc(s.procs(), func(p proc) bool {
		return node != "" && p.node != node || kind != "" && p.kind != kind
	})
}

// signal sends sig to p and returns a handle to wait for its exit. It returns nil if p has
// exited or its pid was reused.
func (s *Sandbox) signal(p proc, sig unix.Signal) (*handle, error) {
	fd, err := platform.PidfdOpen(p.pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	h := &handle{fd}
	// Check that the pid still belongs to this sandbox process. The pidfd keeps referring to the
	// same process even if the pid is reused after the check.
	if now, ok := s.identify(p.pid); !ok || now != p {
		h.close()
		return nil, nil
	}
	if err := platform.PidfdSendSignal(fd, sig); err != nil && !errors.Is(err, unix.ESRCH) {
		h.close()
		return nil, err
	}
	return h, nil
}

// handle wraps a pidfd, which allows waiting for the exit of a process that is not our child.
type handle struct{ fd int }

func (h *handle) close() { _ = unix.Close(h.fd) }

// wait reports whether the process exited before ctx was done.
func (h *handle) wait(ctx context.Context) bool {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(h.fd), Events: unix.POLLIN}}, 50)
		if err == nil && n > 0 {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
	}
}

// terminate sends sig to procs, waits up to timeout for them to exit, and then sends SIGKILL
// to the rest.
func (s *Sandbox) terminate(procs []proc, sig unix.Signal, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var errs []error
	handles := map[proc]*handle{}
	for _, p := range procs {
		h, err := s.signal(p, sig)
		if err != nil {
			errs = append(errs, err)
		}
		if h != nil {
			handles[p] = h
			defer h.close()
		}
	}
	for p, h := range handles {
		if h.wait(ctx) {
			continue
		}
		last, err := s.signal(p, unix.SIGKILL)
		if err != nil || last == nil {
			errs = append(errs, err)
			continue
		}
		kctx, kcancel := context.WithTimeout(context.Background(), 10*time.Second)
		if !last.wait(kctx) {
			errs = append(errs, errors.New("process "+strconv.Itoa(p.pid)+" survives SIGKILL"))
		}
		kcancel()
		last.close()
	}
	return errors.Join(errs...)
}

// PIDs returns the process IDs of a node's agent or mysqld. kind is "agent" or "mysqld".
func (s *Sandbox) PIDs(node, kind string) []int {
	var out []int
	for _, p := range s.find(node, kind) {
		out = append(out, p.pid)
	}
	return out
}
