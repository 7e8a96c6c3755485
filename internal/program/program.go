// Package program runs the commands that an operator has configured.
package program

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// pipeWait is for output of processes that a command left behind.
const pipeWait = time.Second

// Run runs a program in a process group of its own, which is killed when ctx ends. env is added to the
// agent's environment. said is the end of what the program wrote, keep bytes at most. One that ended well
// and left somebody behind has ended well.
func Run(ctx context.Context, argv, env []string, in io.Reader, keep int) (said string, err error) {
	out := tail{keep: keep}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = "/"
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out, &out
	cmd.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	cmd.WaitDelay = pipeWait
	if err = cmd.Run(); errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	return strings.TrimSpace(strings.ToValidUTF8(string(out.text), "?")), err
}

// tail keeps the last bytes that are written to it.
type tail struct {
	text []byte
	keep int
}

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	if n := len(t.text) - t.keep; n > 0 {
		t.text = append(t.text[:0], t.text[n:]...)
	}
	return len(p), nil
}
