package sandbox

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const spawnTimeout = 30 * time.Second

// spawn starts ha in the directory of its log. It runs in its own session and outlives this process.
// Once spawn has returned, a process that [Sandbox.find] does not list has exited.
func (s *Sandbox) spawn(logFile string, args ...string) error {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(s.Binary, args...)
	cmd.Dir = filepath.Dir(logFile)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // the reason is in the log
	}()
	// Start can return before the kernel has set up the command line, by which the process is identified.
	deadline := time.After(spawnTimeout)
	for {
		if _, ok := s.identify(cmd.Process.Pid); ok {
			return nil
		}
		select {
		case <-exited:
			return nil
		case <-deadline:
			_ = cmd.Process.Kill() // no later command could find and stop it
			return fmt.Errorf("process %d did not appear in /proc within %s", cmd.Process.Pid, spawnTimeout)
		case <-time.After(time.Millisecond):
		}
	}
}
