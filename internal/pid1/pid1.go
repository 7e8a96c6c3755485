// Package pid1 detects that this process is the main process of a container, and acts as its init process. It forwards
// signals and reaps orphans. What the agent does when its container stops is in agent/container.
package pid1

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// Run starts this program again as a child, forwards signals to it, and reaps every process that exits. It returns
// the child's exit code. Reaping needs a process of its own, because it would take exit statuses away from os/exec.
func Run() int {
	code, err := supervise()
	if err != nil {
		fmt.Fprintln(os.Stderr, "ha: the container's init process failed:", err)
		return 1
	}
	return code
}

func supervise() (code int, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2)
	child, err := os.StartProcess(self, os.Args, &os.ProcAttr{
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
		Sys:   &syscall.SysProcAttr{Setsid: true}, // otherwise Ctrl-C would reach the child twice
	})
	if err != nil {
		return 0, err
	}
	go func() {
		for s := range signals {
			_ = child.Signal(s)
		}
	}()
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 0, err
		case pid != child.Pid:
		case status.Signaled():
			return 128 + int(status.Signal()), nil
		default:
			return status.ExitStatus(), nil
		}
	}
}
