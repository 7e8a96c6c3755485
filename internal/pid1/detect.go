package pid1

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// smallInits are the init programs that run one command and exit with it.
var smallInits = []string{"docker-init", "podman-init", "catatonit", "tini", "tini-static", "dumb-init"}

// IsMain reports whether the exit of this process ends its container, and with it all other processes there. That is
// not so for a process that merely runs in a container, for example under systemd or from a shell.
func IsMain() bool { return isMain(os.DirFS("/proc"), os.Getpid()) }

func isMain(proc fs.FS, pid int) bool {
	if pid == 1 {
		return true
	}
	parent, started := stat(proc, pid)
	if parent != 1 {
		return false
	}
	initArgs := read(proc, 1, "cmdline")
	program, _, _ := strings.Cut(initArgs, "\x00")
	small := slices.Contains(smallInits, path.Base(program)) || program == "/dev/init" // the path in older runtimes
	if !small && initArgs != read(proc, pid, "cmdline") {                              // Run passes its own command line on
		return false
	}
	// An init process also adopts orphans. Its own command is the oldest of its children.
	entries, err := fs.ReadDir(proc, ".")
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		other, _ := strconv.Atoi(e.Name())
		parent, at := stat(proc, other)
		return parent == 1 && (at < started || at == started && other < pid)
	})
}

func read(proc fs.FS, pid int, file string) string {
	text, _ := fs.ReadFile(proc, path.Join(strconv.Itoa(pid), file))
	return string(text)
}

// stat returns the parent and the start time of a process, or zeros if it does not exist.
func stat(proc fs.FS, pid int) (parent int, started uint64) {
	text := read(proc, pid, "stat")
	if fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:]); len(fields) >= 20 {
		parent, _ = strconv.Atoi(fields[1])
		started, _ = strconv.ParseUint(fields[19], 10, 64)
	}
	return parent, started
}
