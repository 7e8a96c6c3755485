package lab

import (
	"errors"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
)

// Busy starts n CPU-bound processes and returns their ids. They run until stop is called or
// this process exits.
func Busy(n int) (pids []int, stop func(), err error) {
	started, end, ended := make(chan error), make(chan struct{}), make(chan struct{})
	go func() {
		// The processes die with the thread that starts them, so reserve it.
		runtime.LockOSThread()
		defer close(ended)
		var cmds []*exec.Cmd
		var errs []error
		for range n {
			cmd := exec.Command("sh", "-c", "while :; do :; done")
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			if err := cmd.Start(); err != nil {
				errs = append(errs, err)
				continue
			}
			cmds = append(cmds, cmd)
			pids = append(pids, cmd.Process.Pid)
		}
		started <- errors.Join(errs...)
		<-end
		for _, cmd := range cmds {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	}()
	err = <-started
	return pids, sync.OnceFunc(func() { close(end); <-ended }), err
}
