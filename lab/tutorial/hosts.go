package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/lab/stage"
)

const (
	hosts   = 4
	network = "10.0.0." // db1 is 10.0.0.1, and so on
)

var (
	//go:embed boot.sh
	boot string
	//go:embed systemctl.sh
	systemctl string
)

// world is the tutorial's hosts and their switch, each a process in its own namespaces. All exit
// with this process.
type world struct {
	dir   string
	sw    *initProcess
	hosts []*host
}

type host struct {
	*initProcess
	name string
}

// initProcess is the first process in its namespaces.
type initProcess struct {
	cmd  *exec.Cmd
	life io.Closer
}

// startInit runs script as an init process. The script prints "up" when it is ready.
func startInit(flags uintptr, script string, args ...string) (*initProcess, error) {
	cmd := exec.Command("bash", append([]string{"-c", script, "bash"}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: flags, Setsid: true} // only this process receives Ctrl-C
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	var said bytes.Buffer
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(out, make([]byte, 3)); err != nil {
		_ = cmd.Wait()
		return nil, fmt.Errorf("%w: %s", err, &said)
	}
	return &initProcess{cmd, in}, nil
}

func (k *initProcess) end() {
	_ = k.life.Close()
	_ = k.cmd.Process.Kill()
	_ = k.cmd.Wait()
}

func (k *initProcess) pid() string { return fmt.Sprint(k.cmd.Process.Pid) }

// newWorld builds ha and creates the hosts, with only ha and mysqld installed.
func newWorld(ctx context.Context, dir, mysqld string) (w *world, err error) {
	w = &world{dir: dir}
	defer func() {
		if err != nil {
			w.end()
		}
	}()
	tools := filepath.Join(dir, "tools")
	if err := os.MkdirAll(tools, 0o755); err != nil { //nolint:gosec // mysqld runs as another user
		return w, err
	}
	if err := stage.Build(ctx, filepath.Join(tools, "ha"), "ha"); err != nil {
		return w, err
	}
	if err := os.WriteFile(filepath.Join(tools, "systemctl"), []byte(systemctl), 0o755); err != nil { //nolint:gosec // a program
		return w, err
	}
	if w.sw, err = startInit(syscall.CLONE_NEWNET, "ip link add br0 type bridge && ip link set br0 up && echo up && while read -r; do :; done"); err != nil {
		return w, fmt.Errorf("make a network: %w", err)
	}
	for i := 1; i <= hosts; i++ {
		name := fmt.Sprintf("db%d", i)
		k, err := startInit(syscall.CLONE_NEWNET|syscall.CLONE_NEWNS|syscall.CLONE_NEWPID|syscall.CLONE_NEWUTS|syscall.CLONE_NEWIPC,
			boot, name, filepath.Join(dir, name), tools, filepath.Dir(filepath.Dir(mysqld)))
		if err != nil {
			return w, fmt.Errorf("make %s: %w", name, err)
		}
		h := &host{k, name}
		w.hosts = append(w.hosts, h)
		plug := exec.CommandContext(ctx, "nsenter", "-t", w.sw.pid(), "-n", "bash", "-e", "-c",
			`ip link add "$1" type veth peer name eth0 netns "$2"; ip link set "$1" master br0 up`, "bash", name, h.pid())
		if out, err := plug.CombinedOutput(); err != nil {
			return w, fmt.Errorf("plug %s in: %w: %s", name, err, out)
		}
		if out, err := h.run(ctx, fmt.Sprintf("ip addr add %s%d/24 dev eth0 && ip link set eth0 up", network, i)); err != nil {
			return w, fmt.Errorf("address of %s: %w: %s", name, err, out)
		}
	}
	return w, nil
}

func (w *world) end() {
	for _, h := range w.hosts {
		h.end()
	}
	if w.sw != nil {
		w.sw.end()
	}
}

// enter is the command line of a shell on the host.
func (h *host) enter() []string {
	return []string{"nsenter", "-t", h.pid(), "-a", "-r", "-w", "--", "env", "-i", "HOME=/run/home", "USER=root", "TERM=" + os.Getenv("TERM"),
		"PATH=/usr/local/bin:/opt/bin:/opt/sbin:/usr/sbin:/usr/bin:/sbin:/bin", "bash"}
}

// typed returns a shell on the host that reads commands from stdin. As arguments, they would make
// the shell itself match `pkill -f`.
func (h *host) typed(ctx context.Context, commands string) *exec.Cmd {
	line := h.enter()
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdin = strings.NewReader(commands)
	cmd.WaitDelay = time.Second
	return cmd
}

func (h *host) run(ctx context.Context, commands string) (string, error) {
	out, err := h.typed(ctx, commands).CombinedOutput()
	if errors.Is(err, exec.ErrWaitDelay) { // a background process holds the pipe open
		err = nil
	}
	return string(out), err
}
