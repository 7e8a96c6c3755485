// Package program runs the commands that an operator has configured. It kills the process group at a timeout, and keeps
// the end of the output. Its callers decide when a hook, an address command or a notification command runs.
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

// pipeWait is how long Run waits, after a command exits, for its background processes to close their output.
const pipeWait = time.Second

// Run runs a program in its own process group, which is killed when ctx is done. env is added to
// the agent's environment. output holds at most the last keep bytes that the program wrote.
// Leaving a background process behind is not an error.
func Run(ctx context.Context, argv, env []string, in io.Reader, keep int) (output string, err error) {
	out := tail{keep: keep}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = "/"
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = in
	cmd.Stdout = &out
	cmd.Stderr = &out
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
